//! Models the checks with which an agent refuses a `Freeze` before it blocks any client.

use gtid::GtidSet;
use katazuke_core::record::Ordinal;

use crate::agent::{Outcome, ReplyTarget};
use crate::event::{DeferredStep, Event};
use crate::mysqld::AfterFreeze;
use crate::world::{NetworkEndpoint, Simulation};

const TIMEOUT_MS: u64 = 1_500;

/// A `Freeze` that waits for long statements to end and for its target to apply `gtids`.
#[derive(Debug, Clone)]
pub(crate) struct LookAhead {
    reply_to: ReplyTarget,
    target: Option<Ordinal>,
    gtids: GtidSet,
    had_blocker: bool,
    until: u64,
    freeze_ms: u64,
}

impl Simulation {
    pub(crate) fn freeze(
        &mut self,
        id: usize,
        reply_to: ReplyTarget,
        target: Option<Ordinal>,
        freeze_ms: u64,
    ) -> Outcome {
        let until = self.now + TIMEOUT_MS;
        let is_last_call = self
            .process(id)
            .is_some_and(|it| it.terminating && !it.keeps_serving);
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if server.read_only {
            return self.begin_freeze(id, AfterFreeze::Answer(reply_to), freeze_ms);
        }
        server.look_ahead = Some(LookAhead {
            reply_to,
            target: target.filter(|_| !is_last_call),
            gtids: server.executed(data),
            had_blocker: false,
            until,
            freeze_ms,
        });
        self.advance_look_ahead(id);
        Outcome::Later
    }

    pub(crate) fn advance_look_ahead(&mut self, id: usize) {
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let Some(mut check) = server.look_ahead.take() else {
            return;
        };
        let has_blocker = server.activity.statement.is_some();
        if check.had_blocker && !has_blocker {
            // The target must also apply a long statement that has just committed.
            check.gtids = data.logged.clone();
        }
        check.had_blocker = has_blocker;
        let obstacle = if self.is_target_behind(&check) {
            "the target is behind"
        } else if has_blocker {
            if self.process(id).is_some_and(|process| process.terminating) {
                self.end_long_statement(id);
            }
            "a long statement is running"
        } else {
            self.begin_freeze(id, AfterFreeze::Answer(check.reply_to), check.freeze_ms);
            return;
        };
        if self.now >= check.until {
            self.refuse_freeze(&check, obstacle);
        } else if let Some((server, _)) = self.server_and_data(id) {
            server.look_ahead = Some(check);
            self.schedule(20, Event::DeferredStep(id, DeferredStep::LookAhead));
        }
    }

    /// A target that does not answer is left to the operator's checks.
    fn is_target_behind(&mut self, check: &LookAhead) -> bool {
        let here = NetworkEndpoint::Instance(check.reply_to.ordinal);
        check
            .target
            .filter(|_| self.agents.answers_look_ahead)
            .filter(|target| self.is_reachable(here, NetworkEndpoint::Instance(*target)))
            .and_then(|target| self.process_of(target))
            .and_then(|id| self.server_and_data(id))
            .is_some_and(|(server, data)| !server.executed(data).contains(&check.gtids))
    }

    fn refuse_freeze(&mut self, check: &LookAhead, why: &str) {
        self.counters.increment("freezes refused in advance");
        self.trace(|| format!("shop-{} rejected Freeze: {why}", check.reply_to.ordinal));
        self.send_rejection(&check.reply_to, why.to_owned());
    }
}
