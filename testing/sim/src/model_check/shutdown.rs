//! Signals, shutdowns and `notStrict` marks in the model checker. Each stage is its own step, so a
//! pass or a kill can come between any two. The rules match `crate::shutdown`.

use katazuke_core::observed::ClientAccess;

use super::state::{ModelState, ServerState, TransactionBits};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum ShutdownStep {
    /// SIGTERM to mysqld, the agent or both. With the guard, these are the same.
    Signal,
    /// SIGTERM to a primary's mysqld under an agent of 0.5.0.
    SignalWithoutGuard,
    /// A replica outside the cluster acknowledges the waiting commits (fact 29).
    ExternalAck,
    /// The agent persists its mark.
    Mark,
    /// A terminating agent begins an orderly stop, or kills mysqld.
    StopMysqld,
    /// mysqld writes the Stop event and exits.
    MysqldExits,
    /// A terminating agent exits, and its container restarts.
    AgentExits,
}

impl ShutdownStep {
    pub(super) const ALL: [Self; 7] = [
        Self::Signal,
        Self::SignalWithoutGuard,
        Self::ExternalAck,
        Self::Mark,
        Self::StopMysqld,
        Self::MysqldExits,
        Self::AgentExits,
    ];
}

impl ModelState {
    /// Returns `None` if the step is not possible now.
    pub(super) fn after_shutdown_step(&self, at: usize, step: ShutdownStep) -> Option<Self> {
        let node = &self.nodes[at];
        let server = self.running_server(at);
        let has_waiters = server.is_some_and(|it| it.waiting != 0);
        let is_possible = match step {
            ShutdownStep::Signal => self.left.signals > 0 && server.is_some() && !node.terminating,
            ShutdownStep::SignalWithoutGuard | ShutdownStep::ExternalAck => {
                self.left.lapses > 0 && has_waiters
            }
            ShutdownStep::Mark => node.owes_mark,
            ShutdownStep::StopMysqld => node.terminating && server.is_some(),
            ShutdownStep::MysqldExits => node.stopping,
            ShutdownStep::AgentExits => node.terminating && server.is_none() && !node.stopping,
        };
        let mut then = is_possible.then(|| self.clone())?;
        match step {
            ShutdownStep::Signal => {
                then.left.signals -= 1;
                then.nodes[at].terminating = true;
            }
            ShutdownStep::SignalWithoutGuard => {
                then.left.lapses -= 1;
                then.report_without_waiters(at);
                then.unprevented |= then.begin_shutdown(at);
            }
            ShutdownStep::ExternalAck => {
                then.left.lapses -= 1;
                then.report_without_waiters(at);
                then.unprevented |= std::mem::take(&mut then.nodes[at].data.as_mut()?.waiting);
                then.nodes[at].owes_mark = true;
            }
            ShutdownStep::Mark => then.mark_not_strict(at),
            ShutdownStep::StopMysqld if has_waiters => then.kill(at),
            ShutdownStep::StopMysqld => then.stop_in_order(at)?,
            ShutdownStep::MysqldExits => {
                then.kill(at);
                then.nodes[at].data.as_mut()?.has_stop_event = true;
            }
            ShutdownStep::AgentExits => then.kill_container(at),
        }
        Some(then)
    }

    /// The worst case: the agent last polled just before the waiting commits were written.
    fn report_without_waiters(&mut self, at: usize) {
        let earlier = self.running_server(at).map(|server| ServerState {
            log: server.executed(),
            waiting: 0,
            ..server.clone()
        });
        self.nodes[at].reported = earlier.map(Box::new);
    }

    fn stop_in_order(&mut self, at: usize) -> Option<()> {
        self.mark_not_strict(at);
        let node = &mut self.nodes[at];
        let server = node.data.as_mut()?;
        server.access = ClientAccess::Closed;
        node.orderly_stop = server.source.is_none().then_some(server.log);
        self.required |= self.begin_shutdown(at);
        Some(())
    }

    /// Returns the commits that the shutdown confirms (fact 5).
    fn begin_shutdown(&mut self, at: usize) -> TransactionBits {
        let Some(server) = self.running_server(at).cloned() else {
            return 0;
        };
        let (waiting, access) = (server.waiting, server.access);
        let report = self.nodes[at].reported.take();
        self.kill(at);
        let node = &mut self.nodes[at];
        node.stopping = true;
        node.owes_mark = access == ClientAccess::Writes;
        node.reported = report.or(Some(Box::new(server)));
        waiting
    }

    pub(super) fn mark_not_strict(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        if std::mem::take(&mut node.owes_mark) {
            node.not_strict |= 1 << node.epoch.0;
        }
    }

    /// Ends the agent and mysqld, and with them a mark that is not persisted yet.
    pub(super) fn kill_container(&mut self, at: usize) {
        self.nodes[at].owes_mark = false;
        self.nodes[at].terminating = false;
        self.kill(at);
    }
}
