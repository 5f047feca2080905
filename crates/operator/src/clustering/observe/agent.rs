//! Converts an agent's state from wire types to core types.

use gtid::GtidSet;
use k8s_openapi::jiff::Timestamp;
use katazuke_core::flush::Flush;
use katazuke_core::observed::{
    Access, Agent, Archive, Drift, Mysqld, OnDisk, Position, Receiver, RelayLog, Replication,
    Server, Tail, Undo, Undoing, Volume,
};
use katazuke_core::room::Room;
use wire::instance_of;

use super::{memory, ordinal};
use crate::agents::Fresh;

/// Returns the GTIDs that the agent reports on its volume.
pub(crate) fn received(cluster: &str, fresh: &Fresh) -> Option<GtidSet> {
    agent(cluster, &[], fresh, 0).received()
}

pub(super) fn agent(cluster: &str, uids: &[&str], fresh: &Fresh, now_seconds: u64) -> Agent {
    let state = &fresh.state;
    Agent {
        incarnation: state.incarnation.clone(),
        seen_version: state.seen.version,
        self_fenced: state.self_fenced.map(|stamp| stamp.version),
        not_strict: state.not_strict.iter().copied().collect(),
        volume: volume(&state.volume),
        mysqld: mysqld(cluster, &state.mysqld),
        terminating: state.terminating,
        // Progress changes constantly, so it is only exposed in the agent's metrics.
        job: state
            .job
            .as_ref()
            .map(|job| format!("{}: {}", job.kind, job.stage)),
        job_failure: state.job_failure.clone(),
        settled_milliseconds: fresh.settled_milliseconds,
        unanswered_milliseconds: fresh.unanswered_milliseconds,
        source_silent_milliseconds: fresh.source_silent_milliseconds,
        room: Room::of(state.disk.total_bytes, state.disk.free_bytes),
        flush: state.flush.as_ref().map(flush),
        archives: state
            .archives
            .iter()
            .map(|kept| archive(kept, now_seconds))
            .collect(),
        resumed_alone: state.alone.as_ref().and_then(resumed_alone),
        memory: memory::memory(cluster, uids, state),
    }
}

fn flush(flush: &wire::Flush) -> Flush {
    Flush {
        milliseconds: flush.milliseconds,
        since: time(flush.since_seconds).map_or("an unknown time".to_owned(), |at| at.to_string()),
    }
}

fn time(seconds: u64) -> Option<Timestamp> {
    Timestamp::from_second(i64::try_from(seconds).ok()?).ok()
}

/// Converts a rollback archive. Its age is unknown if its timestamp is in the future.
fn archive(kept: &wire::Archive, now_seconds: u64) -> Archive {
    Archive {
        name: kept.name.clone(),
        gtids: kept.gtids.clone(),
        age_seconds: kept.at_seconds.and_then(|at| now_seconds.checked_sub(at)),
    }
}

fn resumed_alone(alone: &wire::Alone) -> Option<String> {
    let stamp = alone.resumed?;
    let at = time(alone.resumed_at_seconds?)?;
    Some(format!(
        "at {at} (epoch {}, HA record version {})",
        stamp.epoch, stamp.version
    ))
}

fn volume(volume: &wire::Volume) -> Volume {
    match volume {
        wire::Volume::Locked => Volume::Locked,
        wire::Volume::Empty => Volume::Empty,
        wire::Volume::Partial {
            what: wire::JobKind::Initialise,
        } => Volume::PartialInitialise,
        wire::Volume::Partial {
            what: wire::JobKind::Clone | wire::JobKind::Discard,
        } => Volume::PartialClone,
        wire::Volume::Partial {
            what: what @ wire::JobKind::CatchUp,
        } => Volume::Unreadable(format!("unexpected marker for an incomplete {what} job")),
        wire::Volume::Data { on_disk } => Volume::Data(OnDisk {
            uuid: on_disk.uuid,
            binlog: on_disk.binlog.clone(),
            relay: on_disk.relay.clone(),
            tail: on_disk
                .tail
                .iter()
                .map(|tail| Tail {
                    gtids: tail.gtids.clone(),
                    order: tail.order.clone(),
                    in_use: tail.in_use,
                    stopped: tail.stopped || tail.unparsable,
                })
                .collect(),
            undo: on_disk.undo.as_ref().map(undo),
        }),
        wire::Volume::Unreadable { message } => Volume::Unreadable(message.clone()),
    }
}

fn undo(undo: &wire::Undo) -> Undo {
    Undo {
        uuid: undo.uuid,
        epoch: undo.epoch,
        kept: undo.kept.clone(),
        how: match undo.how {
            wire::Undoing::Trim => Undoing::Trim,
            wire::Undoing::Discard => Undoing::Discard,
        },
        why: undo.why.clone(),
    }
}

fn mysqld(cluster: &str, mysqld: &wire::Mysqld) -> Mysqld {
    match mysqld {
        wire::Mysqld::Gated { last_exit } => Mysqld::Gated {
            failed_starts: last_exit.as_ref().map_or(0, |exit| exit.failed_starts),
            message: last_exit.as_ref().and_then(|exit| exit.message.clone()),
        },
        wire::Mysqld::Starting => Mysqld::Starting,
        wire::Mysqld::Running { server } => Mysqld::Running(self::server(cluster, server)),
    }
}

fn server(cluster: &str, server: &wire::Server) -> Server {
    Server {
        as_of_version: server.as_of.version,
        uuid: server.uuid,
        version: version(&server.version),
        executed: server.executed.clone(),
        last_binlog: server.last_binlog_gtids.clone(),
        binlog_end: position(&server.binlog_end),
        access: match (server.read_only, server.offline) {
            (true, true) => Access::Closed,
            (true, false) => Access::Reads,
            (false, false) => Access::Writes,
            (false, true) => Access::Opening,
        },
        semi_sync: server.semi_sync.enabled.then_some(server.semi_sync.k),
        relay_log: match server.relay_log {
            wire::RelayLog::Written => RelayLog::Written,
            wire::RelayLog::Settling => RelayLog::Settling,
            wire::RelayLog::Fsynced => RelayLog::Fsynced,
        },
        waiters: server.semi_sync.waiting > 0,
        stalled: server.semi_sync.stalled,
        replication: server.replication.as_ref().map(replication),
        drift: server
            .drift
            .iter()
            .map(|drift| Drift {
                name: drift.name.clone(),
                have: drift.have.clone(),
                want: drift.want.clone(),
                dynamic: !drift.restart,
            })
            .collect(),
        filtered: server.filtered.clone(),
        outsiders: server.outsiders.clone(),
        app_ready: server.app_ready,
        open_to: server.open_to.as_ref().map(|open| {
            // Ignore names outside this cluster. Names from an older volume generation still count,
            // because a server running on that volume could acknowledge.
            open.iter()
                .filter_map(|peer| ordinal(cluster, instance_of(peer)))
                .collect()
        }),
    }
}

fn replication(replication: &wire::Replication) -> Replication {
    Replication {
        source: replication.source,
        receiver: match replication.receiver {
            wire::Receiver::Yes => Receiver::Yes,
            wire::Receiver::Connecting => Receiver::Connecting,
            wire::Receiver::No => Receiver::No,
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

fn position(position: &wire::BinlogPosition) -> Position {
    Position {
        file: position.file,
        offset: position.offset,
    }
}

/// Parses `9.7.4-debug` as `(9, 7, 4)`. A non-numeric part becomes 0; elections prefer the lowest
/// version.
fn version(text: &str) -> (u16, u16, u16) {
    let mut parts = text.split('.').map(|part| {
        let digits: String = part.chars().take_while(char::is_ascii_digit).collect();
        digits.parse().unwrap_or(0)
    });
    let mut next = || parts.next().unwrap_or(0);
    (next(), next(), next())
}
