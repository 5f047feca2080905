//! Models nodes and a mysqld crash loop, during which the agent stays reachable and counts the
//! failed starts.

use katazuke_core::observed::Mysqld as ObservedMysqld;
use katazuke_core::record::Ordinal;

use crate::world::Simulation;

/// A Kubernetes node. Each instance has its own.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Node {
    pub(crate) up: bool,
    /// Its processes have received SIGTERM, and its kubelet has stopped.
    pub(crate) is_shutting_down: bool,
    pub(crate) boots: u64,
    /// mysqld fails to start on this node before this time.
    pub(crate) starts_from: u64,
    /// No Pod is scheduled here before this time.
    pub(crate) cordoned_until: u64,
}

impl Node {
    pub(crate) const UP: Self = Self {
        up: true,
        is_shutting_down: false,
        boots: 1,
        starts_from: 0,
        cordoned_until: 0,
    };
}

impl Simulation {
    /// Kills mysqld and makes its starts fail for `time` ms.
    pub(crate) fn inject_startup_failure(&mut self, victim: Ordinal, time: u64) {
        let until = (self.now + time).min(self.faults_until);
        self.nodes[victim.0 as usize].starts_from = until;
        if let Some(id) = self.process_of(victim) {
            self.kill_mysqld(id);
        }
    }

    /// Kills a starting mysqld if the fault is active. Returns whether it did.
    pub(crate) fn apply_startup_failure(&mut self, id: usize) -> bool {
        let ordinal = self.process(id).map(|process| process.ordinal);
        let starts_from = ordinal.map_or(0, |one| self.nodes[one.0 as usize].starts_from);
        let ends = starts_from > self.now;
        if ends {
            self.kill_mysqld(id);
            self.counters.increment("failed mysqld starts");
        }
        let Some(process) = self.process_mut(id) else {
            return ends;
        };
        if !ends {
            process.failed_starts = 0;
            return false;
        }
        process.failed_starts += 1;
        process.reported = ObservedMysqld::Stopped {
            failed_starts: process.failed_starts,
            message: Some("MY-012592 damaged".to_owned()),
        };
        true
    }
}
