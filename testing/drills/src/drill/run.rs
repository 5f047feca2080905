//! Runs drills in sequence on one MySQLCluster, which is recreated after a failure.

use std::path::PathBuf;
use std::time::Instant;

use kube::Api;
use kube::api::DeleteParams;
use serde_json::{Value, json};

use super::DrillError;
use super::catalogue::{Drill, Setup};
use super::listener::Listener;
use super::oracle::{self, Measured, Witness};
use super::scene::{HEALTHY_SECONDS_MAX, Scene};
use super::tables::seconds;
use super::voices::{self, Voice};
use crate::demo::raise_the_curtain;
use testbed::cluster::CLIENT_NAMESPACE;
use testbed::host::project_root;
use testbed::image::{Build, MYSQL};
use testbed::stage::{LogScan, Name, Passwords, Picture, Stage, StageError, Wait};
use testbed::terminal::Terminal;
use testbed::workload::{RunArguments, Writer};

/// The writer's maximum run time.
const WRITER_SECONDS_MAX: u64 = 1800;

/// How a drill ended.
#[derive(Debug)]
pub struct Report {
    /// Its number.
    pub number: u16,
    /// Its name.
    pub name: String,
    /// What was measured, or what failed.
    pub result: Result<Measured, String>,
    /// How long it took.
    pub seconds: f64,
}

/// Brings a local Kubernetes up and runs these drills on it.
pub fn run(drills: &[&Drill]) -> Result<Vec<Report>, DrillError> {
    let mut terminal = Terminal::new();
    let stage = raise_the_curtain(Build::Debug, &mut terminal)?;
    let passwords = Passwords::listen();
    let mut hall = Hall::new(&stage, &passwords);
    let mut reports = Vec::new();
    for drill in drills {
        reports.push(hall.play(drill, &mut terminal));
    }
    testbed::cluster::down()?;
    Ok(reports)
}

/// The cluster of every drill.
pub(super) fn shop() -> Name {
    Name::new("drills", "shop")
}

/// Runs drills and reuses the MySQLCluster when possible.
pub(super) struct Hall<'a> {
    stage: &'a Stage,
    passwords: &'a Passwords,
    standing: Option<Setup>,
    runs: u32,
}

impl<'a> Hall<'a> {
    pub(super) fn new(stage: &'a Stage, passwords: &'a Passwords) -> Self {
        Self {
            stage,
            passwords,
            standing: None,
            runs: 0,
        }
    }

    fn play(&mut self, drill: &Drill, terminal: &mut Terminal) -> Report {
        let began = Instant::now();
        terminal.say(&format!("{drill:?}"));
        let result = self.judged(drill, terminal);
        let seconds = began.elapsed().as_secs_f64();
        let result = result.map_err(|error| error.to_string());
        match &result {
            Ok(measured) => terminal.say(&format!("  passed: {}", sentence(measured))),
            Err(why) => terminal.say(&format!("  FAILED: {why}")),
        }
        if result.is_err() {
            self.leave();
        }
        Report {
            number: drill.number,
            name: drill.name.to_owned(),
            result,
            seconds,
        }
    }

    fn judged(&mut self, drill: &Drill, terminal: &mut Terminal) -> Result<Measured, DrillError> {
        let plot = Plot {
            table: format!("drill_{}_{}", drill.number, self.runs),
            voice: voices::of(drill.number),
        };
        let scene = self.scene(drill.setup, &plot.table, terminal)?;
        judged(scene, &plot, |scene, _| (drill.script)(scene))
    }

    /// Makes the next drill recreate the cluster.
    pub(super) fn leave(&mut self) {
        self.standing = None;
    }

    /// Prepares a Healthy cluster with a running writer.
    pub(super) fn scene<'b>(
        &mut self,
        setup: Setup,
        table: &str,
        terminal: &'b mut Terminal,
    ) -> Result<Scene<'b>, DrillError>
    where
        'a: 'b,
    {
        let name = shop();
        self.runs += 1;
        if self.standing != Some(setup) {
            self.anew(&name, setup, terminal)?;
        }
        let first = healthy(self.stage, &name, terminal)?;
        let record = record(table);
        let arguments = RunArguments {
            target: self.stage.primary(&name, table)?,
            record,
            clients: 4,
            pause_milliseconds: 10,
            seconds_max: WRITER_SECONDS_MAX,
        };
        let writer = Writer::start(CLIENT_NAMESPACE, &arguments)?;
        let mut scene = Scene::new(self.stage, name, terminal, (writer, self.passwords), first);
        scene.until_writes_flow()?;
        Ok(scene)
    }

    fn anew(
        &mut self,
        name: &Name,
        setup: Setup,
        terminal: &mut Terminal,
    ) -> Result<(), DrillError> {
        let (stage, namespace) = (self.stage, &name.namespace);
        let namespaces: Api<k8s_openapi::api::core::v1::Namespace> = Api::all(stage.client());
        let delete = async {
            match namespaces
                .delete(namespace, &DeleteParams::background())
                .await
            {
                Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
                other => other.map(drop),
            }
        };
        stage.ask("delete the namespace of the last drill", delete)?;
        let wait = Wait {
            what: "the previous drill's namespace to be deleted",
            seconds_max: HEALTHY_SECONDS_MAX,
        };
        stage.wait(&wait, terminal, name, |stage| {
            let found = stage.ask("read the namespace", namespaces.get_opt(namespace))?;
            Ok(found.is_none().then_some(()))
        })?;
        stage.make_namespace(namespace)?;
        stage.apply_text(&resource(name, setup).to_string())?;
        self.standing = Some(setup);
        Ok(())
    }
}

/// The parameters of one drill or seed.
pub(super) struct Plot {
    /// Which table the writer fills; what is kept of a failure has its name as well.
    pub(super) table: String,
    /// What must be heard; `None`: faults by chance.
    pub(super) voice: Option<&'static Voice>,
}

/// Runs a script, undoes its faults and verifies the result. Saves diagnostics on failure.
pub(super) fn judged(
    mut scene: Scene<'_>,
    plot: &Plot,
    script: impl FnOnce(&mut Scene<'_>, &mut LogScan) -> Result<(), DrillError>,
) -> Result<Measured, DrillError> {
    let (stage, name) = (scene.stage, scene.name.clone());
    let mut logs = LogScan::default();
    // What was said before is not this drill's.
    logs.skip(stage)?;
    let witness = Witness {
        claims: scene.claims()?,
        logs: &mut logs,
        listener: Listener::start(stage, &name)?,
        voice: plot.voice,
    };
    let played = script(&mut scene, witness.logs);
    let healed = scene.heal();
    let result = match played.and(healed) {
        Ok(()) => oracle::judge(scene, &plot.table, witness),
        Err(error) => {
            // The failure is the script's, whatever becomes of the story.
            let _ = oracle::take_down(&scene, &plot.table, witness.listener);
            Err(error)
        }
    };
    if result.is_err() {
        // As well.
        let _ = stage.keep_evidence(&name, &evidence(&plot.table));
    }
    result
}

/// Next to the write history and the timeline.
pub(super) fn evidence(table: &str) -> PathBuf {
    project_root().join(format!("target/e2e/{table}.diagnostics"))
}

fn healthy(stage: &Stage, name: &Name, terminal: &mut Terminal) -> Result<Picture, StageError> {
    let wait = Wait {
        what: "the cluster to be Healthy before the drill",
        seconds_max: HEALTHY_SECONDS_MAX,
    };
    stage.wait_until(&wait, terminal, name, Picture::is_settled)
}

fn record(table: &str) -> PathBuf {
    project_root().join(format!("target/e2e/{table}.jsonl"))
}

fn resource(name: &Name, setup: Setup) -> Value {
    let mut spec = json!({
        "replicas": 3,
        "image": MYSQL,
        "storage": {"size": "600Mi"},
        "resources": {"requests": {"cpu": "50m", "memory": "256Mi"}},
        "config": {"innodb_buffer_pool_size": "32M", "innodb_redo_log_capacity": "32M"},
        "deletion": {"policy": "Delete"},
    });
    if let (Value::Object(spec), Value::Object(more)) = (&mut spec, setup.spec()) {
        spec.extend(more);
    }
    json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
        "kind": api::KIND,
        "metadata": {"name": name.name, "namespace": name.namespace},
        "spec": spec,
    })
}

fn sentence(measured: &Measured) -> String {
    format!(
        "write gap {}, Healthy {:.1} s after the fault ended, {} of {} acknowledged writes lost",
        seconds(measured.gap_milliseconds),
        measured.healthy_seconds,
        measured.given_up,
        measured.acknowledged
    )
}
