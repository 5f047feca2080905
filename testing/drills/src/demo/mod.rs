//! `cargo xtask demo`: creates a cluster, injects faults under load and verifies every acknowledged
//! write. Exits with status 0 only if all checks pass.

mod completion;
mod context;
mod ending;
mod error;
mod example;
mod measure;
mod nuisance;
mod score;
mod step;

use std::path::PathBuf;

pub use context::{ContextError, ContextOptions, demo_in_context};
pub use ending::{delete, lower_the_curtain};
pub use error::DemoError;
pub use score::{Measured, Score};
pub use step::{Fault, LeaderWas, Play};

use nuisance::Nuisance;

use testbed::cluster::{CLIENT_NAMESPACE, Cluster, Existing, Options, up};
use testbed::host::{check_prerequisites, project_root};
use testbed::image::{Build, MysqlImage, build_katazuke, load_katazuke};
use testbed::stage::{Name, Stage};
use testbed::terminal::Terminal;
use testbed::workload::{History, RunArguments, Writer};

/// The table that the writer fills.
pub const TABLE: &str = "katazuke_writes";
/// The writer's maximum run time.
const WRITER_SECONDS_MAX: u64 = 5400;

/// What to do with the cluster at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AtTheEnd {
    /// Delete it and show that nothing is left.
    Delete,
    /// Leave it running and say how to use it.
    Keep,
}

/// The cluster of examples/shop.yaml.
pub fn shop() -> Name {
    Name::new("db", "shop")
}

/// Whether the demo also disrupts the operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operator {
    /// It works undisturbed.
    Undisturbed,
    /// The leader is killed repeatedly.
    KilledAgainAndAgain,
}

/// Runs the demo on the local cluster.
pub fn demo(
    at_the_end: AtTheEnd,
    operator: Operator,
    mysql: MysqlImage,
) -> Result<Score, DemoError> {
    mysql.check_available()?;
    let mut terminal = Terminal::new();
    let stage = raise_the_curtain(Build::Debug, &mut terminal)?;
    let nuisance = match operator {
        Operator::Undisturbed => None,
        Operator::KilledAgainAndAgain => Some(Nuisance::start()),
    };
    let mut play = begin(&stage, mysql, &mut terminal)?;
    let played = act_by_act(&mut play, &mut terminal);
    let history = play.end(&mut terminal)?;
    if let Some(nuisance) = nuisance {
        let killed = nuisance.stop()?;
        terminal.say(&format!("killed the operator leader {killed} times"));
    }
    // What was broken stays to be looked at, and the cluster with it.
    played?;
    finish(play, &history, at_the_end, &mut terminal)
}

/// Verifies data and logs, then deletes or keeps the cluster.
pub fn finish(
    mut play: Play<'_>,
    history: &History,
    at_the_end: AtTheEnd,
    terminal: &mut Terminal,
) -> Result<Score, DemoError> {
    ending::agreement(&mut play, history, terminal)?;
    ending::logs(&mut play, terminal)?;
    match at_the_end {
        AtTheEnd::Keep => ending::how_to_use(play.stage, &play.name)?,
        AtTheEnd::Delete => {
            delete(play.stage, &play.name, terminal)?;
            lower_the_curtain(terminal)?;
        }
    }
    Ok(play.into_score())
}

/// Starts the local Kubernetes cluster and installs Katazuke.
pub fn raise_the_curtain(build: Build, terminal: &mut Terminal) -> Result<Stage, DemoError> {
    terminal.say("checking prerequisites");
    check_prerequisites()?;
    testbed::cluster::prepare_kernel()?;
    terminal.say("building katazuke (several minutes the first time)");
    build_katazuke(build)?;
    let progress = terminal.progress();
    let cluster: Cluster = up(&Options {
        nodes: 3,
        existing: Existing::Replace,
        progress,
    })?;
    load_katazuke(&cluster, build)?;
    terminal.say("loaded the Katazuke image into every node");
    let stage = Stage::on(cluster)?;
    stage.install(terminal)?;
    terminal.say("installed Katazuke from deploy/; both operator Pods are available");
    Ok(stage)
}

/// Creates the MySQLCluster and starts the writer.
pub fn begin<'a>(
    stage: &'a Stage,
    mysql: MysqlImage,
    terminal: &mut Terminal,
) -> Result<Play<'a>, DemoError> {
    let name = shop();
    stage.make_namespace(&name.namespace)?;
    let ready_seconds = example::create(stage, &name, mysql.reference(), terminal)?;
    let writer = Writer::start(CLIENT_NAMESPACE, &writing(stage, &name)?)?;
    terminal.say("started the writer: four clients and a probe use Service shop-primary");
    Ok(Play::new(stage, name, writer, ready_seconds))
}

fn writing(stage: &Stage, name: &Name) -> Result<RunArguments, DemoError> {
    Ok(RunArguments {
        target: stage.primary(name, TABLE)?,
        record: record(),
        clients: 4,
        // Three servers on two slow cores apply about a hundred writes a second. A replica
        // that falls behind is no candidate, and then the machine is measured, not Katazuke.
        pause_milliseconds: 40,
        seconds_max: WRITER_SECONDS_MAX,
    })
}

/// The write history, which is kept after the demo.
fn record() -> PathBuf {
    project_root().join("target/demo/writes.jsonl")
}

fn act_by_act(play: &mut Play<'_>, terminal: &mut Terminal) -> Result<(), DemoError> {
    play.measure(&Fault::KillMysqld, terminal)?;
    play.measure(&Fault::ForceDeletePod, terminal)?;
    play.measure(&Fault::CrashNode, terminal)?;
    play.measure(&Fault::SwitchOver { to: None }, terminal)?;
    play.measure(&Fault::StartNode, terminal)?;
    Ok(())
}
