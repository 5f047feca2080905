//! Models a database in use, on which statements, replication, starts and shutdowns take time.

mod availability;
mod disruption;
mod replication;
mod schedule;
mod statements;

use std::collections::BTreeMap;

use katazuke_core::observed::Warmup;
use katazuke_core::record::Ordinal;

pub(crate) use availability::Availability;
pub(crate) use disruption::DisruptionBudget;
pub(crate) use replication::ClientLock;
pub(crate) use schedule::Profile;

use crate::disk::TransactionId;
use crate::world::Simulation;

/// An action of a client or the platform. Durations are in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Work {
    /// A statement that takes this long on the primary, and again on each applier.
    LongStatement(u64),
    /// A client of a replica holds a metadata lock that the applier needs.
    ClientLock(Ordinal, u64),
    /// A backup clones the instance.
    Backup(Ordinal, u64),
    /// No new Pod starts on the instance's node.
    Cordon(Ordinal, u64),
    /// Evicts `count` instances in turn, each as soon as the budget allows, and cordons their nodes.
    Drain {
        next: Ordinal,
        count: u32,
        away: u64,
    },
    /// The user changes the Pod template.
    Rollout,
}

/// The timing of a database in use.
#[derive(Debug, Clone)]
pub(crate) struct Workload {
    start_ms: u64,
    crash_recovery_ms: u64,
    shutdown_ms: u64,
    /// When each client transaction reached the primary's binlog.
    pub(crate) written_at: BTreeMap<TransactionId, u64>,
    /// How long each long statement occupies an applier.
    apply_ms: BTreeMap<TransactionId, u64>,
}

/// The long-running work of one mysqld, which ends with the process.
#[derive(Debug, Clone, Default)]
pub(crate) struct Activity {
    pub(crate) statement: Option<statements::LongStatement>,
    pub(crate) client_lock: Option<ClientLock>,
    /// The long statement that the applier is executing, and when it ends.
    applying: Option<(TransactionId, u64)>,
    pub(crate) donating_until: Option<u64>,
    pub(crate) warmup: Option<Warmup>,
    warm_at: u64,
}

impl Simulation {
    pub(crate) fn start_work(&mut self, work: Work) {
        match work {
            Work::LongStatement(time) => self.begin_long_statement(time),
            Work::ClientLock(ordinal, time) => self.take_client_lock(ordinal, time),
            Work::Backup(ordinal, time) => {
                if let Some(id) = self.process_of(ordinal) {
                    self.donate(id, time);
                }
            }
            Work::Cordon(ordinal, time) => self.cordon(ordinal, time),
            Work::Drain { next, count, away } => self.drain(next, count, away),
            Work::Rollout => {
                self.counters.increment("rollouts");
                self.api.revision += 1;
            }
        }
    }

    /// Completes the work whose time has passed.
    pub(crate) fn advance_activity(&mut self, id: usize) {
        self.finish_long_statement(id);
        self.advance_client_lock(id);
        let now = self.now;
        if let Some(activity) = self.activity(id) {
            activity.donating_until.take_if(|until| *until < now);
            if activity.warmup == Some(Warmup::Running) && activity.warm_at <= now {
                activity.warmup = Some(Warmup::Done);
            }
        }
    }

    fn activity(&mut self, id: usize) -> Option<&mut Activity> {
        Some(&mut self.process_mut(id)?.server_mut()?.activity)
    }

    /// Reports the server as a clone donor for at least `time` ms.
    pub(crate) fn donate(&mut self, id: usize, time: u64) {
        let until = Some(self.now + time);
        if let Some(activity) = self.activity(id) {
            activity.donating_until = activity.donating_until.max(until);
        }
    }

    pub(crate) fn warm(&mut self, id: usize) {
        let warm_at = self.now + self.workload.as_ref().map_or(200, |it| it.start_ms);
        if let Some(activity) = self.activity(id)
            && activity.warmup == Some(Warmup::Pending)
        {
            activity.warmup = Some(Warmup::Running);
            activity.warm_at = warm_at;
            self.counters.increment("buffer pools warmed");
        }
    }

    /// How much longer this start takes than on an empty database.
    pub(crate) fn extra_start_time(&mut self, id: usize) -> u64 {
        let Some(workload) = &self.workload else {
            return 0;
        };
        let last_binlog = self.data_of(id).and_then(|data| data.files.last());
        if last_binlog.is_some_and(|file| file.in_use) {
            self.counters.increment("slow crash recoveries");
            workload.crash_recovery_ms
        } else {
            workload.start_ms
        }
    }

    /// How long InnoDB flushes after the binlog is closed.
    pub(crate) fn shutdown_time(&self) -> Option<u64> {
        self.workload.as_ref().map(|workload| workload.shutdown_ms)
    }
}
