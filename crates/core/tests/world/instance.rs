//! The behavior of agents and MySQL servers in the cluster model.

use gtid::{Gtid, GtidSet, Uuid};
use katazuke_core::observed::{
    Agent, BinlogCoordinates, BinlogSummary, ClientAccess, DataDirState, Mysqld, ReceiverState,
    RelayLogDurability, Replication, Server, Volume,
};
use katazuke_core::{AgentCommand, Version};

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
fn binlog_order(binlog: &GtidSet) -> Vec<GtidSet> {
    let intervals = binlog.intervals();
    let to_set = |(uuid, _, interval): (Uuid, _, _)| {
        let mut set = GtidSet::new();
        set.insert_interval(uuid, None, interval);
        set
    };
    intervals.map(to_set).collect()
}

/// Simulates a mysqld crash, leaving its GTIDs in the data directory.
pub(super) fn crash_mysqld(agent: &mut Agent) {
    if let Mysqld::Running(server) = &agent.mysqld {
        let relay = server
            .replication
            .as_ref()
            .map(|r| r.retrieved.clone())
            .unwrap_or_default();
        agent.volume = Volume::Data(DataDirState {
            uuid: Some(server.uuid),
            binlog: server.executed.union(&server.last_binlog),
            relay,
            last_binlogs: vec![BinlogSummary {
                gtids: server.executed.union(&server.last_binlog),
                order: binlog_order(&server.executed.union(&server.last_binlog)),
                in_use: true,
                stopped: false,
            }],
            rollback: None,
        });
    }
    agent.mysqld = Mysqld::Stopped {
        failed_starts: 0,
        message: None,
    };
    agent.source_silent_milliseconds = None;
    agent.unchanged_milliseconds = 0;
}

pub(super) fn tick_agent(agent: &mut Agent, sources: &[Server], applies: bool) {
    agent.unchanged_milliseconds += 1_000;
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
        (Some(_), ReceiverState::Yes) => Some(0),
        (_, _) => Some(agent.source_silent_milliseconds.unwrap_or(0) + 1_000),
    };
    if let (Some(source), ReceiverState::Yes) = (source, replication.receiver) {
        replication.retrieved = replication.retrieved.union(&source.executed);
        replication.position = source.binlog_end;
        if replication.applier && applies {
            server.executed = server.executed.union(&replication.retrieved);
        }
    }
}

pub(super) fn start_mysqld(agent: &mut Agent) {
    let Volume::Data(data) = &agent.volume else {
        panic!("cannot start mysqld without data")
    };
    agent.mysqld = Mysqld::Running(Server {
        as_of_version: agent.seen_version,
        uuid: data.uuid.unwrap(),
        version: (9, 7, 4),
        executed: data.binlog.clone(),
        last_binlog: GtidSet::new(),
        purged: GtidSet::new(),
        binlog_end: BinlogCoordinates {
            file: 2,
            offset: 200,
        },
        access: ClientAccess::Closed,
        semi_sync: None,
        relay_log: RelayLogDurability::Written,
        has_waiting_commits: false,
        stalled: false,
        replication: None,
        drift: Vec::new(),
        filtered: None,
        external_replica_accounts: Vec::new(),
        app_ready: false,
        donating: false,
        warmup: None,
        source: None,
        peer_check: None,
        unlocked_accounts: None,
    });
}

pub(super) fn set_data_dir(agent: &mut Agent, uuid: Uuid, binlog: GtidSet) {
    let last_binlogs = vec![BinlogSummary {
        gtids: binlog.clone(),
        order: binlog_order(&binlog),
        in_use: false,
        stopped: false,
    }];
    agent.volume = Volume::Data(DataDirState {
        uuid: Some(uuid),
        binlog,
        relay: GtidSet::new(),
        last_binlogs,
        rollback: None,
    });
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "other commands go to the server"
)]
pub(super) fn run_agent_command(
    agent: &mut Agent,
    command: AgentCommand,
    version: Version,
    new_uuid: Uuid,
    donor: Option<GtidSet>,
) {
    match command {
        AgentCommand::Initialize => return set_data_dir(agent, new_uuid, GtidSet::new()),
        AgentCommand::Clone { .. } => {
            return set_data_dir(agent, new_uuid, donor.unwrap_or_default());
        }
        AgentCommand::Boot | AgentCommand::Resume | AgentCommand::RenewUuid => {
            return start_mysqld(agent);
        }
        AgentCommand::FenceSelf | AgentCommand::Stop => {
            agent.self_fenced = Some(version);
            return crash_mysqld(agent);
        }
        AgentCommand::TruncateBinlog { epoch: _, kept } => {
            let Volume::Data(data) = &agent.volume else {
                panic!("cannot truncate the binlog without data")
            };
            let retained = data.binlog.intersect(&kept);
            set_data_dir(agent, new_uuid, retained);
            return start_mysqld(agent);
        }
        AgentCommand::Discard { .. } => {
            agent.volume = Volume::Empty;
            return;
        }
        _ => {}
    }
    let Mysqld::Running(server) = &mut agent.mysqld else {
        return;
    };
    run_server_command(server, command);
    server.as_of_version = version;
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "other commands change no modeled state"
)]
fn run_server_command(server: &mut Server, command: AgentCommand) {
    match command {
        AgentCommand::StartReplication {
            source_uuid,
            within,
            acknowledge,
            ..
        } => {
            assert!(
                within.contains(&server.received()),
                "replication was started with errant transactions"
            );
            server.semi_sync = None;
            server.replication = Some(Replication {
                source: Some(source_uuid),
                receiver: ReceiverState::Yes,
                applier: true,
                retrieved: GtidSet::new(),
                position: BinlogCoordinates::default(),
                semi_sync_enabled: acknowledge,
                semi_sync_active: acknowledge,
                lag_seconds: Some(0),
                relay_log_full: false,
                blocks_readers: false,
                applier_lock_wait: None,
                receiver_error: None,
                applier_error: None,
            });
        }
        AgentCommand::Admit { .. } => set_acks(server, true),
        AgentCommand::Fence => {
            set_acks(server, false);
            if let Some(replication) = &mut server.replication {
                replication.receiver = ReceiverState::No;
            }
        }
        AgentCommand::CatchUp => server.executed = server.received(),
        AgentCommand::Promote { until, k } => {
            assert!(server.executed.contains(&until));
            server.replication = None;
            server.access = ClientAccess::Closed;
            server.semi_sync = (k > 0).then_some(k);
        }
        AgentCommand::SemiSync { k } => server.semi_sync = (k > 0).then_some(k),
        AgentCommand::Open { k } => {
            assert_eq!(server.semi_sync, (k > 0).then_some(k));
            server.access = ClientAccess::Writes;
        }
        AgentCommand::CloseReads => server.access = ClientAccess::Closed,
        AgentCommand::ServeReads | AgentCommand::OpenReads | AgentCommand::Freeze { .. } => {
            server.access = ClientAccess::Reads;
        }
        AgentCommand::EnsureApp => {
            let gtid = next_gtid(server);
            server.executed.insert(gtid);
            server.binlog_end.offset += 100;
            server.app_ready = true;
        }
        AgentCommand::CommitEmpty { gtids } => server.executed = server.executed.union(&gtids),
        AgentCommand::DiscardRelayLogs { .. } => server.replication = None,
        _ => {}
    }
}

fn set_acks(server: &mut Server, on: bool) {
    if let Some(replication) = &mut server.replication {
        replication.semi_sync_enabled = on;
        replication.semi_sync_active = on;
    }
}
