//! A simple cluster model: an [`Observed`] that is updated by executing plans and advancing time.

#![expect(
    clippy::panic,
    clippy::wildcard_enum_match_arm,
    reason = "tests panic on failure"
)]

mod instance;

use gtid::{GtidSet, Uuid};
use instance::{crash_mysqld, next_gtid, run_agent_command, tick_agent};
use katazuke_core::observed::{
    Agent, ClientAccess, Instance, Mysqld, ObservationFailure, Observed, Pod, Pvc, RejectedCommand,
    RelayLogDurability, Seen, Server, SwitchoverRequest, Volume,
};
use katazuke_core::record::DurabilityLevel;
use katazuke_core::replication::semisync::allowed_replicas;
use katazuke_core::storage::replacement::Replacement;
use katazuke_core::waits::WaitTimers;
use katazuke_core::{Action, AgentCommand, Ordinal, Plan, Situation, judge, notation, plan};

pub(crate) struct ClusterModel {
    pub(crate) observed: Observed,
    acknowledged: GtidSet,
    down: Vec<(Ordinal, Agent)>,
    uuids: u32,
    now_milliseconds: u64,
    waits: WaitTimers,
    /// A long transaction on the primary blocks any freeze.
    long_transaction: bool,
    /// Replicas receive transactions but do not apply them.
    stalled: bool,
    /// The number of rejected freeze commands.
    pub(crate) freezes_rejected: u32,
    trace: Vec<String>,
}

fn uuid_number(number: u32) -> Uuid {
    format!("00000000-0000-0000-0000-{number:012x}")
        .parse()
        .unwrap()
}

impl ClusterModel {
    pub(crate) fn new(replicas: u32) -> ClusterModel {
        let mut observed = scenario::parse_snapshot(&format!("spec: replicas={replicas}")).unwrap();
        for ordinal in (0..replicas).map(Ordinal) {
            let pvc = Pvc {
                uid: format!("claim-{ordinal}"),
                generation: 0,
                served: false,
                replacement: Replacement::NotNeeded,
                retained: false,
                marked: false,
                deleting: false,
            };
            let instance = Instance {
                pod: Seen::Absent,
                pvc: Seen::Present(pvc),
                agent: Seen::Absent,
                rejection: None,
            };
            observed.instances.insert(ordinal, instance);
        }
        ClusterModel {
            observed,
            acknowledged: GtidSet::new(),
            down: Vec::new(),
            uuids: 0,
            now_milliseconds: 0,
            waits: WaitTimers::default(),
            long_transaction: false,
            stalled: false,
            freezes_rejected: 0,
            trace: Vec::new(),
        }
    }

    pub(crate) fn healthy(replicas: u32) -> ClusterModel {
        let mut world = ClusterModel::new(replicas);
        world.run_until_healthy();
        world
    }

    pub(crate) fn primary(&self) -> u32 {
        self.observed.record.primary_ordinal().unwrap().0
    }

    pub(crate) fn accepts_writes(&self) -> bool {
        let attached = katazuke_core::replication::semisync::attached_ackers(&self.observed).len();
        self.observed
            .primary_server()
            .is_some_and(|server| server.access == ClientAccess::Writes)
            && attached >= self.observed.record.k as usize
            && self.observed.record.transition.is_none()
    }

    /// Runs until healthy, then checks that the cluster stays settled and has lost no write.
    pub(crate) fn run_until_healthy(&mut self) {
        self.run_until(|world| {
            judge(&world.observed).situation == Situation::Healthy
                && world.observed.request_is_done()
        });
        for _ in 0..5 {
            self.tick();
            let judgement = judge(&self.observed);
            let next = plan(&self.observed, &judgement);
            assert_eq!(
                next,
                Plan::Settled,
                "not settled: {}\n{}",
                judgement.why,
                self.trace.join("\n")
            );
        }
        let server = self.observed.primary_server().unwrap();
        let lost = self.acknowledged.subtract(&server.executed);
        assert!(lost.is_empty(), "lost {lost}\n{}", self.trace.join("\n"));
        let executed = server.executed.clone();
        for instance in self.observed.instances.values() {
            let server = instance.agent.present().and_then(Agent::server).unwrap();
            assert_eq!(server.executed, executed, "{}", self.trace.join("\n"));
        }
    }

    pub(crate) fn run_until(&mut self, done: impl Fn(&ClusterModel) -> bool) {
        for _ in 0..200 {
            if done(self) {
                return;
            }
            self.pass();
        }
        panic!(
            "condition not met after 200 passes: {:?}\n{}",
            judge(&self.observed),
            self.trace.join("\n")
        );
    }

    pub(crate) fn run(&mut self, passes: u32) {
        for _ in 0..passes {
            self.pass();
        }
    }

    fn pass(&mut self) {
        self.tick();
        let judgement = judge(&self.observed);
        let next = plan(&self.observed, &judgement);
        // The operator carries this between passes in the status.
        self.observed.manual_fences.active =
            katazuke_core::requests::manual_fence::fenced_instances(&self.observed);
        self.waits.update(&self.observed, self.now_milliseconds);
        let line = format!(
            "{:?}: {}\n{}",
            judgement.situation,
            judgement.why,
            notation::format_plan("shop", &next)
        );
        if self.trace.last() != Some(&line) {
            self.trace.push(line);
        }
        if let Plan::Do(actions) = next {
            for action in actions {
                self.execute(action);
            }
        }
    }

    // Faults and user requests.

    pub(crate) fn long_transaction(&mut self, is_running: bool) {
        self.long_transaction = is_running;
    }

    pub(crate) fn stall_appliers(&mut self, stalled: bool) {
        self.stalled = stalled;
    }

    pub(crate) fn write(&mut self, count: u64) {
        let serves = self.accepts_writes();
        let ordinal = Ordinal(self.primary());
        for _ in 0..count {
            let server = self.server(ordinal);
            let gtid = next_gtid(server);
            server.executed.insert(gtid.clone());
            server.binlog_end.offset += 100;
            if serves {
                self.acknowledged.insert(gtid);
            }
        }
        self.tick();
    }

    pub(crate) fn write_unacknowledged(&mut self, ordinal: u32, count: u64) {
        let server = self.server(Ordinal(ordinal));
        for _ in 0..count {
            let gtid = next_gtid(server);
            server.last_binlog.insert(gtid.clone());
            server.executed.insert(gtid);
        }
    }

    pub(crate) fn kill_mysqld(&mut self, ordinal: u32) {
        crash_mysqld(self.agent(Ordinal(ordinal)));
    }

    /// Simulates a second crash after recovery committed the waiting transactions.
    pub(crate) fn finish_recovery(&mut self, ordinal: u32) {
        let Volume::Data(data) = &mut self.agent(Ordinal(ordinal)).volume else {
            panic!("shop-{ordinal} has no data")
        };
        for file in &mut data.last_binlogs {
            file.in_use = false;
        }
    }

    pub(crate) fn lose_node(&mut self, ordinal: u32) {
        let ordinal = Ordinal(ordinal);
        let mut agent = self.agent(ordinal).clone();
        crash_mysqld(&mut agent);
        agent.incarnation = "2".to_owned();
        self.down.push((ordinal, agent));
        self.instance(ordinal).agent = Seen::Unknown(ObservationFailure {
            milliseconds: 0,
            reason: "no answer".to_owned(),
        });
    }

    /// Deletes a lost node's Node. The recreated Pod finds no node that can use its volume.
    pub(crate) fn delete_node(&mut self, ordinal: u32) {
        let instance = self.instance(Ordinal(ordinal));
        let (Seen::Present(pod), Seen::Present(pvc)) = (&mut instance.pod, &mut instance.pvc)
        else {
            panic!("shop-{ordinal} has no Pod or PVC")
        };
        pod.problem = Some("volume node affinity conflict".to_owned());
        pod.problem_reason = Some("Unschedulable".to_owned());
        pvc.served = true;
    }

    pub(crate) fn return_node(&mut self, ordinal: u32) {
        let index = self
            .down
            .iter()
            .position(|(down, _)| down.0 == ordinal)
            .unwrap();
        let (ordinal, agent) = self.down.remove(index);
        self.instance(ordinal).agent = Seen::Present(agent);
    }

    pub(crate) fn terminate_pod(&mut self, ordinal: u32) {
        self.agent(Ordinal(ordinal)).terminating = true;
    }

    pub(crate) fn replace_pod(&mut self, ordinal: u32) {
        let agent = self.agent(Ordinal(ordinal));
        crash_mysqld(agent);
        agent.terminating = false;
        agent.incarnation = "2".to_owned();
    }

    pub(crate) fn request_switchover(&mut self, id: &str, to: Option<u32>) {
        self.observed.request = Some(SwitchoverRequest {
            id: id.to_owned(),
            to: to.map(Ordinal),
        });
    }

    /// Sets the `fenced` annotation to this instance, or clears it.
    pub(crate) fn fence(&mut self, ordinal: Option<u32>) {
        self.observed.manual_fences.requested = ordinal.map(Ordinal).into_iter().collect();
    }

    pub(crate) fn is_stopped(&self, ordinal: u32) -> bool {
        let agent = self.observed.agent(Ordinal(ordinal));
        agent.is_some_and(|agent| matches!(agent.mysqld, Mysqld::Stopped { .. }))
    }

    // Model internals.

    fn instance(&mut self, ordinal: Ordinal) -> &mut Instance {
        self.observed.instances.get_mut(&ordinal).unwrap()
    }

    fn agent(&mut self, ordinal: Ordinal) -> &mut Agent {
        match &mut self.instance(ordinal).agent {
            Seen::Present(agent) => agent,
            Seen::Absent | Seen::Unknown(_) => panic!("shop-{ordinal} has no agent"),
        }
    }

    fn server(&mut self, ordinal: Ordinal) -> &mut Server {
        match &mut self.agent(ordinal).mysqld {
            Mysqld::Running(server) => server,
            Mysqld::Stopped { .. } | Mysqld::Starting => panic!("shop-{ordinal} is not running"),
        }
    }

    /// Advances time by one second and replicates to the attached replicas.
    fn tick(&mut self) {
        self.now_milliseconds += 1_000;
        self.observed.waits = self.waits.elapsed(self.now_milliseconds);
        let sources: Vec<Server> = self
            .observed
            .instances
            .values()
            .filter_map(|i| i.agent.present().and_then(Agent::server).cloned())
            .collect();
        for instance in self.observed.instances.values_mut() {
            match &mut instance.agent {
                Seen::Unknown(failure) => failure.milliseconds += 1_000,
                Seen::Absent => {}
                Seen::Present(agent) => tick_agent(agent, &sources, !self.stalled),
            }
        }
    }

    fn execute(&mut self, action: Action) {
        match action {
            Action::WriteRecord(record) => {
                assert_eq!(record.version, self.observed.record.version.next());
                self.observed.record = *record;
                for instance in self.observed.instances.values_mut() {
                    instance.rejection = None;
                }
            }
            Action::SetRoleLabel { ordinal: of, role } => {
                if let Seen::Present(pod) = &mut self.instance(of).pod {
                    pod.role = role;
                }
            }
            Action::PinPrimaryService { to } => self.observed.pinned_primary = to,
            Action::SetFallbackEndpoint { to } => {
                if let Some(route) = &mut self.observed.primary_endpoints {
                    route.fallback = to;
                }
            }
            Action::CreateInstance {
                ordinal,
                generation,
            } => self.create_instance(ordinal, generation),
            Action::DeletePod { ordinal, .. } => {
                self.instance(ordinal).pod = Seen::Absent;
                self.instance(ordinal).agent = Seen::Absent;
            }
            Action::RetainPvc { ordinal, .. } => self.set_pvc_retained(ordinal, true),
            Action::ReusePvc { ordinal, .. } => self.set_pvc_retained(ordinal, false),
            Action::PreparePvc { ordinal, .. } | Action::DeletePreparedPvc { ordinal, .. } => {
                panic!("unexpected new PVC for instance {ordinal}")
            }
            Action::DeletePvc(volume) => {
                panic!("unexpected PVC deletion: {volume:?}")
            }
            Action::SendCommand { to, command, .. } => self.send_command(to, command),
        }
    }

    fn set_pvc_retained(&mut self, ordinal: Ordinal, kept: bool) {
        if let Seen::Present(pvc) = &mut self.instance(ordinal).pvc {
            pvc.retained = kept;
        }
    }

    fn create_instance(&mut self, ordinal: Ordinal, generation: u32) {
        let instance = self.instance(ordinal);
        instance.pvc = Seen::Present(Pvc {
            uid: format!("claim-{ordinal}-{generation}"),
            generation,
            served: false,
            replacement: Replacement::NotNeeded,
            retained: false,
            marked: false,
            deleting: false,
        });
        instance.pod = Seen::Present(Pod {
            uid: format!("pod-{ordinal}"),
            deleting: false,
            terminated: false,
            role: None,
            killed: false,
            outdated: false,
            problem: None,
            problem_reason: None,
        });
        let template = scenario::parse_snapshot("shop-0: empty").unwrap();
        let Some(Seen::Present(mut agent)) =
            template.instances.into_values().next().map(|i| i.agent)
        else {
            panic!("the template has no agent")
        };
        agent.unchanged_milliseconds = 0;
        instance.agent = Seen::Present(agent);
    }

    fn send_command(&mut self, to: Ordinal, command: AgentCommand) {
        let version = self.observed.record.version;
        let enforce = self.observed.record.enforce;
        let donor = match &command {
            AgentCommand::Clone { donor, .. } => Some(self.server(*donor).executed.clone()),
            _ => None,
        };
        self.uuids += 1;
        let new_uuid = uuid_number(self.uuids);
        let open_to = allowed_replicas(&self.observed, to).into_iter().collect();
        let rejects = self.long_transaction && matches!(command, AgentCommand::Freeze { .. });
        let Seen::Present(agent) = &mut self.instance(to).agent else {
            return;
        };
        assert!(
            agent.seen_version <= version,
            "a stale command reached shop-{to}"
        );
        agent.seen_version = version;
        if rejects {
            self.freezes_rejected += 1;
            self.instance(to).rejection = Some(RejectedCommand::parse(
                command.name(),
                version,
                "after 5 s: session 7",
            ));
            return;
        }
        run_agent_command(agent, command, version, new_uuid, donor);
        if let Mysqld::Running(server) = &mut agent.mysqld {
            server.relay_log = match enforce {
                DurabilityLevel::Received => RelayLogDurability::Written,
                DurabilityLevel::Fsynced => RelayLogDurability::Fsynced,
            };
            server.unlocked_accounts = Some(open_to);
        }
    }
}

trait SwitchoverStatus {
    fn request_is_done(&self) -> bool;
}

impl SwitchoverStatus for Observed {
    fn request_is_done(&self) -> bool {
        self.request
            .as_ref()
            .is_none_or(|request| self.record.handled_requests.contains(&request.id))
    }
}
