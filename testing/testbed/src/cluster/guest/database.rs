//! Checks that a MySQLCluster fails over without losing a write when its primary is OOM-killed.
//! On cgroup v2, the kernel also kills the agent, which therefore cannot report mysqld's exit.

use std::path::Path;

use k8s_openapi::api::core::v1::{ContainerStateTerminated, Pod};

use crate::cluster::{CLIENT_NAMESPACE, Cluster, ClusterError};
use crate::harness::{
    HarnessError, MysqlClusterName, PodProcesses, StatusSnapshot, TestHarness, pod_is_ready,
};
use crate::image::MYSQL;
use crate::terminal::Terminal;
use crate::workload::{Probes, RunArguments, WriteHistory, Writer, primary_terms, wall_micros};

use super::expect::{check, wait_for};

const MANIFEST: &str = include_str!("database.yaml");
const TABLE: &str = "writes";
/// The probe writes that must be acknowledged before the OOM kill, and again after it.
const REQUIRED_PROBES: usize = 50;
/// Enough for mysqld to run, but not for [`ALLOCATE`].
const MEMORY_LEFT_BYTES: u64 = 16 << 20;
const ALLOCATE: &str = "SET @memory = REPEAT('x', 60 * 1024 * 1024)";

/// Installs the operator from the directory `deploy`, runs the check and removes all its Pods.
pub(super) fn check_database(cluster: &Cluster, deploy: &Path) -> Result<(), HarnessError> {
    let mut test = DatabaseTest {
        harness: TestHarness::new(cluster.clone())?,
        name: MysqlClusterName::new("default", "shop"),
        terminal: Terminal::new(),
    };
    test.run(deploy)
        .inspect_err(|_| println!("{}", test.harness.describe_cluster(&test.name)))
}

struct DatabaseTest {
    harness: TestHarness,
    name: MysqlClusterName,
    terminal: Terminal,
}

impl DatabaseTest {
    fn run(&mut self, deploy: &Path) -> Result<(), HarnessError> {
        let initial = self.create(deploy)?;
        let primary = initial.primary().unwrap_or_default();
        let mut writer = self.start_writer()?;
        wait_for_writes("writes are acknowledged before the OOM kill", &mut writer)?;
        let killed = self.exhaust_memory(primary)?;
        self.wait_for_status("the replica is promoted", |now| {
            now.epoch() > initial.epoch()
                && now.primary().is_some_and(|name| name != primary)
                && now.is_condition_true("Available")
        })?;
        wait_for_writes("writes are acknowledged after the OOM kill", &mut writer)?;
        let history = writer.stop()?;
        self.wait_for_status(
            "the MySQLCluster is Healthy again",
            StatusSnapshot::is_ready_and_healthy,
        )?;
        self.check_history(&history)?;
        self.check_container_killed(&killed)?;
        self.remove()
    }

    fn create(&mut self, deploy: &Path) -> Result<StatusSnapshot, HarnessError> {
        self.harness.apply(deploy)?;
        self.terminal.log("applied the operator's manifests");
        wait_for("the operator is Ready", || {
            self.harness.leader().ok().filter(pod_is_ready)
        })?;
        self.harness.apply_text(&MANIFEST.replace("IMAGE", MYSQL))?;
        Ok(self.wait_for_status(
            "a MySQLCluster with two instances is Healthy",
            StatusSnapshot::is_ready_and_healthy,
        )?)
    }

    fn start_writer(&self) -> Result<Writer, HarnessError> {
        let arguments = RunArguments {
            target: self.harness.primary_target(&self.name, TABLE)?,
            record: self.harness.cluster.logs().join("writer.jsonl"),
            clients: 4,
            pause_milliseconds: 10,
            seconds_max: 1800,
            // Concurrent probes would occupy the emulated CPU with TLS handshakes.
            probes: Probes::Patient,
        };
        Ok(Writer::start(CLIENT_NAMESPACE, &arguments)?)
    }

    /// Returns the processes that the Pod had before the OOM kill.
    fn exhaust_memory(&self, pod: &str) -> Result<PodProcesses, HarnessError> {
        let processes = self.harness.processes(&self.name.namespace, pod)?;
        let mut session = self.harness.app_session(&self.name, pod)?;
        processes.set_memory_headroom(Some(MEMORY_LEFT_BYTES))?;
        check(
            "a statement that exceeds the primary's memory limit fails",
            session.run(ALLOCATE).is_err(),
        )?;
        wait_for("the primary's mysqld has exited", || {
            (!processes.is_mysqld_running()).then_some(())
        })?;
        Ok(processes)
    }

    fn check_history(&mut self, history: &WriteHistory) -> Result<(), HarnessError> {
        let count_writes = |uuid: &str| {
            let writes = history.acknowledged_writes();
            writes.filter(|(_, server)| *server == uuid).count()
        };
        let writes: Vec<usize> = primary_terms(history)
            .iter()
            .map(|term| count_writes(&term.server))
            .collect();
        check(
            &format!("two servers acknowledged writes, one after the other: {writes:?}"),
            writes.len() == 2,
        )?;
        let verdict = self
            .harness
            .check_consistency(&self.name, TABLE, history, &mut self.terminal)?
            .verdict;
        Ok(check(
            &format!("both instances have the same rows and every acknowledged write: {verdict:?}"),
            verdict.is_consistent(),
        )?)
    }

    fn check_container_killed(&mut self, killed: &PodProcesses) -> Result<(), HarnessError> {
        let agent = Path::new("/proc").join(killed.katazuke_pid().to_string());
        check("the old primary's agent has exited", !agent.exists())?;
        let pod = self.harness.get(&self.name.namespace, &killed.pod)?;
        // The agent is the container's main process, so 137 means that it received SIGKILL.
        let exit = last_termination(&pod).map(|it| (it.reason.as_deref(), it.exit_code));
        check(
            &format!("the container was OOMKilled with exit code 137: {exit:?}"),
            exit == Some((Some("OOMKilled"), 137)),
        )?;
        self.wait_for_status("the status warns about the OOM kill", |now| {
            let mut warnings = now.resource.status.iter().flat_map(|it| &it.warnings);
            warnings.any(|it| it.reason == "OOMKilled" && it.instances == [killed.pod.as_str()])
        })?;
        Ok(())
    }

    /// Even idle Pods would slow down the remaining checks.
    fn remove(&mut self) -> Result<(), HarnessError> {
        let delete = "delete mysqlclusters --all --cascade=foreground --timeout=5m";
        self.harness.cluster.kubectl(delete.split(' '))?;
        self.terminal.log("deleted the MySQLCluster");
        self.harness.scale_operator(0, &mut self.terminal)
    }

    /// Prints each change of the status while it waits.
    fn wait_for_status(
        &mut self,
        expectation: &str,
        holds: impl Fn(&StatusSnapshot) -> bool,
    ) -> Result<StatusSnapshot, ClusterError> {
        let mut printed = String::new();
        wait_for(expectation, || {
            let snapshot = self.harness.snapshot(&self.name).ok()??;
            if snapshot.summary() != printed {
                printed = snapshot.summary();
                self.terminal.log(&printed);
            }
            holds(&snapshot).then_some(snapshot)
        })
    }
}

fn wait_for_writes(expectation: &str, writer: &mut Writer) -> Result<(), ClusterError> {
    let start = wall_micros();
    wait_for(expectation, || {
        let acknowledged = writer.history().ok()?.successful_probes_since(start);
        (acknowledged >= REQUIRED_PROBES).then_some(())
    })
}

fn last_termination(pod: &Pod) -> Option<&ContainerStateTerminated> {
    let mut containers = pod.status.as_ref()?.container_statuses.iter().flatten();
    let mysqld = containers.find(|it| it.name == manifests::MYSQLD_CONTAINER)?;
    mysqld.last_state.as_ref()?.terminated.as_ref()
}
