//! Idempotent undo actions for faults. They run in reverse order, even if the drill fails.

use std::sync::Arc;

use nix::sys::signal::Signal;

use super::DrillError;
use super::past::speak_with;
use super::person::set_paused;
use super::scene::Scene;
use testbed::cluster::{Cut, Node};
use testbed::stage::{Name, Processes, Stage, Volume};
use testbed::stale::StaleApi;
use testbed::workload::wall_micros;

/// The action that undoes one fault.
#[derive(Debug)]
pub(super) enum Undo {
    /// The processes go on.
    Continue(Processes),
    /// A node goes on.
    Thaw(Node),
    /// A node is plugged in again.
    Heal(Node),
    /// A node boots.
    Start(Node),
    /// What is sent to its Pods arrives as ever.
    Fast(Node),
    /// One direction of a link works again.
    Mend(Cut),
    /// The API server runs.
    ApiServer,
    /// etcd runs.
    Etcd,
    /// mysqld may write as fast as it can.
    Unthrottle(Processes, String),
    /// A container may use the memory that it needs.
    Unbind(Processes),
    /// Something is done for the cluster again.
    Resume(Name),
    /// Nodes take Pods again.
    Uncordon(Vec<String>),
    /// Kubernetes' own controllers go on.
    Controllers,
    /// Names resolve again.
    Dns,
    /// The operators speak with the API server itself, and the proxy ends.
    Direct(Arc<StaleApi>),
    /// The volume has space again.
    Empty(Volume),
    /// The deployment has its replicas again.
    Scale {
        namespace: &'static str,
        deployment: &'static str,
        replicas: u32,
    },
}

impl Scene<'_> {
    /// Records the time of a fault or manual change, from which detection is measured.
    pub(super) fn strike(&self) {
        self.struck.borrow_mut().push(wall_micros());
    }

    /// Records the time of a fault and its undo action.
    pub(super) fn breaks(&mut self, undo: Undo) {
        self.strike();
        self.broken.push(undo);
    }
}

/// Undoes only the most recent fault.
pub(super) fn undo_last(stage: &Stage, broken: &mut Vec<Undo>) -> Result<(), DrillError> {
    broken.pop().map_or(Ok(()), |last| one(stage, &last))
}

pub(super) fn undo(stage: &Stage, broken: &mut Vec<Undo>) -> Result<(), DrillError> {
    while let Some(last) = broken.pop() {
        one(stage, &last)?;
    }
    Ok(())
}

fn one(stage: &Stage, broken: &Undo) -> Result<(), DrillError> {
    match broken {
        Undo::Continue(processes) => {
            // Killed meanwhile: nothing to let go on.
            let _ = processes.signal_mysqld(Signal::SIGCONT);
            let _ = processes.signal_agent(Signal::SIGCONT);
        }
        Undo::Thaw(node) => node.thaw()?,
        Undo::Heal(node) => node.heal()?,
        Undo::Start(node) if node.is_running() => {}
        Undo::Start(node) => node.start()?,
        Undo::Fast(node) => node.remove_latency()?,
        Undo::Mend(cut) => stage.cluster.mend(*cut)?,
        Undo::ApiServer => stage.cluster.api_server_start()?,
        Undo::Etcd => stage.cluster.etcd_start()?,
        Undo::Unthrottle(processes, device) => {
            // A group that is gone bounds nobody.
            let _ = processes.throttle_mysqld(device, 0);
        }
        Undo::Resume(name) => set_paused(stage, name, false)?,
        Undo::Unbind(processes) => {
            // As well.
            let _ = processes.bound_memory(None);
        }
        Undo::Uncordon(nodes) => {
            let words = ["uncordon"]
                .into_iter()
                .chain(nodes.iter().map(String::as_str));
            stage.cluster.kubectl(words)?;
        }
        Undo::Controllers => stage.cluster.controllers_thaw()?,
        Undo::Dns => stage.cluster.dns_start()?,
        Undo::Direct(proxy) => {
            // A proxy that is dead keeps nothing back; away from it all the same.
            let released = proxy.release();
            speak_with(stage, None)?;
            released?;
        }
        Undo::Empty(volume) => volume.empty()?,
        Undo::Scale {
            namespace,
            deployment,
            replicas,
        } => {
            stage.cluster.kubectl([
                "--namespace",
                namespace,
                "scale",
                "deployment",
                deployment,
                &format!("--replicas={replicas}"),
            ])?;
        }
    }
    Ok(())
}
