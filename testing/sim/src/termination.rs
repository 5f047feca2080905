//! Models an agent that has received SIGTERM. It allows time for a switchover, then stops mysqld
//! without confirming unacknowledged commits (section 13).

use crate::event::Event;
use crate::mysqld::{AfterFreeze, Mysqld, Process, Server};
use crate::world::Simulation;

/// The last part of the wait for a switchover, in which a lagging target is accepted.
const LAST_CALL_MS: u64 = 10_000;
/// A grace period of this length has room for only the last call and the shutdown.
const SHORT_GRACE_PERIOD_MS: u64 = 60_000;
const OPERATOR_RECONNECT_MS: u64 = 2_000;
/// How long a read-only primary stays up for the replicas that still need it.
const REPLICA_TIMEOUT_MS: u64 = 15_000;

impl Simulation {
    pub(crate) fn advance_termination(&mut self, id: usize, since: u64) {
        let now = self.now;
        let grace_period = self.agents.grace_period_ms;
        let has_time = now - since < grace_period.saturating_sub(SHORT_GRACE_PERIOD_MS) / 2;
        let may_keep_serving = has_time && self.can_expect_switchover(id);
        let is_source = self.data_of(id).is_some_and(|data| data.source.is_none());
        let Some(process) = self.process_mut(id) else {
            return;
        };
        let is_waiting = !process.terminating || now < process.shutdown_at;
        process.keeps_serving = is_waiting && may_keep_serving;
        if !process.terminating || process.keeps_serving {
            process.shutdown_at = now + LAST_CALL_MS;
        }
        let is_news = !std::mem::replace(&mut process.terminating, true);
        if now - since > grace_period || matches!(process.mysqld, Mysqld::Gated) {
            self.exit_container(id);
            return;
        }
        if !is_source || process.server().is_none_or(|server| server.offline) {
            process.shutdown_at = process.shutdown_at.min(now);
        }
        let shutdown_at = process.shutdown_at;
        let is_freezing = process.server().is_some_and(Server::is_freezing);
        if is_news {
            self.publish_state(id);
        }
        if now >= shutdown_at && !is_freezing {
            self.prepare_shutdown(id, now - shutdown_at);
        }
        self.schedule(100, Event::Terminating { process: id, since });
    }

    /// Whether clients gain from a long wait: their writes succeed, and a switchover may follow.
    fn can_expect_switchover(&self, id: usize) -> bool {
        let topology = self
            .volume_of(id)
            .and_then(|it| it.persisted.topology.as_ref());
        let serves =
            |server: &Server| !(server.offline || server.read_only || server.monitor.stalled);
        topology.is_some_and(|it| it.instances > 1 || !it.ackers.is_empty())
            && self.process(id).is_some_and(|process| {
                process.server().is_some_and(serves)
                    && self.now - process.subscribed_at < OPERATOR_RECONNECT_MS
            })
    }

    /// Waits for a start, a rollback and the replicas.
    fn prepare_shutdown(&mut self, id: usize, elapsed: u64) {
        let Some(server) = self.process(id).and_then(Process::server) else {
            return;
        };
        if server.activity.statement.is_some() {
            self.end_long_statement(id);
            return;
        }
        if elapsed < REPLICA_TIMEOUT_MS && !server.monitor.stalled && self.is_needed_as_source(id) {
            if !server.read_only {
                self.begin_freeze(id, AfterFreeze::Nothing, 2_000);
            }
            return;
        }
        self.begin_shutdown(id, None);
    }

    /// Whether a connected member lacks transactions, or is yet to be fenced for a switchover.
    fn is_needed_as_source(&self, id: usize) -> bool {
        let topology = self
            .volume_of(id)
            .and_then(|it| it.persisted.topology.as_ref());
        let (Some(topology), Some(source)) = (topology, self.data_of(id)) else {
            return false;
        };
        let mut members = topology
            .ackers
            .iter()
            .filter_map(|it| self.process_of(it.ordinal));
        members.any(|member| {
            let connection = self
                .process(member)
                .and_then(|it| it.server()?.connection.as_ref());
            let has_all = self
                .data_of(member)
                .is_some_and(|it| it.received().contains(&source.logged));
            connection.is_some_and(|it| it.process == id)
                && (!has_all || topology.transition.is_some())
        })
    }
}
