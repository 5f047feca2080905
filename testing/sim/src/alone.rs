//! Models agents with no operator connected (docs/clustering.md, section 12). Core makes the
//! decisions; this module adds timers and delayed peer status messages.

use std::collections::BTreeMap;

use katazuke_core::alone::{
    ALONE_AFTER_MILLISECONDS, Files, Follows, Mine, Myself, Mysqld as Running, Peer, Step, decide,
    whom_to_ask,
};
use katazuke_core::observed::{Mysqld as ObservedMysqld, Volume as ObservedVolume};
use katazuke_core::record::Ordinal;

use crate::event::Event;
use crate::mysqld::{self, Mysqld};
use crate::world::{Place, World};

const LOOK: u64 = 500;
/// How long a peer response is awaited and remains valid.
const ANSWER: u64 = 1_000;

/// A timer or message of the autonomous resume protocol.
#[derive(Debug, Clone)]
pub(crate) enum Asks {
    /// No operator?
    Look(usize),
    Question {
        from: usize,
        number: u64,
        to: Ordinal,
    },
    Testimony {
        to: usize,
        number: u64,
        from: Ordinal,
        peer: Box<Peer>,
    },
    /// Everybody has had the time to answer.
    Over { to: usize, number: u64 },
}

/// A round of peer status requests in progress.
#[derive(Debug, Clone)]
pub(crate) struct Asking {
    number: u64,
    wanted: usize,
    answers: BTreeMap<Ordinal, Peer>,
}

impl World {
    pub(crate) fn asks(&mut self, asks: Asks) {
        match asks {
            Asks::Look(process) => self.alone(process),
            Asks::Question { from, number, to } => self.question(from, number, to),
            Asks::Testimony {
                to,
                number,
                from,
                peer,
            } => self.testimony(to, number, from, *peer),
            Asks::Over { to, number } => self.answers_over(to, number),
        }
    }

    /// Whether the leader is subscribed to this agent's state stream.
    fn is_followed(&self, id: usize) -> bool {
        if let Some(outside) = &self.outside {
            return outside.follows(id, self.now);
        }
        let leader = self.api.lease.0;
        let Some(process) = self.process(id) else {
            return false;
        };
        let (here, there) = (Place::Instance(process.ordinal), Place::Operator(leader));
        let dialled = self.operators[leader]
            .pods
            .get(&process.ordinal)
            .is_some_and(|pod| pod.uid == process.pod);
        dialled && self.runs(leader) && self.linked(here, there) && self.linked(there, here)
    }

    /// Runs periodically while the agent is alive.
    fn alone(&mut self, id: usize) {
        if self.process(id).is_none() {
            return;
        }
        self.after(LOOK, Event::Alone(Asks::Look(id)));
        let now = self.now;
        let followed = self.is_followed(id);
        let Some(process) = self.process_mut(id) else {
            return;
        };
        if followed {
            process.followed = now;
            process.questions = None;
        }
        if now - process.followed < ALONE_AFTER_MILLISECONDS || process.questions.is_some() {
            return;
        }
        let Some(me) = self.myself(id) else { return };
        let whom = whom_to_ask(&me);
        if whom.is_empty() {
            let step = decide(&me, &BTreeMap::new());
            self.do_alone(id, &me, &step);
            return;
        }
        let number = self.number();
        if let Some(process) = self.process_mut(id) {
            process.questions = Some(Asking {
                number,
                wanted: whom.len(),
                answers: BTreeMap::new(),
            });
        }
        for to in whom {
            let delay = self.delay();
            let question = Asks::Question {
                from: id,
                number,
                to,
            };
            self.after(delay, Event::Alone(question));
        }
        self.after(ANSWER, Event::Alone(Asks::Over { to: id, number }));
    }

    fn question(&mut self, from: usize, number: u64, to: Ordinal) {
        let (Some(asker), Some(id)) = (self.process(from).map(|p| p.ordinal), self.named(to))
        else {
            return;
        };
        let (here, there) = (Place::Instance(asker), Place::Instance(to));
        if !self.linked(here, there) || !self.linked(there, here) {
            return;
        }
        let Some(peer) = self.as_peer(id) else { return };
        let delay = self.delay();
        let testimony = Asks::Testimony {
            to: from,
            number,
            from: to,
            peer: Box::new(peer),
        };
        self.after(delay, Event::Alone(testimony));
    }

    fn testimony(&mut self, to: usize, number: u64, from: Ordinal, peer: Peer) {
        let Some(asker) = self.process(to).map(|process| process.ordinal) else {
            return;
        };
        if !self.linked(Place::Instance(from), Place::Instance(asker)) {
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
            self.answers_over(to, number);
        }
    }

    /// Decides once all peers have responded or timed out.
    fn answers_over(&mut self, id: usize, number: u64) {
        let Some(process) = self.process_mut(id) else {
            return;
        };
        let Some(asking) = process.questions.take_if(|asking| asking.number == number) else {
            return;
        };
        if let Some(me) = self.myself(id) {
            let step = decide(&me, &asking.answers);
            self.do_alone(id, &me, &step);
        }
    }

    fn do_alone(&mut self, id: usize, me: &Myself, step: &Step) {
        let (Some(told), true) = (&me.told, self.owns_volume(id)) else {
            return;
        };
        let primary = told.primary.as_ref().map(|primary| primary.ordinal);
        match step {
            Step::Nothing => {}
            Step::Stay(why) => {
                if primary == Some(me.ordinal) {
                    self.tally.count("autonomous resumes declined");
                }
                self.say(|| format!("shop-{} waits without an operator: {why}", me.ordinal));
            }
            Step::Boot => {
                self.say(|| format!("shop-{} starts mysqld autonomously", me.ordinal));
                self.boot(id);
            }
            Step::SemiSync { k } => {
                self.semi_sync(id, *k);
            }
            Step::Open { k } => {
                self.say(|| format!("shop-{} enables writes autonomously", me.ordinal));
                if matches!(
                    self.open_as(id, told.version, told.epoch, *k),
                    crate::agent::Outcome::Done
                ) {
                    self.tally.count("autonomous resumes");
                }
            }
        }
    }

    fn myself(&self, id: usize) -> Option<Myself> {
        let process = self.process(id)?;
        let volume = self.volume_of(id).filter(|_| self.owns_volume(id))?;
        let held = match (process.terminating, &process.job) {
            (true, _) => Some("its Pod is being deleted".to_owned()),
            (false, Some(job)) => Some(format!("{} is in progress", job.name)),
            (false, None) if volume.noted.stopped => Some("a command stopped mysqld".to_owned()),
            (false, None) => None,
        };
        let mysqld = match (&process.mysqld, volume.data()) {
            (_, None) => Mine::Unfit("its volume is empty".to_owned()),
            (Mysqld::Starting { .. }, Some(_)) => Mine::Starting,
            // What was booted says nothing before it was looked at (fact 2).
            (Mysqld::Running(_), Some(_)) if volume.undo.is_some() => Mine::Starting,
            (Mysqld::Gated, Some(_)) if volume.undo.is_some() => {
                Mine::Unfit("a rollback is in progress".to_owned())
            }
            (Mysqld::Gated, Some(data)) => Mine::Gated(Files {
                uuid: Some(data.uuid),
                binlog: data.logged.clone(),
            }),
            (Mysqld::Running(server), Some(data)) => {
                if server.frozen_until > self.now || server.freezing.is_some() {
                    return None;
                }
                let told = mysqld::ask(server, data, 0);
                Mine::Running(Running {
                    uuid: data.uuid,
                    written: told.written(),
                    follows: data.source.map(|source| source.wanted.to_string()),
                    access: told.access,
                    semi_sync: told.semi_sync,
                })
            }
        };
        Some(Myself {
            ordinal: process.ordinal,
            told: volume.noted.told.clone(),
            fenced_version: volume.noted.self_fenced,
            held,
            mysqld,
        })
    }

    /// Returns the last published state with the current HA record version.
    fn as_peer(&self, id: usize) -> Option<Peer> {
        let process = self.process(id).filter(|_| self.owns_volume(id))?;
        let mut peer = Peer {
            incarnation: self.incarnation(id),
            seen_version: self.volume_of(id)?.noted.version,
            uuid: None,
            received: None,
            follows: None,
        };
        match (&process.mysqld, &process.said, &process.volume) {
            (Mysqld::Running(_), ObservedMysqld::Running(server), _) => {
                peer.uuid = Some(server.uuid);
                peer.received = Some(server.received());
                peer.follows = server.replication.as_ref().and_then(|replication| {
                    Some(Follows {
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
