//! Formats an agent's report: its server, data directory and stored HA record.

use std::collections::BTreeSet;

use super::picture::Line;
use super::print::{member, set, uuid};
use crate::observed::{
    Access, Memory, OnDisk, Position, Receiver, RelayLog, Replication, Server, Tail, Undoing,
};
use crate::record::{Acknowledge, Ordinal};

pub(super) fn server(
    line: &mut Line,
    server: &Server,
    (seen, enforce): (u64, Acknowledge),
    there: &BTreeSet<Ordinal>,
) {
    line.value("running", uuid(server.uuid));
    line.gtids("executed", &server.executed);
    line.gtids("last-binlog", &server.last_binlog);
    match server.access {
        Access::Closed => {}
        Access::Reads => line.word("reads"),
        Access::Writes => line.word("writes"),
        Access::Opening => line.word("opening"),
    }
    line.value_if("k", server.semi_sync);
    line.value_if("end", position(server.binlog_end));
    line.word_if(server.waiters, "waiters");
    line.word_if(server.stalled, "stalled");
    if let Some(said) = &server.replication {
        replication(line, said);
    }
    line.unless("as-of", server.as_of_version, &seen);
    line.unless("patch", server.version.2, &4);
    let rest = match enforce {
        Acknowledge::Received => RelayLog::Written,
        Acknowledge::Fsynced => RelayLog::Fsynced,
    };
    if server.relay_log != rest {
        line.value("relay-log", relay_log(server.relay_log));
    }
    for drift in &server.drift {
        let key = if drift.dynamic { "drift" } else { "fixed" };
        line.value(key, format!("{}/{}/{}", drift.name, drift.have, drift.want));
    }
    line.value_if("filtered", server.filtered.as_ref());
    for account in &server.outsiders {
        line.value("outsider", account);
    }
    line.word_if(!server.app_ready, "no-app");
    match &server.open_to {
        None => line.value("open-to", "unknown"),
        Some(open) if open == there => {}
        Some(open) if open.is_empty() => line.value("open-to", "-"),
        Some(open) => {
            let open: Vec<String> = open.iter().map(ToString::to_string).collect();
            line.value("open-to", open.join(","));
        }
    }
}

fn relay_log(relay_log: RelayLog) -> &'static str {
    match relay_log {
        RelayLog::Written => "written",
        RelayLog::Settling => "settling",
        RelayLog::Fsynced => "fsynced",
    }
}

fn replication(line: &mut Line, replication: &Replication) {
    line.value_if("from", replication.source.map(uuid));
    line.gtids("retrieved", &replication.retrieved);
    match replication.receiver {
        Receiver::Yes => {}
        Receiver::Connecting => line.value("receiver", "connecting"),
        Receiver::No => line.value("receiver", "no"),
    }
    line.word_if(replication.semi_sync_enabled, "acks");
    line.word_if(!replication.applier, "applier-off");
    line.value_if("pos", position(replication.position));
    line.value_if("lag", replication.lag_seconds);
    line.quoted("applier-waits", replication.applier_waits.as_deref());
    line.quoted("receiver-error", replication.receiver_error.as_deref());
    line.quoted("applier-error", replication.applier_error.as_deref());
}

fn position(position: Position) -> Option<String> {
    let known = position != Position::default();
    known.then(|| format!("{}:{}", position.file, position.offset))
}

pub(super) fn disk(line: &mut Line, data: &OnDisk) {
    let server = data.uuid.map(uuid);
    line.value("gated", server.as_deref().unwrap_or("-"));
    line.gtids("binlog", &data.binlog);
    line.gtids("relay", &data.relay);
    let (last, older) = match data.tail.as_slice() {
        [] => (None, None),
        [last] => (Some(last), None),
        [.., older, last] => (Some(last), Some(older)),
    };
    line.value_if("older", older.map(|older| set(&older.gtids)));
    if let Some(Tail {
        gtids,
        order,
        in_use,
        stopped,
    }) = last
    {
        if order.is_empty() {
            line.gtids("tail", gtids);
            line.word_if(!gtids.is_empty(), "unordered");
        } else {
            let order: Vec<String> = order.iter().map(set).collect();
            line.value("tail", order.join(","));
        }
        line.word_if(*in_use, "crashed");
        line.word_if(*stopped, "stopped");
    }
    if let Some(undo) = &data.undo {
        let how = match undo.how {
            Undoing::Trim => "trim",
            Undoing::Discard => "discard",
        };
        let (whose, kept) = (uuid(undo.uuid), set(&undo.kept));
        line.value("undo", format!("{how}/{whose}/{}/{kept}", undo.epoch));
    }
}

pub(super) fn memory(memory: &Memory) -> Option<String> {
    let (told, enforce) = match memory {
        Memory::Nothing => return None,
        Memory::OfAnotherResource => return Some("other".to_owned()),
        Memory::Record { told, enforce } => (told, enforce),
    };
    let mut line = Line::default();
    line.value("e", told.epoch);
    line.unless("instances", told.instances, &3);
    line.value_if("primary", told.primary.as_ref().map(member));
    line.value("k", told.k);
    let ackers: Vec<String> = told.ackers.iter().map(member).collect();
    line.value("ackers", ackers.join(","));
    line.gtids("watermark", &told.watermark);
    line.value_if("transition", told.transition.as_ref());
    line.word_if(*enforce == Acknowledge::Fsynced, "fsynced");
    Some(line.to_string())
}
