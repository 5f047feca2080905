//! Machines, and a mysqld that ends before it answers, again and again: damaged files, too
//! little memory, a setting. Its agent counts, and answers all the while.

use katazuke_core::observed::Mysqld as Said;
use katazuke_core::record::Ordinal;

use crate::world::World;

/// A machine; each instance has its own.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Node {
    pub(crate) up: bool,
    pub(crate) boots: u64,
    /// No mysqld starts on it before.
    pub(crate) starts_from: u64,
}

impl Node {
    pub(crate) const UP: Self = Self {
        up: true,
        boots: 1,
        starts_from: 0,
    };
}

impl World {
    /// From now on, and for so long.
    pub(crate) fn keep_from_starting(&mut self, victim: Ordinal, time: u64) {
        let until = (self.now + time).min(self.faults_until);
        self.nodes[victim.0 as usize].starts_from = until;
        if let Some(id) = self.named(victim) {
            self.end_mysqld(id);
        }
    }

    /// Ends one that was just started, if it is to.
    pub(crate) fn ends_at_start(&mut self, id: usize) -> bool {
        let ordinal = self.process(id).map(|process| process.ordinal);
        let starts_from = ordinal.map_or(0, |one| self.nodes[one.0 as usize].starts_from);
        let ends = starts_from > self.now;
        if ends {
            self.end_mysqld(id);
            self.tally.count("starts in vain");
        }
        let Some(process) = self.process_mut(id) else {
            return ends;
        };
        if !ends {
            process.failed_starts = 0;
            return false;
        }
        process.failed_starts += 1;
        process.said = Said::Gated {
            failed_starts: process.failed_starts,
            message: Some("MY-012592 damaged".to_owned()),
        };
        true
    }
}
