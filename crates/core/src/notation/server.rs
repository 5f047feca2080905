//! Parses the state of a running server.

use std::collections::BTreeSet;

use super::parse::{ordinal, uuid};
use super::words::{Result, Words};
use crate::observed::{Access, Drift, Position, Receiver, RelayLog, Replication, Server};
use crate::record::{Acknowledge, Ordinal};

pub(super) fn server(words: &Words, seen_version: u64, level: Acknowledge) -> Result<Server> {
    let access = match (
        words.has("writes"),
        words.has("reads"),
        words.has("opening"),
    ) {
        (true, _, _) => Access::Writes,
        (_, true, _) => Access::Reads,
        (_, _, true) => Access::Opening,
        (false, false, false) => Access::Closed,
    };
    let executed = words.gtids("executed")?;
    let k: u32 = words.number("k", 0)?;
    Ok(Server {
        as_of_version: words.number("as-of", seen_version)?,
        uuid: uuid(words.get("running").unwrap_or_default())?,
        version: (9, 7, words.number("patch", 4)?),
        last_binlog: words.gtids("last-binlog")?,
        executed,
        binlog_end: position(words.get("end"))?,
        access,
        semi_sync: (k > 0).then_some(k),
        relay_log: relay_log(words, level)?,
        waiters: words.has("waiters"),
        stalled: words.has("stalled"),
        replication: words
            .get("from")
            .map(|from| replication(words, from))
            .transpose()?,
        drift: drifts(words)?,
        filtered: words.get("filtered").map(str::to_owned),
        outsiders: words
            .all("outsider")
            .into_iter()
            .map(str::to_owned)
            .collect(),
        app_ready: !words.has("no-app"),
        open_to: open_to(words)?,
    })
}

fn relay_log(words: &Words, level: Acknowledge) -> Result<RelayLog> {
    match (words.get("relay-log"), level) {
        (None, Acknowledge::Received) | (Some("written"), _) => Ok(RelayLog::Written),
        (None, Acknowledge::Fsynced) | (Some("fsynced"), _) => Ok(RelayLog::Fsynced),
        (Some("settling"), _) => Ok(RelayLog::Settling),
        (Some(other), _) => Err(format!("unknown relay-log value `{other}`")),
    }
}

/// Parses each `drift=sync_binlog/0/1`, and `fixed=` for variables that need a restart.
fn drifts(words: &Words) -> Result<Vec<Drift>> {
    let read = |dynamic: bool, text: &str| match text.split('/').collect::<Vec<_>>()[..] {
        [name, have, want] => Ok(Drift {
            name: name.to_owned(),
            have: have.to_owned(),
            want: want.to_owned(),
            dynamic,
        }),
        _ => Err(format!(
            "invalid drift `{text}`: expected name/actual/required"
        )),
    };
    let dynamic = words.all("drift").into_iter().map(|text| read(true, text));
    let fixed = words.all("fixed").into_iter().map(|text| read(false, text));
    dynamic.chain(fixed).collect()
}

/// A placeholder that is replaced by the listed instances after all lines are parsed.
pub(super) fn everybody() -> BTreeSet<Ordinal> {
    (0..9).map(Ordinal).collect()
}

/// Parses `open-to=1,2`, `open-to=-` (none) or `open-to=unknown`. The default is all instances.
fn open_to(words: &Words) -> Result<Option<BTreeSet<Ordinal>>> {
    match words.get("open-to") {
        None => Ok(Some(everybody())),
        Some("unknown") => Ok(None),
        Some("-") => Ok(Some(BTreeSet::new())),
        Some(list) => list
            .split(',')
            .map(ordinal)
            .collect::<Result<_>>()
            .map(Some),
    }
}

fn replication(words: &Words, from: &str) -> Result<Replication> {
    let receiver = match words.get("receiver") {
        None | Some("yes") => Receiver::Yes,
        Some("connecting") => Receiver::Connecting,
        Some("no") => Receiver::No,
        Some(other) => return Err(format!("unknown receiver state `{other}`")),
    };
    let acks = words.has("acks");
    Ok(Replication {
        source: Some(uuid(from)?),
        receiver,
        applier: !words.has("applier-off"),
        retrieved: words.gtids("retrieved")?,
        position: position(words.get("pos"))?,
        semi_sync_enabled: acks,
        semi_sync_active: acks && receiver == Receiver::Yes,
        lag_seconds: words
            .get("lag")
            .map(str::parse)
            .transpose()
            .map_err(|_| "invalid number in lag=")?,
        applier_waits: words.get("applier-waits").map(str::to_owned),
        receiver_error: words.get("receiver-error").map(str::to_owned),
        applier_error: words.get("applier-error").map(str::to_owned),
    })
}

/// Parses `file:offset`, such as `2:500`.
fn position(text: Option<&str>) -> Result<Position> {
    let Some(text) = text else {
        return Ok(Position::default());
    };
    let (file, offset) = text
        .split_once(':')
        .ok_or_else(|| format!("invalid binlog position `{text}`: expected file:offset"))?;
    let number = |text: &str| text.parse().map_err(|_| format!("invalid number `{text}`"));
    Ok(Position {
        file: number(file)?,
        offset: number(offset)?,
    })
}
