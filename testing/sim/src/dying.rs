//! Models the evidence on which a failover begins early: a killed primary whose memory the kernel
//! is still freeing, and an agent that closes its stream by exiting.

use katazuke_core::observed::Mysqld as ObservedMysqld;
use katazuke_core::record::{Ordinal, TransitionPhase};
use katazuke_core::replication::primary_health::ended_without_shutdown;
use katazuke_core::{Action, Observed, Plan};

use crate::event::{DeferredStep, Event};
use crate::mysqld::Mysqld;
use crate::world::{NetworkEndpoint, Simulation};

impl Simulation {
    pub(crate) fn is_dying(&self, id: usize) -> bool {
        self.process(id)
            .is_some_and(|it| matches!(it.reported, ObservedMysqld::Dying(_)))
    }

    /// Sends SIGKILL to mysqld. Only a primary's agent reports it before the process is reaped.
    pub(crate) fn signal_kill(&mut self, id: usize) {
        if !self.is_dying(id) && !self.begin_dying(id) {
            self.kill_mysqld(id);
        }
    }

    pub(crate) fn begin_dying(&mut self, id: usize) -> bool {
        let time = self.agents.exit_ms;
        if time == 0 {
            return false;
        }
        let Some((server, data)) = self
            .server_and_data(id)
            .filter(|(server, _)| server.serving.is_some())
        else {
            return false;
        };
        let (run, uuid) = (server.run, data.uuid);
        self.record_prepared_transactions(id);
        self.processes[id].mysqld = Mysqld::Stopping { run };
        self.processes[id].reported = ObservedMysqld::Dying(uuid);
        self.schedule(time, Event::DeferredStep(id, DeferredStep::Exited { run }));
        self.publish_state(id);
        true
    }

    /// The end of a stream arrives after all of its frames, or not at all.
    pub(crate) fn close_streams(&mut self, id: usize) {
        let process = self.processes[id].clone();
        let instance = NetworkEndpoint::Instance(process.ordinal);
        for operator in 0..2 {
            let peer = NetworkEndpoint::Operator(operator);
            let is_connected =
                self.is_reachable(instance, peer) && self.is_reachable(peer, instance);
            if is_connected && !process.has_lost_frame[operator] {
                let delay = process.arrives[operator].saturating_sub(self.now) + 1;
                self.schedule(
                    delay,
                    Event::StreamClosed {
                        operator,
                        process: id,
                    },
                );
            }
        }
    }

    pub(crate) fn receive_stream_end(&mut self, operator: usize, id: usize) {
        let is_running = self.is_operator_running(operator);
        let process = &self.processes[id];
        let cached = self.operators[operator]
            .agent_states
            .get_mut(&process.ordinal);
        if let Some(cached) = cached.filter(|it| is_running && it.pod == process.pod) {
            cached.exited = Some(id);
        }
    }

    /// The process that the operator takes for killed without the kubelet's report.
    pub(crate) fn vanished_agent(&self, operator: usize, ordinal: Ordinal) -> Option<usize> {
        let observer = &self.operators[operator];
        let cached = observer.agent_states.get(&ordinal)?;
        cached
            .exited
            .filter(|_| ended_without_shutdown(&cached.agent, observer.record.epoch))
    }

    /// A failover that waits can still learn of a shutdown from the agent. One that begins early
    /// forgoes that, so I1 must cover what a shutdown that the agent knew of has confirmed.
    pub(crate) fn check_early_failover(
        &mut self,
        operator: usize,
        observed: &Observed,
        plan: &Plan,
    ) {
        let fences = |action: &Action| {
            matches!(action, Action::WriteRecord(record)
                if record.transition.as_ref().is_some_and(|it| it.step == TransitionPhase::Fencing))
        };
        let begins = matches!(plan, Plan::Do(actions) if actions.iter().any(fences));
        let Some(primary) = observed.record.primary_ordinal().filter(|_| begins) else {
            return;
        };
        let is_dying = observed
            .agent(primary)
            .is_some_and(|it| matches!(it.mysqld, ObservedMysqld::Dying(_)));
        let (id, counter) = match self.vanished_agent(operator, primary) {
            Some(id) => (Some(id), "failovers before the kubelet's report"),
            None => (
                self.process_of(primary).filter(|_| is_dying),
                "failovers from a dying primary",
            ),
        };
        let Some(process) = id.map(|id| &self.processes[id]) else {
            return;
        };
        if process.knows_of_shutdown {
            self.acknowledged = self.acknowledged.union(&process.confirmed_at_shutdown);
        }
        self.counters.increment(counter);
    }
}
