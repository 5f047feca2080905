//! Builds core's `Observed` from a model checker state. An unreachable instance has always exceeded
//! the detection timeout.

use katazuke_core::observed::{
    Agent, ByHand, Claim, Instance, Memory, Mode, Mysqld, Observed, OnDisk, OnScaleDown, Pod,
    Position, PutOff, Reads, Rebuild, Refusal, RelayLog, Replication, Request, Seen, Server,
    Silence, Spec, Tail, Volume, Waits, WhenShort,
};
use katazuke_core::record::Acknowledge;
use katazuke_core::room::Room;

use super::state::{Body, NODES, Node, State, Tables, life, ordinal, uuid};

const SILENCE: u64 = 5_000;
const LONG: u64 = 60_000;

impl State {
    pub(super) fn observe(&self, tables: &Tables) -> Observed {
        let record = tables.records[usize::from(self.record)].clone();
        let instances = (0..NODES).map(|node| (ordinal(node), self.instance(node)));
        Observed {
            namespace: "db".to_owned(),
            consents: Vec::new(),
            by_hand: ByHand::default(),
            cluster: "shop".to_owned(),
            spec: Spec {
                replicas: 3,
                acknowledge: Acknowledge::Received,
                silence_milliseconds: SILENCE,
                rebuild: Rebuild::Auto,
                on_scale_down: OnScaleDown::Retain,
                keep_old_volume_seconds: 0,
                keep_archive_seconds: 0,
                adopts: false,
                mode: Mode::Run,
                when_short: WhenShort::Block,
                reads: Reads::Strict,
            },
            put_off: PutOff::default(),
            instances: instances.collect(),
            left: Seen::Present(Vec::new()),
            request: self.requested.then(|| Request {
                id: "r".to_owned(),
                to: Some(ordinal(1)),
            }),
            strange_request: None,
            unknown_annotations: Vec::new(),
            writers_led_to: None,
            is_rolling_out: false,
            record,
            waits: Waits::default(),
        }
    }

    fn instance(&self, index: usize) -> Instance {
        let node = &self.nodes[index];
        let agent = match self.linked(index, None) {
            true => Seen::Present(self.agent(index, node)),
            false => Seen::Unknown(Silence {
                milliseconds: LONG,
                why: "no answer".to_owned(),
            }),
        };
        Instance {
            pod: Seen::Present(Pod {
                uid: format!("p{index}"),
                deleting: false,
                ended: false,
                role: None,
                outdated: false,
                trouble: None,
                trouble_reason: None,
            }),
            claim: Seen::Present(Claim {
                uid: format!("c{index}"),
                generation: 0,
                served: true,
                kept: false,
                marked: false,
                deleting: false,
            }),
            agent,
            refusal: (node.refused > 0).then(|| Refusal {
                act: "Freeze".to_owned(),
                version: node.refused,
                message: "commits are waiting".to_owned(),
            }),
        }
    }

    fn agent(&self, index: usize, node: &Node) -> Agent {
        let said = node.said.as_deref().or(node.data.as_ref());
        let gated = || Mysqld::Gated {
            failed_starts: 0,
            message: None,
        };
        Agent {
            incarnation: life(node.life),
            seen_version: node.seen,
            self_fenced: node.self_fenced,
            not_strict: (0..8).filter(|e| node.not_strict & (1 << e) != 0).collect(),
            volume: match said {
                None => Volume::Empty,
                Some(body) => Volume::Data(self.on_disk(index, body)),
            },
            mysqld: match said.filter(|body| body.runs) {
                Some(body) => Mysqld::Running(self.server(index, body)),
                None => gated(),
            },
            terminating: false,
            room: Room::Enough,
            flush: None,
            archives: Vec::new(),
            resumed_alone: None,
            memory: Memory::Nothing,
            job: None,
            job_failure: None,
            settled_milliseconds: LONG,
            unanswered_milliseconds: 0,
            source_silent_milliseconds: self.silent(index),
        }
    }

    /// Returns the time since the receiver last received data from its source.
    fn silent(&self, index: usize) -> Option<u64> {
        let (source, _) = self.running(index)?.source?;
        let hears = self.running(source).is_some() && self.linked(index, Some(source));
        Some(if hears { 0 } else { LONG })
    }

    fn on_disk(&self, index: usize, body: &Body) -> OnDisk {
        OnDisk {
            uuid: Some(uuid(index)),
            binlog: self.gtids(body.log),
            relay: self.gtids(body.relay),
            tail: vec![Tail {
                gtids: self.gtids(body.log),
                order: Vec::new(),
                // Recovered, so that nothing is ever cut off here: what is proved is discarded.
                in_use: false,
                stopped: false,
            }],
            undo: None,
        }
    }

    fn server(&self, index: usize, body: &Body) -> Server {
        Server {
            as_of_version: body.obeyed,
            uuid: uuid(index),
            version: (9, 7, 4),
            executed: self.gtids(body.executed()),
            last_binlog: self.gtids(body.log),
            binlog_end: place(body.place(body.log)),
            access: body.access,
            semi_sync: (body.k > 0).then_some(body.k),
            relay_log: RelayLog::Written,
            waiters: body.waiting != 0,
            stalled: body.waiting != 0,
            replication: body.source.map(|(_, source)| Replication {
                source: Some(uuid(source)),
                receiver: body.receiver,
                applier: body.applier,
                retrieved: self.gtids(body.retrieved),
                position: place(body.position),
                semi_sync_enabled: body.acks_on,
                semi_sync_active: body.active,
                lag_seconds: Some(0),
                applier_waits: None,
                receiver_error: None,
                applier_error: None,
            }),
            drift: Vec::new(),
            filtered: None,
            outsiders: Vec::new(),
            app_ready: true,
            open_to: Some(
                (0..NODES)
                    .filter(|n| body.peers & (1 << n) != 0)
                    .map(ordinal)
                    .collect(),
            ),
        }
    }
}

fn place(offset: u8) -> Position {
    Position {
        file: u64::from(offset > 0),
        offset: u64::from(offset),
    }
}
