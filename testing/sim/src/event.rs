//! Simulation events and their dispatch.

use gtid::GtidSet;
use katazuke_core::Action;
use katazuke_core::observed::{Agent, RollbackMarker};
use katazuke_core::record::{Ordinal, Version};

use crate::agent::PendingCommand;
use crate::autonomous::PeerEvent;
use crate::binlog_truncation::TruncationStep;
use crate::faults::Fault;
use crate::in_use::Work;
use crate::operator::ActionContext;
use crate::world::Simulation;

/// An entry in the event queue.
#[derive(Debug, Clone)]
pub(crate) enum Event {
    Pass(usize),
    /// A pass immediately after an HA record update.
    PassAtOnce(usize),
    Cache(usize),
    Send {
        operator: usize,
        run_id: u64,
        action: Action,
        basis: ActionContext,
    },
    Act {
        operator: usize,
        action: Action,
        basis: ActionContext,
    },
    Command(PendingCommand),
    Reply {
        operator: usize,
        run_id: u64,
        pod: String,
        ordinal: Ordinal,
        agent: Box<Agent>,
    },
    Refused {
        operator: usize,
        run_id: u64,
        ordinal: Ordinal,
        command_name: &'static str,
        version: Version,
        why: String,
    },
    StateReport(usize),
    /// An operator reads the end of an exited agent's stream, and is refused a new connection.
    StreamClosed {
        operator: usize,
        process: usize,
    },
    Poll {
        process: usize,
        run: u64,
        stage: u8,
    },
    Replicate {
        process: usize,
        run: u64,
    },
    Ack {
        process: usize,
        run: u64,
        from: Ordinal,
        upto: usize,
    },
    Booted {
        process: usize,
        run: u64,
    },
    Freezing {
        process: usize,
        run: u64,
    },
    /// A command arrives at an agent.
    DeferredStep(usize, DeferredStep),
    Job {
        process: usize,
        number: u64,
        work: JobState,
    },
    Terminating {
        process: usize,
        since: u64,
    },
    PodStarts {
        ordinal: Ordinal,
        uid: String,
    },
    ContainerStarts {
        ordinal: Ordinal,
        uid: String,
    },
    Write(usize),
    Read,
    /// The external source of a standby commits, and its transactions are applied.
    Source,
    /// The peer of a demotion replicates or commits.
    PeerCluster,
    /// The primary's agent compares the instances.
    Compare,
    /// A restore or an adoption makes progress.
    Start,
    Fault(Fault),
    /// Another attempt at work that had to wait.
    Retry(Work),
    NodeReturns(Ordinal),
    KillProcess(usize),
    /// A step of the autonomous resume protocol.
    Peer(PeerEvent),
}

/// An agent step that completes after a short delay.
#[derive(Debug, Clone, Copy)]
pub(crate) enum DeferredStep {
    /// The receiver of this mysqld has stopped.
    Fenced { run: u64 },
    /// An agent without a guard finds the start of a shutdown in the error log.
    NoticeShutdown,
    /// This mysqld has ended its sessions, and writes the Stop event.
    BinlogClosed { run: u64 },
    /// This mysqld completes its shutdown, or is reaped.
    Exited { run: u64 },
    /// The agent checks the target of a `Freeze` again.
    LookAhead,
}

/// The state of a long-running agent job.
#[derive(Debug, Clone)]
pub(crate) enum JobState {
    Initialize,
    /// A clone from this process's mysqld.
    Clone {
        donor: usize,
        run: u64,
        base: Option<GtidSet>,
        steps: u8,
    },
    /// A rollback, whose steps are each persisted before the next.
    Trim {
        step: TruncationStep,
        rollback: RollbackMarker,
        version: Version,
    },
}

impl Simulation {
    pub(crate) fn dispatch(&mut self, event: Event) {
        match event {
            Event::Pass(operator) => self.reconcile_and_requeue(operator),
            Event::PassAtOnce(operator) => self.reconcile(operator),
            Event::Cache(operator) => self.refresh_cache(operator),
            Event::Send {
                operator,
                run_id,
                action,
                basis,
            } => {
                self.send_action(operator, run_id, action, basis);
            }
            Event::Act {
                operator,
                action,
                basis,
            } => self.apply_action(operator, action, basis),
            Event::Command(pending) => self.handle_command(pending),
            Event::Reply {
                operator,
                run_id,
                pod,
                ordinal,
                agent,
            } => {
                self.receive_agent_state(operator, run_id, &pod, ordinal, *agent);
            }
            Event::Refused {
                operator,
                run_id,
                ordinal,
                command_name,
                version,
                why,
            } => {
                self.receive_rejection(operator, run_id, ordinal, command_name, version, &why);
            }
            Event::StateReport(process) => self.tick_state_stream(process),
            Event::StreamClosed { operator, process } => self.receive_stream_end(operator, process),
            Event::Poll {
                process,
                run,
                stage,
            } => self.poll(process, run, stage),
            Event::Replicate { process, run } => self.replicate(process, run),
            Event::Ack {
                process,
                run,
                from,
                upto,
            } => self.receive_ack(process, run, from, upto),
            Event::Booted { process, run } => self.finish_startup(process, run),
            Event::Freezing { process, run } => self.advance_freeze(process, run),
            Event::DeferredStep(process, step) => self.run_deferred_step(process, step),
            Event::Job {
                process,
                number,
                work,
            } => self.advance_job(process, number, work),
            Event::Terminating { process, since } => self.advance_termination(process, since),
            Event::PodStarts { ordinal, uid } => self.start_container(ordinal, &uid, true),
            Event::ContainerStarts { ordinal, uid } => self.start_container(ordinal, &uid, false),
            Event::Write(client) => self.run_client_write(client),
            Event::Read => self.run_client_read(),
            Event::Compare => _ = self.compare_instances(),
            Event::Start => self.advance_start(),
            Event::Source => self.run_source(),
            Event::PeerCluster => self.run_peer_cluster(),
            Event::Fault(fault) => self.inject_fault(fault),
            Event::Retry(work) => self.start_work(work),
            Event::NodeReturns(ordinal) => self.power_on_node(ordinal),
            Event::KillProcess(process) => self.kill_process(process),
            Event::Peer(peer_event) => self.handle_peer_event(peer_event),
        }
    }

    fn run_deferred_step(&mut self, process: usize, step: DeferredStep) {
        match step {
            DeferredStep::Exited { run } => self.finish_shutdown(process, run),
            DeferredStep::LookAhead => self.advance_look_ahead(process),
            DeferredStep::Fenced { run } => self.finish_fence(process, run),
            DeferredStep::NoticeShutdown => self.report_shutdown(process),
            DeferredStep::BinlogClosed { run } => self.close_binlog(process, run),
        }
    }
}
