//! The API for drill scripts: topology lookups, fault injection and waits. A fault's undo action is
//! registered before it is injected.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod};
use kube::Api;
use kube::api::ListParams;
use nix::sys::signal::Signal;

use super::DrillError;
use super::recorder::{last_observed_micros, leader_reports_healthy};
use super::undo::{Undo, undo};
use testbed::cluster::Node;
use testbed::harness::{
    AdminSession, AgentPasswordWatcher, DataVolume, MysqlClusterName, PodProcesses, StatusSnapshot,
    TestHarness, WaitOptions, pod_is_ready,
};
use testbed::terminal::Terminal;
use testbed::workload::{Writer, wall_micros};

/// The timeout for full recovery.
pub(super) const HEALTHY_SECONDS_MAX: u64 = 300;
/// The timeout for a problem to be reported.
const REPORT_SECONDS_MAX: u64 = 60;
/// On slow cores, a replica never applies the backlog of a fault under the full load.
const CATCH_UP_PAUSE_MILLISECONDS: u64 = 400;
/// The size of a drill's cluster.
pub(super) const INSTANCES: usize = 3;
/// Acknowledged probes that show that writes work: about a quarter of a second.
pub(super) const REQUIRED_PROBES: usize = 12;

/// A drill's cluster, writer and active faults.
pub(super) struct DrillContext<'a> {
    pub(super) harness: &'a TestHarness,
    pub(super) name: MysqlClusterName,
    pub(super) terminal: &'a mut Terminal,
    pub(super) writer: Writer,
    passwords: &'a AgentPasswordWatcher,
    pub(super) undo_stack: Vec<Undo>,
    /// When the drill began, on the wall clock.
    pub(super) began_micros: u64,
    /// As it was then.
    pub(super) initial: StatusSnapshot,
    /// The drill's person consented that acknowledged writes may be gone.
    pub(super) loss_accepted: bool,
    /// Claims that the drill's person deleted, by name and uid.
    pub(super) deleted_pvcs: BTreeSet<(String, String)>,
    /// When something was broken, on the wall clock.
    pub(super) fault_times: RefCell<Vec<u64>>,
    /// From when until when clients may have been led by what was before (`follows`).
    pub(super) stale_routing: Vec<(u64, u64)>,
}

impl<'a> DrillContext<'a> {
    pub(super) fn new(
        harness: &'a TestHarness,
        name: MysqlClusterName,
        terminal: &'a mut Terminal,
        (writer, passwords): (Writer, &'a AgentPasswordWatcher),
        initial: StatusSnapshot,
    ) -> Self {
        Self {
            harness,
            name,
            terminal,
            writer,
            passwords,
            undo_stack: Vec::new(),
            began_micros: wall_micros(),
            initial,
            loss_accepted: false,
            deleted_pvcs: BTreeSet::new(),
            fault_times: RefCell::default(),
            stale_routing: Vec::new(),
        }
    }

    pub(super) fn namespace(&self) -> &str {
        &self.name.namespace
    }

    // Topology

    /// The Pod that takes writes.
    pub(super) fn primary(&self) -> Result<String, DrillError> {
        let snapshot = self.snapshot()?;
        let primary = snapshot.primary().map(str::to_owned);
        primary.ok_or_else(|| DrillError::Assertion(format!("no primary: {}", snapshot.summary())))
    }

    /// All other instances, by name.
    pub(super) fn replicas(&self) -> Result<Vec<String>, DrillError> {
        self.other_instances(&self.primary()?)
    }

    /// The first replica.
    pub(super) fn replica(&self) -> Result<String, DrillError> {
        let first = self.replicas()?.into_iter().next();
        first.ok_or_else(|| DrillError::Assertion("there is no replica".to_owned()))
    }

    /// All instances but this one, by name.
    pub(super) fn other_instances(&self, pod: &str) -> Result<Vec<String>, DrillError> {
        let names = self.pods()?.into_iter().filter_map(|pod| pod.metadata.name);
        Ok(names.filter(|name| name != pod).collect())
    }

    pub(super) fn pods(&self) -> Result<Vec<Pod>, DrillError> {
        Ok(self.harness.pods(&self.name)?)
    }

    pub(super) fn snapshot(&self) -> Result<StatusSnapshot, DrillError> {
        let snapshot = self.harness.snapshot(&self.name)?;
        snapshot.ok_or_else(|| DrillError::Assertion(format!("{} does not exist", self.name)))
    }

    pub(super) fn node_of(&self, pod: &str) -> Result<Node, DrillError> {
        let pod: Pod = self.harness.get(self.namespace(), pod)?;
        let node = self.harness.node_of(&pod)?;
        Ok(self.harness.cluster.node(&node)?)
    }

    /// The name and UID of each PVC.
    pub(super) fn pvcs(&self) -> Result<BTreeSet<(String, String)>, DrillError> {
        let claims: Api<PersistentVolumeClaim> =
            Api::namespaced(self.harness.client(), self.namespace());
        let all = ListParams::default();
        let list = self.harness.api_request("list PVCs", claims.list(&all))?;
        let names = list
            .items
            .into_iter()
            .filter_map(|claim| Some((claim.metadata.name?, claim.metadata.uid?)));
        Ok(names.collect())
    }

    // Fault injection

    pub(super) fn print_progress(&mut self, what: &str) {
        self.terminal.log(&format!("  {what}"));
    }

    pub(super) fn processes(&self, pod: &str) -> Result<PodProcesses, DrillError> {
        Ok(self.harness.processes(self.namespace(), pod)?)
    }

    pub(super) fn kill_mysqld(&self, pod: &str) -> Result<(), DrillError> {
        self.record_fault_time();
        Ok(self.processes(pod)?.signal_mysqld(Signal::SIGKILL)?)
    }

    pub(super) fn force_delete(&self, pod: &str) -> Result<(), DrillError> {
        self.record_fault_time();
        Ok(self.harness.force_delete(self.namespace(), pod)?)
    }

    /// Sends SIGSTOP to mysqld only.
    pub(super) fn freeze_mysqld(&mut self, pod: &str) -> Result<(), DrillError> {
        let processes = self.processes(pod)?;
        self.register_fault(Undo::Continue(processes.clone()));
        Ok(processes.signal_mysqld(Signal::SIGSTOP)?)
    }

    /// Sends SIGSTOP to the agent and mysqld.
    pub(super) fn freeze_agent_and_mysqld(
        &mut self,
        pod: &str,
    ) -> Result<PodProcesses, DrillError> {
        let processes = self.processes(pod)?;
        self.register_fault(Undo::Continue(processes.clone()));
        processes.signal_both(Signal::SIGSTOP)?;
        Ok(processes)
    }

    /// Erases a Pod's volume and kills its processes.
    pub(super) fn wipe_disk(&mut self, pod: &str) -> Result<(), DrillError> {
        let processes = self.freeze_agent_and_mysqld(pod)?;
        processes.volume()?.wipe()?;
        Ok(processes.signal_both(Signal::SIGKILL)?)
    }

    pub(super) fn fill_disk(
        &mut self,
        pod: &str,
        bytes_left: u64,
    ) -> Result<DataVolume, DrillError> {
        let processes = self.processes(pod)?;
        self.register_fault(Undo::FreeDiskSpace(processes.volume()?));
        let volume = processes.volume()?;
        volume.fill_leaving(bytes_left)?;
        Ok(volume)
    }

    pub(super) fn slow_disk(&mut self, pod: &str, per_second: u32) -> Result<(), DrillError> {
        let processes = self.processes(pod)?;
        let device = processes.volume()?.device()?;
        let undo = Undo::Unthrottle(processes.clone(), device.clone());
        self.register_fault(undo);
        Ok(processes.throttle_mysqld(&device, per_second)?)
    }

    /// Limits the container to its current memory usage plus `more_bytes`.
    pub(super) fn limit_memory(&mut self, pod: &str, more_bytes: u64) -> Result<(), DrillError> {
        let processes = self.processes(pod)?;
        self.register_fault(Undo::RemoveMemoryLimit(processes.clone()));
        Ok(processes.set_memory_headroom(Some(more_bytes))?)
    }

    /// Drains the nodes in order, with a timeout.
    pub(super) fn drain(&mut self, nodes: &[String], seconds: u64) -> Result<(), DrillError> {
        self.register_fault(Undo::Uncordon(nodes.to_vec()));
        let bound = format!("--timeout={seconds}s");
        let ns = format!(
            "--pod-selector={}={}",
            manifests::labels::CLUSTER,
            self.name.name
        );
        let words = [
            "drain",
            "--ignore-daemonsets",
            "--delete-emptydir-data",
            "--force",
            &bound,
            &ns,
        ];
        let words = words.into_iter().chain(nodes.iter().map(String::as_str));
        self.harness.cluster.kubectl(words)?;
        Ok(())
    }

    pub(super) fn scale(
        &mut self,
        namespace: &'static str,
        deployment: &'static str,
        (to, back): (u32, u32),
    ) -> Result<(), DrillError> {
        self.register_fault(Undo::Scale {
            namespace,
            deployment,
            replicas: back,
        });
        let to = format!("--replicas={to}");
        let words = [
            "--namespace",
            namespace,
            "scale",
            "deployment",
            deployment,
            &to,
        ];
        self.harness.cluster.kubectl(words)?;
        Ok(())
    }

    pub(super) fn admin(&self, pod: &str) -> Result<AdminSession<'a>, DrillError> {
        self.record_fault_time();
        Ok(self
            .harness
            .admin_session(&self.name.namespace, pod, self.passwords)?)
    }

    pub(super) fn kubectl(&self, words: &[&str]) -> Result<String, DrillError> {
        self.record_fault_time();
        let here = ["--namespace", self.namespace()];
        let words = here.iter().chain(words);
        Ok(self.harness.cluster.kubectl(words)?)
    }

    pub(super) fn undo_faults(&mut self) -> Result<(), DrillError> {
        undo(self.harness, &mut self.undo_stack)
    }

    // Waiting

    /// Sleeps while the faults stay active.
    pub(super) fn hold_fault(&mut self, how_long: Duration) {
        self.terminal
            .show_waiting(&format!("holding the fault for {} s", how_long.as_secs()));
        std::thread::sleep(how_long);
    }

    pub(super) fn wait_until(
        &mut self,
        what: &str,
        predicate: impl FnMut(&StatusSnapshot) -> bool,
    ) -> Result<StatusSnapshot, DrillError> {
        self.wait_with_timeout(HEALTHY_SECONDS_MAX, what, predicate)
    }

    /// Waits up to a minute for the status to match.
    pub(super) fn wait_for_status(
        &mut self,
        what: &str,
        predicate: impl FnMut(&StatusSnapshot) -> bool,
    ) -> Result<StatusSnapshot, DrillError> {
        self.wait_with_timeout(REPORT_SECONDS_MAX, what, predicate)
    }

    fn wait_with_timeout(
        &mut self,
        seconds_max: u64,
        what: &str,
        predicate: impl FnMut(&StatusSnapshot) -> bool,
    ) -> Result<StatusSnapshot, DrillError> {
        let wait = WaitOptions { what, seconds_max };
        let name = self.name.clone();
        Ok(self
            .harness
            .wait_until(&wait, self.terminal, &name, predicate)?)
    }

    /// Waits until a primary other than the initial one is available.
    pub(super) fn wait_for_failover(&mut self) -> Result<StatusSnapshot, DrillError> {
        let epoch = self.initial.epoch();
        let former = self.initial.primary().map(str::to_owned);
        // The record is written first, the conditions after it.
        self.wait_until("a failover", |snapshot| {
            snapshot.epoch() > epoch
                && snapshot.primary() != former.as_deref()
                && snapshot.is_condition_true("Available")
        })
    }

    pub(super) fn wait_for_mysqld_exit(
        &mut self,
        processes: &PodProcesses,
    ) -> Result<(), DrillError> {
        let wait = WaitOptions {
            what: "mysqld to exit",
            seconds_max: REPORT_SECONDS_MAX,
        };
        let name = self.name.clone();
        self.harness.wait(&wait, self.terminal, &name, |_| {
            Ok((!processes.is_mysqld_running()).then_some(()))
        })?;
        Ok(())
    }

    /// Checks Pod readiness and the leader's metrics too, because the status is stale right after a
    /// fault. If the status reports replication lag, the writer slows down until the wait ends.
    pub(super) fn wait_until_healthy(&mut self) -> Result<StatusSnapshot, DrillError> {
        let wait = WaitOptions {
            what: "the cluster to be Healthy, and every Pod Ready",
            seconds_max: HEALTHY_SECONDS_MAX,
        };
        let name = self.name.clone();
        let pause = self.writer.pause_milliseconds();
        let writer = &mut self.writer;
        let found = self.harness.wait(&wait, self.terminal, &name, |harness| {
            let pods = harness.pods(&name)?;
            let snapshot = harness.snapshot(&name)?;
            if let Some(snapshot) = &snapshot
                && snapshot.message().contains("replication lag")
            {
                writer.set_pause(CATCH_UP_PAUSE_MILLISECONDS)?;
            }
            let snapshot = snapshot.filter(StatusSnapshot::is_ready_and_healthy);
            let all = pods.len() == INSTANCES && pods.iter().all(pod_is_ready);
            Ok(snapshot.filter(|_| all && leader_reports_healthy(harness, &name)))
        })?;
        self.writer.set_pause(pause)?;
        Ok(found)
    }

    /// Waits until enough new probe writes are acknowledged.
    pub(super) fn wait_for_writes(&mut self) -> Result<(), DrillError> {
        let now = wall_micros();
        let wait = WaitOptions {
            what: "writes to be acknowledged",
            seconds_max: HEALTHY_SECONDS_MAX,
        };
        let name = self.name.clone();
        let harness = self.harness;
        let writer = &mut self.writer;
        harness.wait(&wait, self.terminal, &name, |_| {
            let good = writer.history()?.successful_probes_since(now);
            Ok((good >= REQUIRED_PROBES).then_some(()))
        })?;
        Ok(())
    }

    /// Fails if a probe write is acknowledged during the period.
    pub(super) fn check_writes_blocked(&mut self, how_long: Duration) -> Result<(), DrillError> {
        // What was on its way may still arrive.
        std::thread::sleep(Duration::from_millis(500));
        let now = wall_micros();
        self.hold_fault(how_long);
        match self.writer.history()?.successful_probes_since(now) {
            0 => Ok(()),
            some => Err(DrillError::Assertion(format!(
                "{some} writes were acknowledged while commits should have been blocked"
            ))),
        }
    }

    /// Whether enough probes were acknowledged in the last 1.5 s.
    pub(super) fn has_recent_writes(&mut self) -> Result<bool, DrillError> {
        let since = wall_micros().saturating_sub(1_500_000);
        Ok(self.writer.history()?.successful_probes_since(since) >= REQUIRED_PROBES)
    }

    /// Polls an instance as the admin user until the query returns `wanted`.
    pub(super) fn wait_for_query_result(
        &mut self,
        pod: &str,
        query: &str,
        wanted: &str,
    ) -> Result<(), DrillError> {
        let what = format!("{pod}: {query} to be {wanted} again");
        let wait = WaitOptions {
            what: &what,
            seconds_max: REPORT_SECONDS_MAX,
        };
        let name = self.name.clone();
        let passwords = self.passwords;
        self.harness.wait(&wait, self.terminal, &name, |harness| {
            let asked = harness.admin_session(&name.namespace, pod, passwords);
            // A server that has just been killed does not answer: not yet.
            let value = asked.and_then(|mut admin| admin.query_value(query));
            Ok(value.is_ok_and(|value| value == wanted).then_some(()))
        })?;
        Ok(())
    }

    /// Waits for an event with this reason since the start of the drill.
    pub(super) fn wait_for_event(&mut self, reason: &str) -> Result<(), DrillError> {
        let what = format!("an event {reason}");
        let wait = WaitOptions {
            what: &what,
            seconds_max: REPORT_SECONDS_MAX,
        };
        let since = self.began_micros;
        let name = self.name.clone();
        let events: Api<Event> = Api::namespaced(self.harness.client(), self.namespace());
        self.harness.wait(&wait, self.terminal, &name, |harness| {
            let all = ListParams::default();
            let list = harness.api_request("list events", events.list(&all))?;
            let heard = list.items.iter().any(|event| {
                event.reason.as_deref() == Some(reason) && last_observed_micros(event) >= since
            });
            Ok(heard.then_some(()))
        })?;
        Ok(())
    }
}
