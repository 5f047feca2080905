//! Models stop signals that the agent did not send, and the shutdown of a node.

use katazuke_core::record::Ordinal;

use crate::event::Event;
use crate::faults::Fault;
use crate::mysqld::Mysqld;
use crate::world::Simulation;

/// The processes of a container that receive SIGTERM. For mysqld, `SHUTDOWN` is the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Recipient {
    Mysqld,
    Agent,
    Both,
}

impl Simulation {
    pub(crate) fn signal(&mut self, victim: Ordinal, recipient: Recipient) {
        let Some(id) = self.process_of(victim) else {
            return;
        };
        if recipient != Recipient::Agent {
            self.signal_mysqld(id);
        }
        if recipient != Recipient::Mysqld {
            self.signal_agent(id);
        }
    }

    fn signal_mysqld(&mut self, id: usize) {
        let process = &self.processes[id];
        if matches!(process.mysqld, Mysqld::Gated) {
            return;
        }
        // The signal stays pending while mysqld is suspended.
        if let Some(server) = process.server().filter(|_| self.is_suspended(id)) {
            let pending = Fault::Signal(Some(process.ordinal), Recipient::Mysqld);
            self.schedule(server.frozen_until - self.now, Event::Fault(pending));
            return;
        }
        let has_guard = !self.is_old_agent(id);
        if has_guard {
            self.counters.increment("signals passed to the agent");
            self.signal_agent(id);
        } else {
            self.counters.increment("shutdowns without a guard");
            self.shut_down(id);
        }
    }

    fn signal_agent(&mut self, process: usize) {
        let since = self.now;
        self.schedule(1, Event::Terminating { process, since });
    }

    /// Signals every process, and cuts the power after `grace_ms`. No container starts in between.
    pub(crate) fn shut_down_node(&mut self, victim: Ordinal, grace_ms: u64, away_ms: u64) {
        if !self.runs_containers(victim) {
            return;
        }
        self.counters.increment("nodes shut down");
        self.nodes[victim.0 as usize].is_shutting_down = true;
        self.signal(victim, Recipient::Both);
        let power_off = Fault::NodeDies(Some(victim), away_ms);
        self.schedule(grace_ms, Event::Fault(power_off));
    }
}
