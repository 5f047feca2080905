//! Runs drills in sequence on one MySQLCluster, which is recreated after a failure.

use std::path::PathBuf;
use std::time::Instant;

use kube::Api;
use kube::api::DeleteParams;
use serde_json::{Value, json};

use super::DrillError;
use super::catalog::{ClusterSetup, Drill};
use super::context::{DrillContext, HEALTHY_SECONDS_MAX};
use super::expected_signals::{self, ExpectedSignals};
use super::oracle::{self, DrillMeasurement, DrillObservers};
use super::recorder::SignalRecorder;
use super::tables::seconds;
use crate::demo::{build_debug, start_test_bed};
use testbed::cluster::CLIENT_NAMESPACE;
use testbed::harness::{
    AgentPasswordWatcher, HarnessError, LogScan, MysqlClusterName, StatusSnapshot, TestHarness,
    WaitOptions,
};
use testbed::host::project_root;
use testbed::image::{MYSQL, MysqlImage};
use testbed::terminal::Terminal;
use testbed::workload::{Probes, RunArguments, Writer};

/// The clients that write during a drill.
pub(super) const WRITERS: u32 = 4;
/// Keeps commits in flight at the fault, which is what reveals a lost write.
pub(super) const WRITER_PAUSE_MILLISECONDS: u64 = 10;
/// The writer's maximum run time.
const WRITER_SECONDS_MAX: u64 = 3600;

/// How a drill ended.
#[derive(Debug)]
pub struct DrillReport {
    pub number: u16,
    pub name: String,
    /// What was measured, or what failed.
    pub result: Result<DrillMeasurement, String>,
    /// How long it took.
    pub seconds: f64,
}

/// Brings a local Kubernetes up and runs these drills on it.
pub fn run(drills: &[&Drill]) -> Result<Vec<DrillReport>, DrillError> {
    let mut terminal = Terminal::new();
    let harness = start_drill_test_bed(&mut terminal)?;
    let passwords = AgentPasswordWatcher::start();
    let mut hall = DrillRunner::new(&harness, &passwords);
    let mut reports = Vec::new();
    for drill in drills {
        reports.push(hall.run_drill(drill, &mut terminal));
    }
    testbed::cluster::down()?;
    Ok(reports)
}

/// Starts the local cluster with the program in `KATAZUKE_BINARY`, or else with a debug build.
pub(super) fn start_drill_test_bed(terminal: &mut Terminal) -> Result<TestHarness, DrillError> {
    let binary = std::env::var_os("KATAZUKE_BINARY");
    let build = || binary.map_or_else(build_debug, |path| Ok(path.into()));
    Ok(start_test_bed(MysqlImage::default(), build, terminal)?)
}

/// The cluster of every drill.
pub(super) fn drill_cluster_name() -> MysqlClusterName {
    MysqlClusterName::new("drills", "shop")
}

/// Runs drills and reuses the MySQLCluster when possible.
pub(super) struct DrillRunner<'a> {
    harness: &'a TestHarness,
    passwords: &'a AgentPasswordWatcher,
    current_setup: Option<ClusterSetup>,
    runs: u32,
}

impl<'a> DrillRunner<'a> {
    pub(super) fn new(harness: &'a TestHarness, passwords: &'a AgentPasswordWatcher) -> Self {
        Self {
            harness,
            passwords,
            current_setup: None,
            runs: 0,
        }
    }

    fn run_drill(&mut self, drill: &Drill, terminal: &mut Terminal) -> DrillReport {
        let began = Instant::now();
        terminal.log(&format!("{drill:?}"));
        let result = self.try_run_drill(drill, terminal);
        let seconds = began.elapsed().as_secs_f64();
        let result = result.map_err(|error| error.to_string());
        match &result {
            Ok(measured) => terminal.log(&format!("  passed: {}", summary(measured))),
            Err(why) => terminal.log(&format!("  FAILED: {why}")),
        }
        if result.is_err() {
            self.discard_cluster();
        }
        DrillReport {
            number: drill.number,
            name: drill.name.to_owned(),
            result,
            seconds,
        }
    }

    fn try_run_drill(
        &mut self,
        drill: &Drill,
        terminal: &mut Terminal,
    ) -> Result<DrillMeasurement, DrillError> {
        let plot = RunSpec {
            table: format!("drill_{}_{}", drill.number, self.runs),
            expected_signals: expected_signals::for_drill(drill.number),
        };
        let context = self.prepare_context(drill.setup, &plot.table, WRITERS, terminal)?;
        run_and_verify(context, &plot, |context, _| (drill.script)(context))
    }

    /// Makes the next drill recreate the cluster.
    pub(super) fn discard_cluster(&mut self) {
        self.current_setup = None;
    }

    /// Prepares a Healthy cluster with a running writer.
    pub(super) fn prepare_context<'b>(
        &mut self,
        setup: ClusterSetup,
        table: &str,
        writers: u32,
        terminal: &'b mut Terminal,
    ) -> Result<DrillContext<'b>, DrillError>
    where
        'a: 'b,
    {
        let name = drill_cluster_name();
        self.runs += 1;
        if self.current_setup != Some(setup) {
            self.recreate_cluster(&name, setup, terminal)?;
        }
        let first = wait_until_healthy(self.harness, &name, terminal)?;
        let writer = start_writer(self.harness, table, writers)?;
        let mut context = DrillContext::new(
            self.harness,
            name,
            terminal,
            (writer, self.passwords),
            first,
        );
        context.wait_for_writes()?;
        Ok(context)
    }

    fn recreate_cluster(
        &mut self,
        name: &MysqlClusterName,
        setup: ClusterSetup,
        terminal: &mut Terminal,
    ) -> Result<(), DrillError> {
        let harness = self.harness;
        let namespace = &name.namespace;
        // Kubernetes deletes a namespace minutes sooner if it has no Pods. A failure only costs that time.
        let delete = "delete mysqlclusters --all --cascade=foreground --timeout=60s --namespace";
        let _ = harness
            .cluster
            .kubectl(delete.split(' ').chain([namespace.as_str()]));
        let namespaces: Api<k8s_openapi::api::core::v1::Namespace> = Api::all(harness.client());
        let delete = async {
            match namespaces
                .delete(namespace, &DeleteParams::background())
                .await
            {
                Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
                other => other.map(drop),
            }
        };
        harness.api_request("delete the namespace of the last drill", delete)?;
        let wait = WaitOptions {
            what: "the previous drill's namespace to be deleted",
            seconds_max: HEALTHY_SECONDS_MAX,
        };
        harness.wait(&wait, terminal, name, |harness| {
            let found = harness.api_request("read the namespace", namespaces.get_opt(namespace))?;
            Ok(found.is_none().then_some(()))
        })?;
        harness.ensure_namespace(namespace)?;
        harness.apply_text(&cluster_manifest(name, setup).to_string())?;
        self.current_setup = Some(setup);
        Ok(())
    }
}

/// The parameters of one drill or seed.
pub(super) struct RunSpec {
    /// Which table the writer fills; what is kept of a failure has its name as well.
    pub(super) table: String,
    /// The expected signals; `None` for random faults.
    pub(super) expected_signals: Option<&'static ExpectedSignals>,
}

/// Runs a script, undoes its faults and verifies the result. Saves diagnostics on failure.
pub(super) fn run_and_verify(
    mut context: DrillContext<'_>,
    plot: &RunSpec,
    script: impl FnOnce(&mut DrillContext<'_>, &mut LogScan) -> Result<(), DrillError>,
) -> Result<DrillMeasurement, DrillError> {
    let harness = context.harness;
    let name = context.name.clone();
    let mut logs = LogScan::default();
    // What was said before is not this drill's.
    logs.skip_existing(harness)?;
    let witness = DrillObservers {
        pvcs: context.pvcs()?,
        logs: &mut logs,
        recorder: SignalRecorder::start(harness, &name)?,
        expected_signals: plot.expected_signals,
    };
    let played = script(&mut context, witness.logs);
    let healed = context.undo_faults();
    let result = match played.and(healed) {
        Ok(()) => oracle::verify_drill(context, &plot.table, witness),
        Err(error) => {
            // The failure is the script's, whatever becomes of the story.
            let _ = oracle::save_recording(&context, &plot.table, witness.recorder);
            Err(error)
        }
    };
    if result.is_err() {
        // As well.
        let _ = harness.save_diagnostics(&name, &diagnostics_path(&plot.table));
    }
    result
}

/// Next to the write history and the timeline.
pub(super) fn diagnostics_path(table: &str) -> PathBuf {
    project_root().join(format!("target/e2e/{table}.diagnostics"))
}

fn wait_until_healthy(
    harness: &TestHarness,
    name: &MysqlClusterName,
    terminal: &mut Terminal,
) -> Result<StatusSnapshot, HarnessError> {
    let wait = WaitOptions {
        what: "the cluster to be Healthy before the drill",
        seconds_max: HEALTHY_SECONDS_MAX,
    };
    harness.wait_until(&wait, terminal, name, StatusSnapshot::is_ready_and_healthy)
}

pub(super) fn start_writer(
    harness: &TestHarness,
    table: &str,
    clients: u32,
) -> Result<Writer, DrillError> {
    let arguments = RunArguments {
        target: harness.primary_target(&drill_cluster_name(), table)?,
        record: history_path(table),
        clients,
        pause_milliseconds: WRITER_PAUSE_MILLISECONDS,
        seconds_max: WRITER_SECONDS_MAX,
        probes: Probes::Concurrent,
    };
    Ok(Writer::start(CLIENT_NAMESPACE, &arguments)?)
}

fn history_path(table: &str) -> PathBuf {
    project_root().join(format!("target/e2e/{table}.jsonl"))
}

fn cluster_manifest(name: &MysqlClusterName, setup: ClusterSetup) -> Value {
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

fn summary(measured: &DrillMeasurement) -> String {
    format!(
        "write gap {}, Healthy {:.1} s after the fault ended, {} of {} acknowledged writes lost",
        seconds(measured.gap_milliseconds),
        measured.healthy_seconds,
        measured.accepted_losses,
        measured.acknowledged
    )
}
