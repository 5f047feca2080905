//! Models making a server read-only and shutting it down cleanly.

use katazuke_core::observed::SourceState;

use crate::agent::{Outcome, ReplyTarget};
use crate::disk::gtid_set;
use crate::event::{DeferredStep, Event};
use crate::mysqld::{AfterFreeze, CommitOrigin, Mysqld, PendingFreeze};
use crate::standby;
use crate::world::Simulation;

const READ_ONLY_TIMEOUT_MS: u64 = 5_000;

impl Simulation {
    /// Shuts mysqld down cleanly once it is read-only, or kills it after a timeout.
    pub(crate) fn begin_shutdown(&mut self, id: usize, reply_to: Option<ReplyTarget>) -> Outcome {
        if self.is_stopping(id) {
            return Outcome::Done;
        }
        self.end_long_statement(id);
        self.begin_freeze(id, AfterFreeze::Shutdown(reply_to), READ_ONLY_TIMEOUT_MS)
    }

    pub(crate) fn is_stopping(&self, id: usize) -> bool {
        self.process(id)
            .is_some_and(|it| matches!(it.mysqld, Mysqld::Stopping { .. }))
    }

    /// Setting super_read_only waits for earlier commits until its timeout (fact 23).
    pub(crate) fn advance_freeze(&mut self, id: usize, run: u64) {
        let held = self.is_suspended(id) || self.commits_wait_for_space(id);
        let now = self.now;
        if self.running_server(id, run).is_none() {
            return;
        }
        let Some((server, _)) = self.server_and_data(id) else {
            return;
        };
        let Some(PendingFreeze { until, then }) = server.freezing.clone() else {
            return;
        };
        let may = !held && server.waiting.is_empty() && server.activity.statement.is_none();
        if !may && now < until {
            self.schedule(20, Event::Freezing { process: id, run });
            return;
        }
        server.freezing = None;
        if may {
            server.read_only = true;
            server.source = None;
        }
        match then {
            AfterFreeze::Nothing => {}
            AfterFreeze::Standby(reply_to) if may => {
                // In the model, a standby primary is open, and its source excludes clients.
                server.read_only = false;
                server.offline = false;
                server.source = Some(standby::link(SourceState::Connecting));
                self.trace(|| format!("shop-{} is demoted", reply_to.ordinal));
                self.mark_applied(id, reply_to.version);
                self.send_reply(&reply_to, id);
            }
            AfterFreeze::Answer(reply_to) | AfterFreeze::Standby(reply_to) => {
                self.reply_to_freeze(id, &reply_to, may);
            }
            AfterFreeze::Shutdown(reply_to) => {
                if may {
                    self.record_orderly_stop(id);
                    self.shut_down(id);
                } else {
                    self.kill_mysqld(id);
                }
                if let Some(reply_to) = reply_to {
                    self.mark_applied(id, reply_to.version);
                    self.send_reply(&reply_to, id);
                }
            }
        }
    }

    fn reply_to_freeze(&mut self, id: usize, reply_to: &ReplyTarget, may: bool) {
        if !may {
            self.counters.increment("commands rejected");
            self.trace(|| {
                format!(
                    "shop-{} cannot become read-only: commits are waiting",
                    reply_to.ordinal
                )
            });
            self.send_rejection(reply_to, "commits are waiting".to_owned());
            return;
        }
        // `Freeze` also ends client access. That matters for timing: a terminating agent stops waiting.
        let is_timed = self.workload.is_some();
        if let Some((server, _)) = self.server_and_data(id) {
            server.serving = None;
            server.offline |= is_timed;
        }
        self.trace(|| format!("shop-{} is read-only", reply_to.ordinal));
        self.mark_applied(id, reply_to.version);
        self.send_reply(reply_to, id);
    }

    /// Persists the proof that a primary stops with no commit waiting, in place of a `notStrict` mark.
    fn record_orderly_stop(&mut self, id: usize) {
        let Some((server, data)) = self
            .server_and_data(id)
            .filter(|(_, data)| data.source.is_none())
        else {
            return;
        };
        server.offline = true;
        server.serving = None;
        let executed = server.executed(data);
        // The proof permits a failover, so I1 must cover any commit that this shutdown confirms.
        let confirmed = gtid_set(server.waiting.iter().map(|waiting| waiting.tx));
        self.acknowledged = self.acknowledged.union(&confirmed);
        if let Some(volume) = self.volume_of_mut(id) {
            volume.persisted.orderly_stop = Some(executed);
        }
        self.counters.increment("orderly stops");
        self.refresh_state(id);
    }

    pub(crate) fn finish_shutdown(&mut self, id: usize, run: u64) {
        let mysqld = self.process(id).map(|process| &process.mysqld);
        if matches!(mysqld, Some(Mysqld::Stopping { run: other }) if *other == run) {
            if !self.is_dying(id) {
                self.counters.increment("slow shutdowns");
            }
            self.kill_mysqld(id);
            self.publish_state(id);
        }
    }

    /// Models SIGTERM: waiting commits return success (fact 5) and a Stop event is written.
    pub(crate) fn shut_down(&mut self, id: usize) {
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let uuid = data.uuid;
        let serving = server.serving;
        let run = server.run;
        let waiting: Vec<_> = server.waiting.drain(..).collect();
        if let Some(file) = data.files.last_mut() {
            file.stopped = true;
            file.in_use = false;
        }
        self.processes[id].confirmed_at_shutdown = gtid_set(waiting.iter().map(|it| it.tx));
        for waiting in waiting {
            match waiting.writer {
                CommitOrigin::Client | CommitOrigin::Account | CommitOrigin::Nudge => {
                    self.check_commit(id, uuid, waiting.tx, false);
                }
                CommitOrigin::Applier | CommitOrigin::Empty => {}
            }
        }
        // The process takes as long to free as a killed one, but is not reported as dying.
        let exit_time = Some(self.agents.exit_ms).filter(|it| *it > 0 && serving.is_some());
        let time = self.shutdown_time().or(exit_time);
        if let (Some(time), Some(process)) = (time, self.process_mut(id)) {
            process.mysqld = Mysqld::Stopping { run };
            self.schedule(time, Event::DeferredStep(id, DeferredStep::Exited { run }));
        } else {
            self.kill_mysqld(id);
        }
        if let Some(epoch) = serving {
            let time = self.random_between(0, 4);
            self.schedule(
                time,
                Event::DeferredStep(id, DeferredStep::RecordExit { epoch }),
            );
        }
    }
}
