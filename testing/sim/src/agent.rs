//! Models command handling in the agent: check and persist the HA record version (R2), check the
//! precondition, then execute.

use std::collections::BTreeSet;

use gtid::{GtidSet, Uuid};
use katazuke_core::AgentCommand;
use katazuke_core::autonomous::StoredTopology;
use katazuke_core::observed::Mysqld as ObservedMysqld;
use katazuke_core::record::{DurabilityLevel, Epoch, Ordinal, Version};

use crate::disk::{VolumeContent, update_stop_flag};
use crate::event::{DeferredStep, Event, JobState};
use crate::external::CommandReply;
use crate::mysqld::{self, AfterFreeze, Job, Mysqld, PendingFreeze, Process};
use crate::world::{NetworkEndpoint, Simulation};

/// Identifies the command and the operator that a reply is for.
#[derive(Debug, Clone)]
pub(crate) struct ReplyTarget {
    pub(crate) operator: usize,
    pub(crate) life: u64,
    pub(crate) ordinal: Ordinal,
    pub(crate) act: &'static str,
    pub(crate) version: Version,
}

/// A command in flight.
#[derive(Debug, Clone)]
pub(crate) struct PendingCommand {
    pub(crate) asked: ReplyTarget,
    pub(crate) process: usize,
    pub(crate) uuid: Option<Uuid>,
    pub(crate) epoch: Epoch,
    /// Whose replication accounts are open (section 14).
    pub(crate) peers: BTreeSet<Ordinal>,
    /// What the record says at that version.
    pub(crate) told: StoredTopology,
    /// What the record of its version says that servers shall enforce.
    pub(crate) acknowledge: DurabilityLevel,
    pub(crate) directive: AgentCommand,
    /// Waited for its turn since.
    pub(crate) since: u64,
}

/// The result of executing a command.
pub(crate) enum Outcome {
    Done,
    Refused(String),
    /// Tried and failed; nothing is remembered of it.
    Failed,
    /// Answered later.
    Later,
}

impl Simulation {
    pub(crate) fn handle_command(&mut self, order: PendingCommand) {
        let id = order.process;
        let operator = NetworkEndpoint::Operator(order.asked.operator);
        if self.process(id).is_none()
            || !self.is_reachable(operator, NetworkEndpoint::Instance(order.asked.ordinal))
        {
            return;
        }
        let jumps = matches!(
            order.directive,
            AgentCommand::Fence | AgentCommand::FenceSelf
        );
        let busy = self
            .process(id)
            .and_then(Process::server)
            .is_some_and(|s| s.freezing.is_some() || s.fencing.is_some());
        if busy && !jumps {
            if self.now - order.since < 60_000 {
                self.schedule(100, Event::Command(order));
            }
            return;
        }
        let words = order.directive.name();
        let version = order.asked.version;
        if let Err(why) = self.validate_command(&order) {
            self.trace(|| {
                format!(
                    "shop-{} rejected {words} v={version}: {why}",
                    order.asked.ordinal
                )
            });
            self.send_rejection(&order.asked, why);
            return;
        }
        let outcome = self.execute_command(&order);
        match outcome {
            Outcome::Done => {
                self.trace(|| format!("shop-{} ran {words} v={version}", order.asked.ordinal));
                self.mark_applied(id, version);
                self.send_reply(&order.asked, id);
            }
            Outcome::Refused(why) => {
                self.counters.increment("commands rejected");
                self.trace(|| {
                    format!(
                        "shop-{} rejected {words} v={version}: {why}",
                        order.asked.ordinal
                    )
                });
                self.send_rejection(&order.asked, why);
            }
            Outcome::Failed => {
                if let Some(outside) = &mut self.external {
                    outside.store_reply(order.asked.life, CommandReply::Failed);
                }
            }
            Outcome::Later => {}
        }
    }

    /// Rejects stale or misaddressed commands and persists the version (R2).
    fn validate_command(&mut self, order: &PendingCommand) -> Result<(), String> {
        let id = order.process;
        if !self.owns_volume(id) {
            return Err("the volume is locked by another process".to_owned());
        }
        let version = order.asked.version;
        let seen = self
            .volume_of(id)
            .map_or(Version(0), |volume| volume.noted.version);
        if version < seen {
            self.counters.increment("stale commands rejected");
            return Err(format!("version {seen} was seen"));
        }
        let ours = self.expected_uuid(id);
        if ours != order.uuid {
            return Err("meant for another server".to_owned());
        }
        if let Some(volume) = self.volume_of_mut(id)
            && version > seen
        {
            volume.noted.version = version;
            volume.noted.epoch = order.epoch;
            volume.noted.told = Some(order.told.clone());
        }
        if let Some(volume) = self.volume_of_mut(id) {
            volume.noted.peers.clone_from(&order.peers);
            update_stop_flag(&mut volume.noted.stopped, &order.directive);
            volume.noted.acknowledge = order.acknowledge;
        }
        Ok(())
    }

    pub(crate) fn send_rejection(&mut self, asked: &ReplyTarget, why: String) {
        if !self.is_reachable(
            NetworkEndpoint::Instance(asked.ordinal),
            NetworkEndpoint::Operator(asked.operator),
        ) {
            return;
        }
        let delay = self.network_delay();
        let ReplyTarget {
            operator,
            life,
            ordinal,
            act,
            version,
        } = *asked;
        self.schedule(
            delay,
            Event::Refused {
                operator,
                life,
                ordinal,
                act,
                version,
                why,
            },
        );
    }

    /// Marks later state reports as taken after the command of this version.
    pub(crate) fn mark_applied(&mut self, id: usize, version: Version) {
        if let Some(process) = self.process_mut(id) {
            process.obeyed = process.obeyed.max(version);
        }
        self.refresh_state(id);
    }

    /// Reads and publishes the server state atomically.
    pub(crate) fn refresh_state(&mut self, id: usize) {
        if self.is_suspended(id) {
            return;
        }
        let now = self.now;
        let Some(obeyed) = self.process(id).map(|process| process.obeyed) else {
            return;
        };
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let told = mysqld::query_state(server, data, obeyed);
        let Some(process) = self.process_mut(id) else {
            return;
        };
        process.round += 1;
        process.published = process.round;
        process.said = ObservedMysqld::Running(told);
        process.answered = now;
    }

    pub(crate) fn send_reply(&mut self, asked: &ReplyTarget, id: usize) {
        let Some(agent) = self.agent_state(id) else {
            return;
        };
        if !self.is_reachable(
            NetworkEndpoint::Instance(asked.ordinal),
            NetworkEndpoint::Operator(asked.operator),
        ) {
            self.counters.increment("responses lost");
            return;
        }
        // As in the real operator, a successful command clears the last rejection.
        self.operators[asked.operator]
            .refusals
            .remove(&asked.ordinal);
        let pod = self
            .process(id)
            .map(|process| process.pod.clone())
            .unwrap_or_default();
        let delay = self.network_delay();
        let ReplyTarget {
            operator,
            life,
            ordinal,
            ..
        } = *asked;
        self.schedule(
            delay,
            Event::Reply {
                operator,
                life,
                pod,
                ordinal,
                agent: Box::new(agent),
            },
        );
    }

    fn execute_command(&mut self, order: &PendingCommand) -> Outcome {
        let id = order.process;
        match &order.directive {
            AgentCommand::Initialize => self.begin_job(id, "Initialise", JobState::Initialize),
            AgentCommand::Clone { donor, donor_uuid } => self.begin_clone(id, *donor, *donor_uuid),
            AgentCommand::Boot => self.boot(id),
            AgentCommand::Resume => self.resume(order),
            AgentCommand::RenewUuid => self.renew_uuid(id),
            AgentCommand::FenceSelf => {
                let version = Some(order.asked.version);
                if let Some(volume) = self.volume_of_mut(id) {
                    volume.noted.self_fenced = volume.noted.self_fenced.max(version);
                }
                self.kill_mysqld(id);
                Outcome::Done
            }
            AgentCommand::Stop => {
                self.begin_freeze(id, AfterFreeze::Shutdown(Some(order.asked.clone())), 5_000)
            }
            AgentCommand::TruncateBinlog { epoch, kept } => {
                self.begin_truncation(order, *epoch, kept)
            }
            AgentCommand::Discard { epoch: _, kept } => self.discard(id, kept),
            AgentCommand::Fence => self.fence(order),
            AgentCommand::DropArchive { .. } => Outcome::Done,
            AgentCommand::StartReplication { .. }
            | AgentCommand::Admit { .. }
            | AgentCommand::CatchUp
            | AgentCommand::Promote { .. }
            | AgentCommand::SemiSync { .. }
            | AgentCommand::Open { .. }
            | AgentCommand::ServeReads
            | AgentCommand::OpenReads
            | AgentCommand::CloseReads
            | AgentCommand::Freeze { .. }
            | AgentCommand::DiscardRelayLogs { .. }
            | AgentCommand::CommitEmpty { .. }
            | AgentCommand::EnsureApp
            | AgentCommand::RevertSettings { .. }
            | AgentCommand::Enforce => {
                if self.process(id).and_then(Process::server).is_none() {
                    return Outcome::Refused("mysqld is not running".to_owned());
                }
                if self.is_undone(id) {
                    return Outcome::Refused("mysqld is still starting".to_owned());
                }
                if self.is_suspended(id) {
                    return Outcome::Failed;
                }
                if !matches!(order.directive, AgentCommand::Freeze { .. })
                    && let Some((server, data)) = self.server_and_data(id)
                {
                    server.peers.clone_from(&order.peers);
                    server.set_durability(data, order.acknowledge);
                }
                self.execute_sql_command(order)
            }
        }
    }

    pub(crate) fn require_idle(&self, id: usize) -> Result<(), Outcome> {
        let Some(process) = self.process(id) else {
            return Err(Outcome::Failed);
        };
        match (&process.mysqld, &process.job) {
            (Mysqld::Gated, None) => Ok(()),
            (Mysqld::Gated, Some(job)) => {
                Err(Outcome::Refused(format!("{} is in progress", job.name)))
            }
            (Mysqld::Starting { .. } | Mysqld::Running(_), _) => {
                Err(Outcome::Refused("mysqld is running".to_owned()))
            }
        }
    }

    fn begin_job(&mut self, id: usize, name: &'static str, work: JobState) -> Outcome {
        if let Err(outcome) = self.require_idle(id) {
            return outcome;
        }
        if self.has_data(id) {
            return Outcome::Refused("the volume holds data".to_owned());
        }
        self.add_job(id, name, work);
        Outcome::Done
    }

    pub(crate) fn add_job(&mut self, id: usize, name: &'static str, work: JobState) {
        let number = self.next_id();
        let time = self.random_between(400, 1500);
        if let Some(process) = self.process_mut(id) {
            process.job = Some(Job { name, number });
            process.job_failure = None;
        }
        self.schedule(
            time,
            Event::Job {
                process: id,
                number,
                work,
            },
        );
    }

    fn begin_clone(&mut self, id: usize, donor: Ordinal, donor_uuid: Uuid) -> Outcome {
        let Some(from) = self.process_of(donor) else {
            return Outcome::Failed;
        };
        let is_donor = self
            .data_of(from)
            .is_some_and(|data| data.uuid == donor_uuid);
        let run = self
            .process(from)
            .and_then(Process::server)
            .map(|server| server.run);
        let open = self
            .process(id)
            .is_some_and(|process| self.is_account_unlocked(from, process.ordinal));
        let Some(run) = run.filter(|_| is_donor && open) else {
            return Outcome::Failed;
        };
        let steps = u8::try_from(self.random_between(2, 6)).unwrap_or(2);
        let work = JobState::Clone {
            donor: from,
            run,
            base: None,
            steps,
        };
        self.begin_job(id, "Clone", work)
    }

    pub(crate) fn boot(&mut self, id: usize) -> Outcome {
        let starts = self.process(id).map(|process| &process.mysqld);
        if matches!(starts, Some(Mysqld::Running(_) | Mysqld::Starting { .. })) {
            return Outcome::Done;
        }
        if let Err(outcome) = self.require_idle(id) {
            return outcome;
        }
        if self.process(id).is_some_and(|process| process.terminating) {
            return Outcome::Refused("the Pod is being deleted".to_owned());
        }
        if !self.has_data(id) {
            return Outcome::Refused("no data".to_owned());
        }
        if self.is_undone(id) {
            return Outcome::Refused("a rollback is in progress".to_owned());
        }
        self.start_mysqld(id);
        Outcome::Done
    }

    pub(crate) fn start_mysqld(&mut self, id: usize) {
        let run = self.next_id();
        let time = self.random_between(600, 2500);
        if let Some(process) = self.process_mut(id) {
            process.mysqld = Mysqld::Starting { run };
        }
        self.schedule(time, Event::Booted { process: id, run });
    }

    pub(crate) fn is_self_fenced(&self, id: usize, version: Version) -> bool {
        let fence = self
            .volume_of(id)
            .and_then(|volume| volume.noted.self_fenced);
        fence.is_some_and(|fenced| fenced >= version)
    }

    fn resume(&mut self, order: &PendingCommand) -> Outcome {
        if self.is_self_fenced(order.process, order.asked.version) {
            return Outcome::Refused("the instance is self-fenced".to_owned());
        }
        self.boot(order.process)
    }

    fn fence(&mut self, order: &PendingCommand) -> Outcome {
        let id = order.process;
        if self.is_suspended(id) {
            // Its own bound: SIGKILL, a fresh boot acknowledges nothing.
            self.kill_mysqld(id);
            return Outcome::Done;
        }
        let time = match self.rng.u32(0..20) {
            0 => self.random_between(200, 3_000),
            _ => self.random_between(1, 25),
        };
        let Some((server, _)) = self.server_and_data(id) else {
            return Outcome::Done;
        };
        let run = server.run;
        // STOP REPLICA takes its time; until then it receives and acknowledges.
        if server.fencing.replace(order.asked.clone()).is_none() {
            self.schedule(time, Event::DeferredStep(id, DeferredStep::Fenced { run }));
        }
        Outcome::Later
    }

    /// Deletes all data, after renewing the incarnation.
    fn discard(&mut self, id: usize, kept: &GtidSet) -> Outcome {
        if let Err(outcome) = self.require_idle(id) {
            return outcome;
        }
        let Some(data) = self.data_of(id) else {
            return Outcome::Done;
        };
        let received = data.received();
        self.check_discard(id, &received, kept);
        self.renew_incarnation(id);
        if let Some(volume) = self.volume_of_mut(id) {
            volume.content = VolumeContent::Empty;
            volume.undo = None;
        }
        self.counters.increment("rejoined by re-clone (Discard)");
        self.kill_mysqld(id);
        Outcome::Done
    }

    /// Sets super_read_only with a timeout of `bound` ms, then continues with `then`.
    pub(crate) fn begin_freeze(&mut self, id: usize, then: AfterFreeze, bound: u64) -> Outcome {
        let now = self.now;
        let frozen = self.is_suspended(id);
        let Some((server, _)) = self.server_and_data(id) else {
            self.kill_mysqld(id);
            return Outcome::Done;
        };
        let run = server.run;
        let until = if frozen { now } else { now + bound };
        server.freezing = Some(PendingFreeze { until, then });
        self.schedule(1, Event::Freezing { process: id, run });
        Outcome::Later
    }
}
