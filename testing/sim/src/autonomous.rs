//! Models agents with no operator connected (docs/clustering.md, section 12). Core makes the
//! decisions; this module adds timers and delayed peer status messages.

use std::collections::BTreeMap;

use katazuke_core::autonomous::{
    AutonomousStep, LocalDataDir, LocalInstance, LocalMysqld, LocalServer,
    OPERATOR_TIMEOUT_MILLISECONDS, PeerReplication, PeerReport, decide, peers_to_query,
};
use katazuke_core::observed::{Mysqld as ObservedMysqld, Volume as ObservedVolume};
use katazuke_core::record::{Ordinal, Version};

use crate::event::Event;
use crate::mysqld::{self, Mysqld};
use crate::world::{NetworkEndpoint, Simulation};

const CHECK_INTERVAL_MS: u64 = 500;
/// How long a peer response is awaited and remains valid.
const PEER_TIMEOUT_MS: u64 = 1_000;

/// A timer or message of the autonomous resume protocol.
#[derive(Debug, Clone)]
pub(crate) enum PeerEvent {
    /// No operator?
    Check(usize),
    StatusRequest {
        from: usize,
        number: u64,
        to: Ordinal,
    },
    StatusResponse {
        to: usize,
        number: u64,
        from: Ordinal,
        peer: Box<PeerReport>,
    },
    /// Everybody has had the time to answer.
    Timeout { to: usize, number: u64 },
}

/// A round of peer status requests in progress.
#[derive(Debug, Clone)]
pub(crate) struct PeerPoll {
    number: u64,
    wanted: usize,
    answers: BTreeMap<Ordinal, PeerReport>,
}

impl Simulation {
    pub(crate) fn handle_peer_event(&mut self, asks: PeerEvent) {
        match asks {
            PeerEvent::Check(process) => self.check_autonomy(process),
            PeerEvent::StatusRequest { from, number, to } => {
                self.handle_peer_request(from, number, to);
            }
            PeerEvent::StatusResponse {
                to,
                number,
                from,
                peer,
            } => self.handle_peer_response(to, number, from, *peer),
            PeerEvent::Timeout { to, number } => self.finish_peer_poll(to, number),
        }
    }

    /// Whether the leader is subscribed to this agent's state stream.
    fn is_operator_connected(&self, id: usize) -> bool {
        if let Some(outside) = &self.external {
            return outside.is_subscribed(id, self.now);
        }
        let leader = self.api.lease.0;
        let Some(process) = self.process(id) else {
            return false;
        };
        let here = NetworkEndpoint::Instance(process.ordinal);
        let there = NetworkEndpoint::Operator(leader);
        let dialled = self.operators[leader]
            .pods
            .get(&process.ordinal)
            .is_some_and(|pod| pod.uid == process.pod);
        dialled
            && self.is_operator_running(leader)
            && self.is_reachable(here, there)
            && self.is_reachable(there, here)
    }

    /// Runs periodically while the agent is alive.
    fn check_autonomy(&mut self, id: usize) {
        if self.process(id).is_none() {
            return;
        }
        self.schedule(CHECK_INTERVAL_MS, Event::Peer(PeerEvent::Check(id)));
        let now = self.now;
        let followed = self.is_operator_connected(id);
        let Some(process) = self.process_mut(id) else {
            return;
        };
        if followed {
            process.followed = now;
            process.questions = None;
        }
        if now - process.followed < OPERATOR_TIMEOUT_MILLISECONDS || process.questions.is_some() {
            return;
        }
        let Some(me) = self.local_instance(id) else {
            return;
        };
        let whom = peers_to_query(&me);
        if whom.is_empty() {
            let step = decide(&me, &BTreeMap::new());
            self.run_autonomous_step(id, &me, &step);
            return;
        }
        let number = self.next_id();
        if let Some(process) = self.process_mut(id) {
            process.questions = Some(PeerPoll {
                number,
                wanted: whom.len(),
                answers: BTreeMap::new(),
            });
        }
        for to in whom {
            let delay = self.network_delay();
            let question = PeerEvent::StatusRequest {
                from: id,
                number,
                to,
            };
            self.schedule(delay, Event::Peer(question));
        }
        self.schedule(
            PEER_TIMEOUT_MS,
            Event::Peer(PeerEvent::Timeout { to: id, number }),
        );
    }

    fn handle_peer_request(&mut self, from: usize, number: u64, to: Ordinal) {
        let (Some(asker), Some(id)) = (self.process(from).map(|p| p.ordinal), self.process_of(to))
        else {
            return;
        };
        let here = NetworkEndpoint::Instance(asker);
        let there = NetworkEndpoint::Instance(to);
        if !self.is_reachable(here, there) || !self.is_reachable(there, here) {
            return;
        }
        let Some(peer) = self.peer_status(id) else {
            return;
        };
        let delay = self.network_delay();
        let testimony = PeerEvent::StatusResponse {
            to: from,
            number,
            from: to,
            peer: Box::new(peer),
        };
        self.schedule(delay, Event::Peer(testimony));
    }

    fn handle_peer_response(&mut self, to: usize, number: u64, from: Ordinal, peer: PeerReport) {
        let Some(asker) = self.process(to).map(|process| process.ordinal) else {
            return;
        };
        if !self.is_reachable(
            NetworkEndpoint::Instance(from),
            NetworkEndpoint::Instance(asker),
        ) {
            return;
        }
        let asking = self
            .process_mut(to)
            .and_then(|process| process.questions.as_mut());
        let Some(asking) = asking.filter(|asking| asking.number == number) else {
            return;
        };
        asking.answers.insert(from, peer);
        if asking.answers.len() == asking.wanted {
            self.finish_peer_poll(to, number);
        }
    }

    /// Decides once all peers have responded or timed out.
    fn finish_peer_poll(&mut self, id: usize, number: u64) {
        let Some(process) = self.process_mut(id) else {
            return;
        };
        let Some(asking) = process.questions.take_if(|asking| asking.number == number) else {
            return;
        };
        if let Some(me) = self.local_instance(id) {
            let step = decide(&me, &asking.answers);
            self.run_autonomous_step(id, &me, &step);
        }
    }

    fn run_autonomous_step(&mut self, id: usize, me: &LocalInstance, step: &AutonomousStep) {
        let (Some(told), true) = (&me.topology, self.owns_volume(id)) else {
            return;
        };
        let primary = told.primary.as_ref().map(|primary| primary.ordinal);
        match step {
            AutonomousStep::Idle => {}
            AutonomousStep::Blocked(why) => {
                if primary == Some(me.ordinal) {
                    self.counters.increment("autonomous resumes declined");
                }
                self.trace(|| format!("shop-{} waits without an operator: {why}", me.ordinal));
            }
            AutonomousStep::Boot => {
                self.trace(|| format!("shop-{} starts mysqld autonomously", me.ordinal));
                self.boot(id);
            }
            AutonomousStep::SemiSync { k } => {
                self.set_semi_sync(id, *k);
            }
            AutonomousStep::Open { k } => {
                self.trace(|| format!("shop-{} enables writes autonomously", me.ordinal));
                if matches!(
                    self.enable_writes_at_version(id, told.version, told.epoch, *k),
                    crate::agent::Outcome::Done
                ) {
                    self.counters.increment("autonomous resumes");
                }
            }
        }
    }

    fn local_instance(&self, id: usize) -> Option<LocalInstance> {
        let process = self.process(id)?;
        let volume = self.volume_of(id).filter(|_| self.owns_volume(id))?;
        let blocked_reason = match (process.terminating, &process.job) {
            (true, _) => Some("its Pod is being deleted".to_owned()),
            (false, Some(job)) => Some(format!("{} is in progress", job.name)),
            (false, None) if volume.noted.stopped => Some("a command stopped mysqld".to_owned()),
            (false, None) => None,
        };
        let mysqld = match (&process.mysqld, volume.data()) {
            (_, None) => LocalMysqld::Unusable("its volume is empty".to_owned()),
            (Mysqld::Starting { .. }, Some(_)) => LocalMysqld::Starting,
            // What was booted says nothing before it was looked at (fact 2).
            (Mysqld::Running(_), Some(_)) if volume.undo.is_some() => LocalMysqld::Starting,
            (Mysqld::Gated, Some(_)) if volume.undo.is_some() => {
                LocalMysqld::Unusable("a rollback is in progress".to_owned())
            }
            (Mysqld::Gated, Some(data)) => LocalMysqld::Stopped(LocalDataDir {
                uuid: Some(data.uuid),
                binlog: data.logged.clone(),
            }),
            (Mysqld::Running(server), Some(data)) => {
                if server.frozen_until > self.now || server.freezing.is_some() {
                    return None;
                }
                let told = mysqld::query_state(server, data, Version(0));
                LocalMysqld::Running(LocalServer {
                    uuid: data.uuid,
                    written: told.written(),
                    source: data.source.map(|source| source.wanted.to_string()),
                    access: told.access,
                    semi_sync: told.semi_sync,
                })
            }
        };
        Some(LocalInstance {
            ordinal: process.ordinal,
            topology: volume.noted.told.clone(),
            fenced_version: volume.noted.self_fenced,
            blocked_reason,
            mysqld,
        })
    }

    /// Returns the last published state with the current HA record version.
    fn peer_status(&self, id: usize) -> Option<PeerReport> {
        let process = self.process(id).filter(|_| self.owns_volume(id))?;
        let mut peer = PeerReport {
            incarnation: self.incarnation(id),
            seen_version: self.volume_of(id)?.noted.version,
            uuid: None,
            received: None,
            replication: None,
        };
        match (&process.mysqld, &process.said, &process.volume) {
            (Mysqld::Running(_), ObservedMysqld::Running(server), _) => {
                peer.uuid = Some(server.uuid);
                peer.received = Some(server.received());
                peer.replication = server.replication.as_ref().and_then(|replication| {
                    Some(PeerReplication {
                        source: replication.source?,
                        receiver: replication.receiver,
                        semi_sync_enabled: replication.semi_sync_enabled,
                        semi_sync_active: replication.semi_sync_active,
                    })
                });
            }
            (Mysqld::Gated, _, ObservedVolume::Data(data)) => {
                peer.uuid = data.uuid;
                peer.received = Some(data.binlog.union(&data.relay));
            }
            (_, _, _) => {}
        }
        Some(peer)
    }
}
