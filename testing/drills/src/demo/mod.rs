//! `cargo xtask demo`: creates a cluster and checks the README's four promises under write load.
//! Exits with status 0 only if all checks pass.

mod completion;
mod context;
mod error;
pub mod example;
mod html;
pub mod measure;
mod operator_killer;
mod outside_changes;
mod promises;
mod proxy;
mod report;
mod restore;
mod step;
mod teardown;

use std::path::PathBuf;

pub use context::{ContextError, ContextOptions, demo_in_context, operator_objects};
pub use error::DemoError;
pub use promises::PromiseVerdicts;
pub use proxy::ProxyComparison;
pub use report::{DemoReport, StepMeasurement};
pub use step::{DemoRun, Fault, LeaderLocation};
pub use teardown::{delete_cluster, stop_test_bed};

use operator_killer::OperatorKiller;
use promises::Promise;

use testbed::cluster::{CLIENT_NAMESPACE, Cluster, ExistingClusterPolicy, UpOptions, up};
use testbed::drivers::Driver;
use testbed::harness::{MysqlClusterName, TestHarness};
use testbed::host::{Needs, check_prerequisites, local_kube, project_root};
use testbed::image::{
    BuildProfile, ImageError, MysqlImage, binary_dir, build_katazuke, load_program, unpack_images,
};
use testbed::terminal::Terminal;
use testbed::workload::{Probes, RunArguments, WriteHistory, Writer};

/// The table that the writer fills.
pub const TABLE: &str = "katazuke_writes";
/// The writer's maximum run time.
const WRITER_SECONDS_MAX: u64 = 5400;

/// What to do with the cluster at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CleanupPolicy {
    /// Delete it and show that nothing is left.
    Delete,
    /// Leave it running and say how to use it.
    Keep,
}

/// The writer's load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriterLoad {
    /// About 45 writes a second. On two slow cores, the replicas of a debug build fall behind at 90,
    /// and then a switchover waits for as long as the writer runs.
    Demo,
    /// Up to 170 writes a second, with probes that resolve a write gap to 20 ms.
    Benchmark,
}

/// The cluster of examples/shop.yaml.
pub fn demo_cluster_name() -> MysqlClusterName {
    MysqlClusterName::new("db", "shop")
}

/// Whether the demo also disrupts the operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OperatorDisruption {
    /// It works undisturbed.
    Undisturbed,
    /// The leader is killed repeatedly.
    KilledRepeatedly,
}

/// Runs the demo on the local cluster.
pub fn demo(
    at_the_end: CleanupPolicy,
    operator: OperatorDisruption,
    mysql: MysqlImage,
) -> Result<DemoReport, DemoError> {
    mysql.check_available()?;
    let mut terminal = Terminal::new();
    let harness = start_test_bed(mysql, build_debug, &mut terminal)?;
    Driver::Go.install(&terminal.progress())?;
    let mut play = start_demo(&harness, mysql, WriterLoad::Demo, &mut terminal)?;
    play.report_mut().is_debug_build = true;
    let result = run_and_verify(&mut play, operator, at_the_end, &mut terminal);
    conclude(play.into_report(), result, &mut terminal)
}

/// Writes the HTML report. After a failure, prints the verdicts, because the caller gets no report.
fn conclude(
    report: DemoReport,
    result: Result<(), DemoError>,
    terminal: &mut Terminal,
) -> Result<DemoReport, DemoError> {
    html::write_report(&report, result.as_ref().err(), terminal);
    if result.is_err() {
        eprintln!("\n{}", report.promises);
    }
    result.map(|()| report)
}

/// Runs the four parts. The last one deletes the cluster, and is skipped to keep it.
fn run_and_verify(
    play: &mut DemoRun<'_>,
    operator: OperatorDisruption,
    at_the_end: CleanupPolicy,
    terminal: &mut Terminal,
) -> Result<(), DemoError> {
    let changed = outside_changes::add_invalid_setting(play, terminal)
        .and_then(|()| outside_changes::take_service_field(play, terminal));
    // Not earlier: each new leader tries once to write a field that its predecessor yielded.
    let nuisance = (changed.is_ok() && operator == OperatorDisruption::KilledRepeatedly)
        .then(OperatorKiller::start);
    let played = changed.and_then(|()| run_steps(play, terminal));
    let history = play.stop_writer(terminal)?;
    if let Some(nuisance) = nuisance {
        let killed = nuisance.stop()?;
        terminal.log(&format!("killed the operator leader {killed} times"));
    }
    // After a failure, the cluster stays up for inspection.
    played?;
    restore::drop_table_and_restore(play.harness, &play.name, terminal)?;
    verify_demo(play, &history, terminal)?;
    play.report_mut().pass_failure_part();
    match at_the_end {
        CleanupPolicy::Keep => teardown::print_usage(play.harness, &play.name),
        CleanupPolicy::Delete => {
            let promises = &mut play.report_mut().promises;
            promises.begin(Promise::CleansUp, terminal);
            delete_cluster(play.harness, &play.name, terminal)?;
            let evidence = "with deletion.policy Delete, no object, volume or process remained";
            let promises = &mut play.report_mut().promises;
            promises.pass(Promise::CleansUp, evidence.to_owned());
            stop_test_bed(terminal)
        }
    }
}

/// Verifies the data and the logs.
pub fn verify_demo(
    play: &mut DemoRun<'_>,
    history: &WriteHistory,
    terminal: &mut Terminal,
) -> Result<(), DemoError> {
    teardown::verify_data(play, history, terminal)?;
    teardown::check_logs(play, terminal)
}

pub(crate) fn build_debug() -> Result<PathBuf, ImageError> {
    build_katazuke(BuildProfile::Debug)?;
    Ok(binary_dir(BuildProfile::Debug).join("katazuke"))
}

/// Starts the local Kubernetes cluster and installs the katazuke binary that `build` returns.
pub fn start_test_bed(
    mysql: MysqlImage,
    build: impl FnOnce() -> Result<PathBuf, ImageError>,
    terminal: &mut Terminal,
) -> Result<TestHarness, DemoError> {
    terminal.log("checking prerequisites");
    check_prerequisites(Needs::LocalCluster)?;
    terminal.log("building katazuke (several minutes the first time)");
    let progress = terminal.progress();
    let binary = std::thread::scope(|scope| {
        // Fills the cache while Cargo compiles. If this fails, `up` fails alike and reports it.
        scope.spawn(|| unpack_images(&local_kube(&progress)?, &[mysql], &progress));
        build()
    })?;
    let cluster: Cluster = up(&UpOptions {
        nodes: 3,
        mysql: vec![mysql],
        existing: ExistingClusterPolicy::Replace,
        progress,
    })?;
    load_program(&cluster, &binary)?;
    terminal.log("loaded the Katazuke image into every node");
    let harness = TestHarness::new(cluster)?;
    harness.install(terminal)?;
    terminal.log("installed Katazuke from deploy/; both operator Pods are available");
    Ok(harness)
}

/// Creates the MySQLCluster and starts the writer.
pub fn start_demo<'a>(
    harness: &'a TestHarness,
    mysql: MysqlImage,
    load: WriterLoad,
    terminal: &mut Terminal,
) -> Result<DemoRun<'a>, DemoError> {
    let name = demo_cluster_name();
    harness.ensure_namespace(&name.namespace)?;
    let ready_seconds = example::create(harness, &name, mysql.reference(), terminal)?;
    let writer = start_writer(harness, &name, TABLE, load)?;
    terminal.log("started the writer: four clients and a probe use Service shop-primary");
    Ok(DemoRun::new(harness, name, writer, ready_seconds))
}

pub fn start_writer(
    harness: &TestHarness,
    name: &MysqlClusterName,
    table: &str,
    load: WriterLoad,
) -> Result<Writer, DemoError> {
    let (pause_milliseconds, probes) = match load {
        WriterLoad::Demo => (120, Probes::Sparse),
        WriterLoad::Benchmark => (40, Probes::WithLogins),
    };
    let arguments = RunArguments {
        target: harness.primary_target(name, table)?,
        record: history_path(),
        clients: 4,
        pause_milliseconds,
        seconds_max: WRITER_SECONDS_MAX,
        probes,
    };
    Ok(Writer::start(CLIENT_NAMESPACE, &arguments)?)
}

/// The write history, which is kept after the demo.
fn history_path() -> PathBuf {
    project_root().join("target/demo/writes.jsonl")
}

fn run_steps(play: &mut DemoRun<'_>, terminal: &mut Terminal) -> Result<(), DemoError> {
    let promises = &mut play.report_mut().promises;
    promises.begin(Promise::TestedAgainstFailure, terminal);
    proxy::enable(play, terminal)?;
    play.measure(&Fault::KillMysqld, terminal)?;
    play.measure(&Fault::ForceDeletePod, terminal)?;
    proxy::compare_clients(play, terminal)?;
    play.measure(&Fault::CrashNode, terminal)?;
    play.measure(&Fault::SwitchOver { to: None }, terminal)?;
    play.measure(&Fault::StartNode, terminal)?;
    Ok(())
}
