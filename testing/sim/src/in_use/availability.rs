//! Availability invariants for three or more instances. Their premises are read from the model, not
//! from core, so that a wrong decision cannot excuse an outage.
//!
//! - L2: Planned work causes no failover, and stops writes only for a switchover. This holds
//!   without faults, until an eviction outlasts the limit of the budget's hold.
//! - L3: Writes resume within a bound once a provably complete replica can serve. This is checked
//!   in the runs in which at most the primary fails.
//!
//! The bounds allow for the simulated network, which can delay each message by 1.5 s.

use gtid::GtidSet;
use katazuke_core::record::{Member, Record, TransitionPhase, TransitionType};

use crate::disk::DataDir;
use crate::mysqld::{Mysqld, Server};
use crate::world::Simulation;

/// A longer time without a commit is an outage.
const PAUSE_MS_MAX: u64 = 3_000;
const SWITCHOVER_MS_MAX: u64 = 10_000;
/// Covers failure detection, a lock wait and the promotion.
const TAKEOVER_MS_MAX: u64 = 20_000;
/// A member that lacks more transactions needs several seconds before it can acknowledge.
const RECEIVE_BACKLOG_MAX: u128 = 100;

/// The premises of the invariants, and the current gap between client commits.
#[derive(Debug, Clone, Default)]
pub(crate) struct Availability {
    pub(crate) only_planned_work: bool,
    pub(super) only_primary_fails: bool,
    last_commit_at: u64,
    last_switchover_at: u64,
    can_take_over_since: Option<u64>,
}

impl Simulation {
    pub(crate) fn end_write_gap(&mut self) {
        self.availability.last_commit_at = self.now;
        if self.availability.can_take_over_since.take().is_some() {
            self.counters.increment("outages ended within the bound");
        }
    }

    pub(crate) fn is_in_write_gap(&self) -> bool {
        self.now - self.availability.last_commit_at > PAUSE_MS_MAX
    }

    /// Counts the failovers on which L3 depends.
    pub(crate) fn count_failover_start(&mut self, next: &Record) {
        let transition = next
            .transition
            .as_ref()
            .filter(|it| it.step == TransitionPhase::Fencing && it.since == next.version);
        let Some(from) = transition.and_then(|it| it.from) else {
            return;
        };
        let process = self.process_of(from).and_then(|id| self.process(id));
        if process.is_some_and(|it| matches!(it.mysqld, Mysqld::Starting { .. })) {
            self.counters.increment("failovers from a starting primary");
        }
        let volume = self.volumes.get(&(from, next.generation(from)));
        if volume.is_some_and(|it| it.persisted.orderly_stop.is_some()) {
            self.counters.increment("failovers after an orderly stop");
        }
    }

    pub(crate) fn check_availability(&mut self) {
        let gap = self.now - self.availability.last_commit_at;
        if self.writing && self.availability.only_planned_work {
            self.check_planned_work(gap);
        }
        if self.writing && self.availability.only_primary_fails && gap > PAUSE_MS_MAX {
            self.check_takeover();
        }
    }

    fn check_planned_work(&mut self, gap: u64) {
        let kind = self.api.record.transition.as_ref().map(|it| it.kind);
        let state = &mut self.availability;
        if kind == Some(TransitionType::Switchover) {
            state.last_switchover_at = self.now;
        }
        let why = if kind == Some(TransitionType::Failover) {
            "planned work caused a failover".to_owned()
        } else if gap > PAUSE_MS_MAX && state.last_switchover_at < state.last_commit_at {
            format!("writes stopped for over {PAUSE_MS_MAX} ms without a switchover")
        } else if gap > SWITCHOVER_MS_MAX {
            format!("a switchover stopped writes for over {SWITCHOVER_MS_MAX} ms")
        } else {
            return;
        };
        self.report_violation("L2 PlannedWorkKeepsWrites", why);
    }

    fn check_takeover(&mut self) {
        if !self.can_replica_take_over() {
            self.availability.can_take_over_since = None;
            return;
        }
        let since = *self
            .availability
            .can_take_over_since
            .get_or_insert(self.now);
        if self.now - since > TAKEOVER_MS_MAX {
            let why = format!("a complete replica could have served for {TAKEOVER_MS_MAX} ms");
            self.report_violation("L3 CompleteReplicaServes", why);
        }
    }

    /// Whether the running members prove that one of them has every confirmed commit, k others can
    /// acknowledge, and at most a client's lock keeps it from serving.
    fn can_replica_take_over(&self) -> bool {
        let record = &self.api.record;
        let k = record.k as usize;
        // An elected replica still counts, so that the bound includes its promotion.
        let members = record.primary.iter().chain(&record.ackers);
        let running: Vec<_> = members.filter_map(|it| self.intact_member(it)).collect();
        let all = running
            .iter()
            .fold(GtidSet::new(), |all, (_, data)| all.union(&data.received()));
        let is_prompt =
            |data: &DataDir| all.subtract(&data.received()).count() <= RECEIVE_BACKLOG_MAX;
        let prompt = running.iter().filter(|(_, data)| is_prompt(data)).count();
        if k == 0 || prompt <= k || running.len() + k <= record.ackers.len() {
            return false;
        }
        let complete = || running.iter().filter(|(_, data)| data.received() == all);
        all.contains(&self.unacknowledged_commits.union(&record.watermark))
            && (complete().any(|(_, data)| data.relay.is_empty())
                || complete().all(|(server, _)| server.activity.client_lock.is_some()))
    }

    fn intact_member(&self, member: &Member) -> Option<(&Server, &DataDir)> {
        let id = self.process_of(member.ordinal)?;
        let process = self.process(id).filter(|process| !process.terminating)?;
        let data = self.data_of(id).filter(|data| data.uuid == member.uuid)?;
        let is_intact =
            member.retains_acked_data(&self.incarnation(id), self.api.record.acknowledge);
        is_intact.then_some((process.server()?, data))
    }
}
