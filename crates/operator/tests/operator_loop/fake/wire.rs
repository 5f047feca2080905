//! Converts between the simulator's core types and wire types, preserving every field that the
//! operator reads.

use katazuke_core::Directive;
use katazuke_core::alone::Told;
use katazuke_core::observed::{
    Access, Agent, Memory, Mysqld, Position, Receiver, RelayLog, Replication, Server, Undoing,
    Volume,
};
use katazuke_core::record::{Acknowledge, Member, Ordinal};
use wire::{Act, AgentState, BinlogPosition, Order, Refusal, Stamp};

/// Identifies the agent that reports a state.
pub(crate) struct Speaker {
    pub(crate) instance: String,
    pub(crate) cluster_uid: String,
    pub(crate) sequence: u64,
}

pub(crate) fn state(speaker: Speaker, agent: &Agent) -> AgentState {
    let cluster = speaker.instance.rsplit_once('-').unwrap().0.to_owned();
    let told = remembered(&agent.memory, &cluster, &speaker.cluster_uid);
    AgentState {
        instance: speaker.instance,
        agent_version: "model".to_owned(),
        cluster_uid: speaker.cluster_uid,
        incarnation: agent.incarnation.clone(),
        sequence: speaker.sequence,
        seen: Stamp {
            version: agent.seen_version,
            epoch: epoch(&agent.memory),
        },
        self_fenced: agent.self_fenced.map(stamp),
        not_strict: agent.not_strict.iter().copied().collect(),
        volume: volume(&agent.volume),
        mysqld: mysqld(&agent.mysqld, &cluster),
        terminating: agent.terminating,
        job: agent.job.as_deref().map(job),
        job_failure: agent.job_failure.clone(),
        disk: wire::Disk::default(),
        flush: None,
        archives: Vec::new(),
        // Of a resumption without an operator only the words are modelled.
        alone: None,
        told,
    }
}

fn epoch(memory: &Memory) -> u64 {
    match memory {
        Memory::Record { told, enforce: _ } => told.epoch,
        Memory::Nothing | Memory::OfAnotherResource => 0,
    }
}

/// Converts the topology that the agent has persisted.
fn remembered(memory: &Memory, cluster: &str, cluster_uid: &str) -> Option<Box<wire::Told>> {
    let Memory::Record { told, enforce } = memory else {
        return None;
    };
    let member = |member: &Member| wire::Member {
        instance: format!("{cluster}-{}", member.ordinal),
        uuid: member.uuid,
        incarnation: member.incarnation.clone(),
        host: String::new(),
        port: wire::layout::AGENT_PORT,
    };
    Some(Box::new(wire::Told {
        cluster_uid: cluster_uid.to_owned(),
        acknowledge: match enforce {
            Acknowledge::Received => wire::Acknowledge::Received,
            Acknowledge::Fsynced => wire::Acknowledge::Fsynced,
        },
        topology: wire::Topology {
            instances: told.instances,
            primary: told.primary.as_ref().map(member),
            k: told.k,
            ackers: told.ackers.iter().map(member).collect(),
            watermark: told.watermark.clone(),
            transition: told.transition.clone(),
        },
    }))
}

fn stamp(version: u64) -> Stamp {
    Stamp { version, epoch: 0 }
}

fn job(name: &str) -> wire::Job {
    let kind = match name {
        "Initialise" => wire::JobKind::Initialise,
        "Clone" => wire::JobKind::Clone,
        other => panic!("{other}"),
    };
    wire::Job {
        kind,
        stage: "under way".to_owned(),
        percent: None,
    }
}

fn volume(volume: &Volume) -> wire::Volume {
    match volume {
        Volume::Locked => wire::Volume::Locked,
        Volume::Empty => wire::Volume::Empty,
        Volume::PartialInitialise => wire::Volume::Partial {
            what: wire::JobKind::Initialise,
        },
        Volume::PartialClone => wire::Volume::Partial {
            what: wire::JobKind::Clone,
        },
        Volume::Data(on_disk) => wire::Volume::Data {
            on_disk: wire::OnDisk {
                uuid: on_disk.uuid,
                binlog: on_disk.binlog.clone(),
                relay: on_disk.relay.clone(),
                tail: on_disk.tail.iter().map(tail).collect(),
                undo: on_disk.undo.as_ref().map(undo),
            },
        },
        Volume::Unreadable(message) => wire::Volume::Unreadable {
            message: message.clone(),
        },
    }
}

fn undo(undo: &katazuke_core::observed::Undo) -> wire::Undo {
    wire::Undo {
        uuid: undo.uuid,
        epoch: undo.epoch,
        kept: undo.kept.clone(),
        how: match undo.how {
            Undoing::Trim => wire::Undoing::Trim,
            Undoing::Discard => wire::Undoing::Discard,
        },
        why: undo.why.clone(),
    }
}

fn tail(tail: &katazuke_core::observed::Tail) -> wire::Tail {
    wire::Tail {
        file: String::new(),
        gtids: tail.gtids.clone(),
        order: tail.order.clone(),
        in_use: tail.in_use,
        stopped: tail.stopped,
        unparsable: false,
    }
}

fn mysqld(mysqld: &Mysqld, cluster: &str) -> wire::Mysqld {
    match mysqld {
        Mysqld::Gated {
            failed_starts,
            message,
        } => wire::Mysqld::Gated {
            last_exit: (*failed_starts > 0 || message.is_some()).then(|| wire::Exit {
                code: None,
                signal: None,
                message: message.clone(),
                failed_starts: *failed_starts,
            }),
        },
        Mysqld::Starting => wire::Mysqld::Starting,
        Mysqld::Running(server) => wire::Mysqld::Running {
            server: Box::new(self::server(server, cluster)),
        },
    }
}

fn server(server: &Server, cluster: &str) -> wire::Server {
    let name = |ordinal: &Ordinal| format!("{cluster}-{ordinal}");
    let (major, minor, patch) = server.version;
    wire::Server {
        as_of: stamp(server.as_of_version),
        uuid: server.uuid,
        version: format!("{major}.{minor}.{patch}"),
        executed: server.executed.clone(),
        read_only: matches!(server.access, Access::Closed | Access::Reads),
        offline: matches!(server.access, Access::Closed | Access::Opening),
        binlog_end: position(&server.binlog_end),
        last_binlog_gtids: server.last_binlog.clone(),
        semi_sync: wire::SemiSyncSource {
            enabled: server.semi_sync.is_some(),
            k: server.semi_sync.unwrap_or(0),
            waiting: u32::from(server.waiters),
            no_tx: 0,
            stalled: false,
        },
        replication: server.replication.as_ref().map(replication),
        drift: Vec::new(),
        filtered: None,
        outsiders: Vec::new(),
        open_to: server
            .open_to
            .as_ref()
            .map(|open| open.iter().map(name).collect()),
        relay_log: match server.relay_log {
            RelayLog::Written => wire::RelayLog::Written,
            RelayLog::Settling => wire::RelayLog::Settling,
            RelayLog::Fsynced => wire::RelayLog::Fsynced,
        },
        clients: 0,
        app_ready: server.app_ready,
    }
}

fn replication(replication: &Replication) -> wire::Replication {
    wire::Replication {
        source: replication.source,
        host: String::new(),
        receiver: match replication.receiver {
            Receiver::Yes => wire::Receiver::Yes,
            Receiver::Connecting => wire::Receiver::Connecting,
            Receiver::No => wire::Receiver::No,
        },
        applier: replication.applier,
        retrieved: replication.retrieved.clone(),
        position: position(&replication.position),
        semi_sync_enabled: replication.semi_sync_enabled,
        semi_sync_active: replication.semi_sync_active,
        lag_seconds: replication.lag_seconds,
        applier_waits: replication.applier_waits.clone(),
        receiver_error: replication.receiver_error.clone(),
        applier_error: replication.applier_error.clone(),
    }
}

fn position(position: &Position) -> BinlogPosition {
    BinlogPosition {
        file: position.file,
        offset: position.offset,
    }
}

/// Extracts the topology from a command.
pub(crate) fn told(order: &Order) -> Told {
    let topology = order.topology.clone().unwrap();
    let member = |member: wire::Member| Member {
        ordinal: ordinal(&member.instance),
        uuid: member.uuid,
        incarnation: member.incarnation,
    };
    Told {
        version: order.stamp.version,
        epoch: order.stamp.epoch,
        instances: topology.instances,
        primary: topology.primary.map(member),
        k: topology.k,
        ackers: topology.ackers.into_iter().map(member).collect(),
        watermark: topology.watermark,
        transition: topology.transition,
    }
}

pub(crate) fn acknowledge(level: wire::Acknowledge) -> Acknowledge {
    match level {
        wire::Acknowledge::Received => Acknowledge::Received,
        wire::Acknowledge::Fsynced => Acknowledge::Fsynced,
    }
}

/// `2` in `shop-2`.
pub(crate) fn ordinal(instance: &str) -> Ordinal {
    Ordinal(instance.rsplit_once('-').unwrap().1.parse().unwrap())
}

pub(crate) fn directive(act: &Act) -> Directive {
    match act {
        Act::Initialise => Directive::Initialise,
        Act::Clone { donor } => Directive::Clone {
            donor: ordinal(&donor.instance),
            donor_uuid: donor.uuid,
        },
        Act::Boot => Directive::Boot,
        Act::Resume => Directive::Resume,
        Act::Follow { source, within } => Directive::Follow {
            source: ordinal(&source.instance),
            source_uuid: source.uuid,
            within: within.clone(),
        },
        Act::Admit { source } => Directive::Admit {
            source_uuid: *source,
        },
        Act::Fence => Directive::Fence,
        Act::FenceSelf => Directive::FenceSelf,
        Act::CatchUp => Directive::CatchUp,
        Act::Promote { until, k } => Directive::Promote {
            until: until.clone(),
            k: *k,
        },
        Act::SemiSync { k } => Directive::SemiSync { k: *k },
        Act::Open { k } => Directive::Open { k: *k },
        Act::ServeReads => Directive::ServeReads,
        Act::CloseReads => Directive::CloseReads,
        Act::OpenReads => Directive::OpenReads,
        Act::Peers => Directive::Enforce,
        Act::PutBack { settings } => Directive::PutBack {
            settings: settings.clone(),
        },
        Act::Freeze {
            id,
            wait_milliseconds,
        } => Directive::Freeze {
            id: id.clone(),
            wait_milliseconds: *wait_milliseconds,
        },
        Act::Stop => Directive::Stop,
        Act::Trim { epoch, kept } => Directive::Trim {
            epoch: *epoch,
            kept: kept.clone(),
        },
        Act::Discard { epoch, kept } => Directive::Discard {
            epoch: *epoch,
            kept: kept.clone(),
        },
        Act::RenewUuid => Directive::RenewUuid,
        Act::DiscardRelayLogs { kept } => Directive::DiscardRelayLogs { kept: kept.clone() },
        Act::DropArchive {
            name,
            gtids,
            older_than_seconds,
        } => Directive::DropArchive {
            name: name.clone(),
            gtids: gtids.clone(),
            older_than_seconds: *older_than_seconds,
        },
        Act::EnsureApp => Directive::EnsureApp,
        other @ Act::Kill => panic!("{other:?} is never ordered"),
    }
}

/// Whether the real agent runs this command in the background.
pub(crate) fn is_long(act: &Act) -> bool {
    matches!(
        act,
        Act::Initialise | Act::Clone { .. } | Act::CatchUp | Act::Trim { .. }
    )
}

pub(crate) fn refusal(words: &str) -> Refusal {
    if words.contains("was seen") {
        Refusal::Stale
    } else if words.contains("another server") {
        Refusal::NotMe
    } else if words.contains("not covered") {
        Refusal::Errant
    } else {
        Refusal::WrongState
    }
}
