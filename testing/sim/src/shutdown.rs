//! Models making a server read-only and shutting it down cleanly.

use crate::agent::ReplyTarget;
use crate::event::{DeferredStep, Event};
use crate::mysqld::{AfterFreeze, CommitOrigin, PendingFreeze};
use crate::world::Simulation;

impl Simulation {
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
        let may = !held && server.waiting.is_empty();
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
            AfterFreeze::Answer(reply_to) => self.reply_to_freeze(id, &reply_to, may),
            AfterFreeze::Shutdown(reply_to) => {
                if may {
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
        if let Some((server, _)) = self.server_and_data(id) {
            server.serving = None;
        }
        self.trace(|| format!("shop-{} is read-only", reply_to.ordinal));
        self.mark_applied(id, reply_to.version);
        self.send_reply(reply_to, id);
    }

    /// Models SIGTERM: waiting commits return success (fact 5) and a Stop event is written.
    pub(crate) fn shut_down(&mut self, id: usize) {
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let uuid = data.uuid;
        let serving = server.serving;
        let waiting: Vec<_> = server.waiting.drain(..).collect();
        if let Some(file) = data.files.last_mut() {
            file.stopped = true;
            file.in_use = false;
        }
        for waiting in waiting {
            match waiting.writer {
                CommitOrigin::Client | CommitOrigin::Account | CommitOrigin::Nudge => {
                    self.check_commit(id, uuid, waiting.tx, false);
                }
                CommitOrigin::Applier | CommitOrigin::Empty => {}
            }
        }
        self.kill_mysqld(id);
        if let Some(epoch) = serving {
            let time = self.random_between(0, 4);
            self.schedule(
                time,
                Event::DeferredStep(id, DeferredStep::RecordExit { epoch }),
            );
        }
    }
}
