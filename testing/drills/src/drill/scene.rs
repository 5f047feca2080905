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
use super::listener::{leader_judges_healthy, told_micros};
use super::undo::{Undo, undo};
use testbed::cluster::Node;
use testbed::stage::{
    Admin, Name, Passwords, Picture, Processes, Stage, Volume, Wait, pod_is_ready,
};
use testbed::terminal::Terminal;
use testbed::workload::{Writer, wall_micros};

/// The timeout for full recovery.
pub(super) const HEALTHY_SECONDS_MAX: u64 = 300;
/// The timeout for a problem to be reported.
const SAID_SECONDS_MAX: u64 = 60;
/// The size of a drill's cluster.
const INSTANCES: usize = 3;
/// Acknowledged probes that show that writes work: about a quarter of a second.
const GOOD_PROBES: usize = 12;

/// A drill's cluster, writer and active faults.
pub(super) struct Scene<'a> {
    pub(super) stage: &'a Stage,
    pub(super) name: Name,
    pub(super) terminal: &'a mut Terminal,
    pub(super) writer: Writer,
    passwords: &'a Passwords,
    pub(super) broken: Vec<Undo>,
    /// When the drill began, on the wall clock.
    pub(super) began_micros: u64,
    /// As it was then.
    pub(super) first: Picture,
    /// The drill's person consented that acknowledged writes may be gone.
    pub(super) loss_accepted: bool,
    /// Claims that the drill's person deleted, by name and uid.
    pub(super) claims_lost: BTreeSet<(String, String)>,
    /// When something was broken, on the wall clock.
    pub(super) struck: RefCell<Vec<u64>>,
    /// From when until when clients may have been led by what was before (`follows`).
    pub(super) unled: Vec<(u64, u64)>,
}

impl<'a> Scene<'a> {
    pub(super) fn new(
        stage: &'a Stage,
        name: Name,
        terminal: &'a mut Terminal,
        (writer, passwords): (Writer, &'a Passwords),
        first: Picture,
    ) -> Self {
        Self {
            stage,
            name,
            terminal,
            writer,
            passwords,
            broken: Vec::new(),
            began_micros: wall_micros(),
            first,
            loss_accepted: false,
            claims_lost: BTreeSet::new(),
            struck: RefCell::default(),
            unled: Vec::new(),
        }
    }

    pub(super) fn namespace(&self) -> &str {
        &self.name.namespace
    }

    // Topology

    /// The Pod that takes writes.
    pub(super) fn primary(&self) -> Result<String, DrillError> {
        let picture = self.look()?;
        let primary = picture.primary().map(str::to_owned);
        primary.ok_or_else(|| DrillError::NotSo(format!("no primary: {}", picture.sentence())))
    }

    /// All other instances, by name.
    pub(super) fn replicas(&self) -> Result<Vec<String>, DrillError> {
        self.others(&self.primary()?)
    }

    /// The first replica.
    pub(super) fn replica(&self) -> Result<String, DrillError> {
        let first = self.replicas()?.into_iter().next();
        first.ok_or_else(|| DrillError::NotSo("there is no replica".to_owned()))
    }

    /// All instances but this one, by name.
    pub(super) fn others(&self, pod: &str) -> Result<Vec<String>, DrillError> {
        let names = self.pods()?.into_iter().filter_map(|pod| pod.metadata.name);
        Ok(names.filter(|name| name != pod).collect())
    }

    pub(super) fn pods(&self) -> Result<Vec<Pod>, DrillError> {
        Ok(self.stage.pods(&self.name)?)
    }

    pub(super) fn look(&self) -> Result<Picture, DrillError> {
        let picture = self.stage.look(&self.name)?;
        picture.ok_or_else(|| DrillError::NotSo(format!("{} does not exist", self.name)))
    }

    pub(super) fn node_of(&self, pod: &str) -> Result<Node, DrillError> {
        let pod: Pod = self.stage.get(self.namespace(), pod)?;
        let node = self.stage.node_of(&pod)?;
        Ok(self.stage.cluster.node(&node)?)
    }

    /// The name and UID of each PVC.
    pub(super) fn claims(&self) -> Result<BTreeSet<(String, String)>, DrillError> {
        let claims: Api<PersistentVolumeClaim> =
            Api::namespaced(self.stage.client(), self.namespace());
        let all = ListParams::default();
        let list = self.stage.ask("list PVCs", claims.list(&all))?;
        let names = list
            .items
            .into_iter()
            .filter_map(|claim| Some((claim.metadata.name?, claim.metadata.uid?)));
        Ok(names.collect())
    }

    // Fault injection

    pub(super) fn say(&mut self, what: &str) {
        self.terminal.say(&format!("  {what}"));
    }

    pub(super) fn processes(&self, pod: &str) -> Result<Processes, DrillError> {
        Ok(self.stage.processes(self.namespace(), pod)?)
    }

    pub(super) fn kill_mysqld(&self, pod: &str) -> Result<(), DrillError> {
        self.strike();
        Ok(self.processes(pod)?.signal_mysqld(Signal::SIGKILL)?)
    }

    pub(super) fn force_delete(&self, pod: &str) -> Result<(), DrillError> {
        self.strike();
        Ok(self.stage.force_delete(self.namespace(), pod)?)
    }

    /// Sends SIGSTOP to mysqld only.
    pub(super) fn freeze_mysqld(&mut self, pod: &str) -> Result<(), DrillError> {
        let processes = self.processes(pod)?;
        self.breaks(Undo::Continue(processes.clone()));
        Ok(processes.signal_mysqld(Signal::SIGSTOP)?)
    }

    /// Sends SIGSTOP to the agent and mysqld.
    pub(super) fn freeze_both(&mut self, pod: &str) -> Result<Processes, DrillError> {
        let processes = self.processes(pod)?;
        self.breaks(Undo::Continue(processes.clone()));
        processes.signal_both(Signal::SIGSTOP)?;
        Ok(processes)
    }

    /// Erases a Pod's volume and kills its processes.
    pub(super) fn lose_disk(&mut self, pod: &str) -> Result<(), DrillError> {
        let processes = self.freeze_both(pod)?;
        processes.volume()?.wipe()?;
        Ok(processes.signal_both(Signal::SIGKILL)?)
    }

    pub(super) fn fill_disk(&mut self, pod: &str, bytes_left: u64) -> Result<Volume, DrillError> {
        let processes = self.processes(pod)?;
        self.breaks(Undo::Empty(processes.volume()?));
        let volume = processes.volume()?;
        volume.fill_up_to(bytes_left)?;
        Ok(volume)
    }

    pub(super) fn slow_disk(&mut self, pod: &str, per_second: u32) -> Result<(), DrillError> {
        let processes = self.processes(pod)?;
        let device = processes.volume()?.device()?;
        let undo = Undo::Unthrottle(processes.clone(), device.clone());
        self.breaks(undo);
        Ok(processes.throttle_mysqld(&device, per_second)?)
    }

    /// Limits the container to its current memory usage plus `more_bytes`.
    pub(super) fn bound_memory(&mut self, pod: &str, more_bytes: u64) -> Result<(), DrillError> {
        let processes = self.processes(pod)?;
        self.breaks(Undo::Unbind(processes.clone()));
        Ok(processes.bound_memory(Some(more_bytes))?)
    }

    /// Drains the nodes in order, with a timeout.
    pub(super) fn drain(&mut self, nodes: &[String], seconds: u64) -> Result<(), DrillError> {
        self.breaks(Undo::Uncordon(nodes.to_vec()));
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
        self.stage.cluster.kubectl(words)?;
        Ok(())
    }

    pub(super) fn scale(
        &mut self,
        namespace: &'static str,
        deployment: &'static str,
        (to, back): (u32, u32),
    ) -> Result<(), DrillError> {
        self.breaks(Undo::Scale {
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
        self.stage.cluster.kubectl(words)?;
        Ok(())
    }

    pub(super) fn admin(&self, pod: &str) -> Result<Admin<'a>, DrillError> {
        self.strike();
        Ok(self
            .stage
            .admin(&self.name.namespace, pod, self.passwords)?)
    }

    pub(super) fn kubectl(&self, words: &[&str]) -> Result<String, DrillError> {
        self.strike();
        let here = ["--namespace", self.namespace()];
        let words = here.iter().chain(words);
        Ok(self.stage.cluster.kubectl(words)?)
    }

    pub(super) fn heal(&mut self) -> Result<(), DrillError> {
        undo(self.stage, &mut self.broken)
    }

    // Waiting

    /// Sleeps while the faults stay active.
    pub(super) fn hold(&mut self, how_long: Duration) {
        self.terminal
            .waiting(&format!("holding the fault for {} s", how_long.as_secs()));
        std::thread::sleep(how_long);
    }

    pub(super) fn until(
        &mut self,
        what: &str,
        is_so: impl FnMut(&Picture) -> bool,
    ) -> Result<Picture, DrillError> {
        self.within(HEALTHY_SECONDS_MAX, what, is_so)
    }

    /// Waits up to a minute for the status to match.
    pub(super) fn until_said(
        &mut self,
        what: &str,
        is_so: impl FnMut(&Picture) -> bool,
    ) -> Result<Picture, DrillError> {
        self.within(SAID_SECONDS_MAX, what, is_so)
    }

    fn within(
        &mut self,
        seconds_max: u64,
        what: &str,
        is_so: impl FnMut(&Picture) -> bool,
    ) -> Result<Picture, DrillError> {
        let wait = Wait { what, seconds_max };
        let name = self.name.clone();
        Ok(self.stage.wait_until(&wait, self.terminal, &name, is_so)?)
    }

    /// Waits until a primary other than the initial one is available.
    pub(super) fn until_failed_over(&mut self) -> Result<Picture, DrillError> {
        let (epoch, former) = (self.first.epoch(), self.first.primary().map(str::to_owned));
        // The record is written first, the conditions after it.
        self.until("a failover", |picture| {
            picture.epoch() > epoch
                && picture.primary() != former.as_deref()
                && picture.is("Available")
        })
    }

    pub(super) fn until_gone(&mut self, processes: &Processes) -> Result<(), DrillError> {
        let wait = Wait {
            what: "mysqld to exit",
            seconds_max: SAID_SECONDS_MAX,
        };
        let name = self.name.clone();
        self.stage.wait(&wait, self.terminal, &name, |_| {
            Ok((!processes.mysqld_runs()).then_some(()))
        })?;
        Ok(())
    }

    /// Checks Pod readiness and the leader's metrics too, because the status is stale right after a
    /// fault.
    pub(super) fn until_healthy(&mut self) -> Result<Picture, DrillError> {
        let wait = Wait {
            what: "the cluster to be Healthy, and every Pod Ready",
            seconds_max: HEALTHY_SECONDS_MAX,
        };
        let name = self.name.clone();
        let found = self.stage.wait(&wait, self.terminal, &name, |stage| {
            let pods = stage.pods(&name)?;
            let picture = stage.look(&name)?.filter(Picture::is_settled);
            let all = pods.len() == INSTANCES && pods.iter().all(pod_is_ready);
            Ok(picture.filter(|_| all && leader_judges_healthy(stage, &name)))
        })?;
        Ok(found)
    }

    /// Waits until enough new probe writes are acknowledged.
    pub(super) fn until_writes_flow(&mut self) -> Result<(), DrillError> {
        let now = wall_micros();
        let wait = Wait {
            what: "writes to be acknowledged",
            seconds_max: HEALTHY_SECONDS_MAX,
        };
        let name = self.name.clone();
        let (stage, writer) = (self.stage, &mut self.writer);
        stage.wait(&wait, self.terminal, &name, |_| {
            let good = writer.history()?.good_probes_since(now);
            Ok((good >= GOOD_PROBES).then_some(()))
        })?;
        Ok(())
    }

    /// Fails if a probe write is acknowledged during the period.
    pub(super) fn no_write_for(&mut self, how_long: Duration) -> Result<(), DrillError> {
        // What was on its way may still arrive.
        std::thread::sleep(Duration::from_millis(500));
        let now = wall_micros();
        self.hold(how_long);
        match self.writer.history()?.good_probes_since(now) {
            0 => Ok(()),
            some => Err(DrillError::NotSo(format!(
                "{some} writes were acknowledged while commits should have been blocked"
            ))),
        }
    }

    /// Whether enough probes were acknowledged in the last 1.5 s.
    pub(super) fn writer_is_well(&mut self) -> Result<bool, DrillError> {
        let since = wall_micros().saturating_sub(1_500_000);
        Ok(self.writer.history()?.good_probes_since(since) >= GOOD_PROBES)
    }

    /// Polls an instance as the admin user until the query returns `wanted`.
    pub(super) fn until_value(
        &mut self,
        pod: &str,
        query: &str,
        wanted: &str,
    ) -> Result<(), DrillError> {
        let what = format!("{pod}: {query} to be {wanted} again");
        let wait = Wait {
            what: &what,
            seconds_max: SAID_SECONDS_MAX,
        };
        let (name, passwords) = (self.name.clone(), self.passwords);
        self.stage.wait(&wait, self.terminal, &name, |stage| {
            let asked = stage.admin(&name.namespace, pod, passwords);
            // A server that has just been killed does not answer: not yet.
            let value = asked.and_then(|mut admin| admin.value(query));
            Ok(value.is_ok_and(|value| value == wanted).then_some(()))
        })?;
        Ok(())
    }

    /// Waits for an event with this reason since the start of the drill.
    pub(super) fn until_event(&mut self, reason: &str) -> Result<(), DrillError> {
        let what = format!("an event {reason}");
        let wait = Wait {
            what: &what,
            seconds_max: SAID_SECONDS_MAX,
        };
        let (since, name) = (self.began_micros, self.name.clone());
        let events: Api<Event> = Api::namespaced(self.stage.client(), self.namespace());
        self.stage.wait(&wait, self.terminal, &name, |stage| {
            let all = ListParams::default();
            let list = stage.ask("list events", events.list(&all))?;
            let heard = list.items.iter().any(|event| {
                event.reason.as_deref() == Some(reason) && told_micros(event) >= since
            });
            Ok(heard.then_some(()))
        })?;
        Ok(())
    }
}
