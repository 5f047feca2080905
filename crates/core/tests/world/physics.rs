//! The behavior of agents and MySQL servers in the cluster model.

use gtid::{Gtid, GtidSet, Uuid};
use katazuke_core::Directive;
use katazuke_core::observed::{
    Access, Agent, Mysqld, OnDisk, Position, Receiver, RelayLog, Replication, Server, Tail, Volume,
};

pub(super) fn next_gtid(server: &Server) -> Gtid {
    #[expect(clippy::cast_possible_truncation, reason = "tests write few GTIDs")]
    let number = server
        .executed
        .union(&server.last_binlog)
        .only(server.uuid)
        .count() as u64
        + 1;
    format!("{}:{number}", server.uuid).parse().unwrap()
}

/// A binlog order in which each server's transactions are contiguous.
fn order(binlog: &GtidSet) -> Vec<GtidSet> {
    let intervals = binlog.intervals();
    let alone = |(uuid, _, interval): (Uuid, _, _)| {
        let mut set = GtidSet::new();
        set.insert_interval(uuid, None, interval);
        set
    };
    intervals.map(alone).collect()
}

/// Simulates a mysqld crash, leaving its GTIDs in the data directory.
pub(super) fn gate(agent: &mut Agent) {
    if let Mysqld::Running(server) = &agent.mysqld {
        let relay = server
            .replication
            .as_ref()
            .map(|r| r.retrieved.clone())
            .unwrap_or_default();
        agent.volume = Volume::Data(OnDisk {
            uuid: Some(server.uuid),
            binlog: server.executed.union(&server.last_binlog),
            relay,
            tail: vec![Tail {
                gtids: server.executed.union(&server.last_binlog),
                order: order(&server.executed.union(&server.last_binlog)),
                in_use: true,
                stopped: false,
            }],
            undo: None,
        });
    }
    agent.mysqld = Mysqld::Gated {
        failed_starts: 0,
        message: None,
    };
    agent.source_silent_milliseconds = None;
    agent.settled_milliseconds = 0;
}

pub(super) fn tick_agent(agent: &mut Agent, sources: &[Server], applies: bool) {
    agent.settled_milliseconds += 1_000;
    let seen_version = agent.seen_version;
    let Mysqld::Running(server) = &mut agent.mysqld else {
        return;
    };
    server.as_of_version = seen_version;
    let Some(replication) = &mut server.replication else {
        return;
    };
    let source = sources
        .iter()
        .find(|source| Some(source.uuid) == replication.source);
    agent.source_silent_milliseconds = match (&source, replication.receiver) {
        (Some(_), Receiver::Yes) => Some(0),
        (_, _) => Some(agent.source_silent_milliseconds.unwrap_or(0) + 1_000),
    };
    if let (Some(source), Receiver::Yes) = (source, replication.receiver) {
        replication.retrieved = replication.retrieved.union(&source.executed);
        replication.position = source.binlog_end;
        if replication.applier && applies {
            server.executed = server.executed.union(&replication.retrieved);
        }
    }
}

pub(super) fn boot(agent: &mut Agent) {
    let Volume::Data(data) = &agent.volume else {
        panic!("cannot start mysqld without data")
    };
    agent.mysqld = Mysqld::Running(Server {
        as_of_version: agent.seen_version,
        uuid: data.uuid.unwrap(),
        version: (9, 7, 4),
        executed: data.binlog.clone(),
        last_binlog: GtidSet::new(),
        binlog_end: Position {
            file: 2,
            offset: 200,
        },
        access: Access::Closed,
        semi_sync: None,
        relay_log: RelayLog::Written,
        waiters: false,
        stalled: false,
        replication: None,
        drift: Vec::new(),
        filtered: None,
        outsiders: Vec::new(),
        app_ready: false,
        open_to: None,
    });
}

pub(super) fn data(agent: &mut Agent, uuid: Uuid, binlog: GtidSet) {
    let tail = vec![Tail {
        gtids: binlog.clone(),
        order: order(&binlog),
        in_use: false,
        stopped: false,
    }];
    agent.volume = Volume::Data(OnDisk {
        uuid: Some(uuid),
        binlog,
        relay: GtidSet::new(),
        tail,
        undo: None,
    });
}

pub(super) fn obey(
    agent: &mut Agent,
    directive: Directive,
    version: u64,
    fresh: Uuid,
    donor: Option<GtidSet>,
) {
    match directive {
        Directive::Initialise => return data(agent, fresh, GtidSet::new()),
        Directive::Clone { .. } => return data(agent, fresh, donor.unwrap_or_default()),
        Directive::Boot | Directive::Resume | Directive::RenewUuid => return boot(agent),
        Directive::FenceSelf | Directive::Stop => {
            agent.self_fenced = Some(version);
            return gate(agent);
        }
        Directive::Trim { epoch: _, kept } => {
            let Volume::Data(trimmed) = &agent.volume else {
                panic!("cannot truncate the binlog without data")
            };
            let left = trimmed.binlog.intersect(&kept);
            data(agent, fresh, left);
            return boot(agent);
        }
        Directive::Discard { .. } => {
            agent.volume = Volume::Empty;
            return;
        }
        Directive::Follow { .. }
        | Directive::Admit { .. }
        | Directive::Fence
        | Directive::CatchUp
        | Directive::Promote { .. }
        | Directive::SemiSync { .. }
        | Directive::Open { .. }
        | Directive::ServeReads
        | Directive::OpenReads
        | Directive::CloseReads
        | Directive::Freeze { .. }
        | Directive::DiscardRelayLogs { .. }
        | Directive::EnsureApp
        | Directive::PutBack { .. }
        | Directive::DropArchive { .. }
        | Directive::Enforce => {}
    }
    let Mysqld::Running(server) = &mut agent.mysqld else {
        return;
    };
    tell(server, directive);
    server.as_of_version = version;
}

fn tell(server: &mut Server, directive: Directive) {
    match directive {
        Directive::Follow {
            source_uuid,
            within,
            ..
        } => {
            assert!(
                within.contains(&server.received()),
                "Follow with an errant set"
            );
            server.semi_sync = None;
            server.replication = Some(Replication {
                source: Some(source_uuid),
                receiver: Receiver::Yes,
                applier: true,
                retrieved: GtidSet::new(),
                position: Position::default(),
                semi_sync_enabled: false,
                semi_sync_active: false,
                lag_seconds: Some(0),
                applier_waits: None,
                receiver_error: None,
                applier_error: None,
            });
        }
        Directive::Admit { .. } => acks(server, true),
        Directive::Fence => {
            acks(server, false);
            if let Some(replication) = &mut server.replication {
                replication.receiver = Receiver::No;
            }
        }
        Directive::CatchUp => server.executed = server.received(),
        Directive::Promote { until, k } => {
            assert!(server.executed.contains(&until));
            server.replication = None;
            server.access = Access::Closed;
            server.semi_sync = (k > 0).then_some(k);
        }
        Directive::SemiSync { k } => server.semi_sync = (k > 0).then_some(k),
        Directive::Open { k } => {
            assert_eq!(server.semi_sync, (k > 0).then_some(k));
            server.access = Access::Writes;
        }
        Directive::CloseReads => server.access = Access::Closed,
        Directive::ServeReads | Directive::OpenReads | Directive::Freeze { .. } => {
            server.access = Access::Reads;
        }
        Directive::EnsureApp => {
            let gtid = next_gtid(server);
            server.executed.insert(gtid);
            server.binlog_end.offset += 100;
            server.app_ready = true;
        }
        Directive::DiscardRelayLogs { .. } => server.replication = None,
        Directive::Initialise
        | Directive::Clone { .. }
        | Directive::Boot
        | Directive::Resume
        | Directive::RenewUuid
        | Directive::FenceSelf
        | Directive::Stop
        | Directive::Trim { .. }
        | Directive::PutBack { .. }
        | Directive::DropArchive { .. }
        | Directive::Enforce
        | Directive::Discard { .. } => {}
    }
}

fn acks(server: &mut Server, on: bool) {
    if let Some(replication) = &mut server.replication {
        replication.semi_sync_enabled = on;
        replication.semi_sync_active = on;
    }
}
