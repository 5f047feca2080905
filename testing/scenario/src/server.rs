//! Parses the state of a running server.

use std::collections::BTreeSet;

use crate::tokens::{Result, Tokens};
use crate::{parse_ordinal, parse_uuid};
use katazuke_core::observed::{
    BinlogCoordinates, ClientAccess, ReceiverState, RelayLogDurability, Replication,
    ReplicationError, Server, SettingDrift, Warmup,
};
use katazuke_core::record::{DurabilityLevel, Ordinal, Version};

pub(crate) fn parse_server(
    tokens: &Tokens,
    seen_version: Version,
    level: DurabilityLevel,
) -> Result<Server> {
    let access = match (
        tokens.has("writes"),
        tokens.has("reads"),
        tokens.has("opening"),
    ) {
        (true, _, _) => ClientAccess::Writes,
        (_, true, _) => ClientAccess::Reads,
        (_, _, true) => ClientAccess::Opening,
        (false, false, false) => ClientAccess::Closed,
    };
    let executed = tokens.gtids("executed")?;
    let k: u32 = tokens.number("k", 0)?;
    Ok(Server {
        as_of_version: Version(tokens.number("as-of", seen_version.0)?),
        uuid: parse_uuid(tokens.get("running").unwrap_or_default())?,
        version: (9, 7, tokens.number("patch", 4)?),
        last_binlog: tokens.gtids("last-binlog")?,
        executed,
        purged: tokens.gtids("purged")?,
        binlog_end: parse_position(tokens.get("end"))?,
        access,
        semi_sync: (k > 0).then_some(k),
        relay_log: parse_relay_log(tokens, level)?,
        has_waiting_commits: tokens.has("waiters"),
        stalled: tokens.has("stalled"),
        replication: tokens
            .get("from")
            .map(|from| parse_replication(tokens, from))
            .transpose()?,
        drift: parse_drift(tokens)?,
        filtered: tokens.get("filtered").map(str::to_owned),
        external_replica_accounts: tokens
            .all("outsider")
            .into_iter()
            .map(str::to_owned)
            .collect(),
        app_ready: !tokens.has("no-app"),
        donating: tokens.has("donating"),
        warmup: tokens.get("warmup").map(parse_warmup).transpose()?,
        unlocked_accounts: parse_unlocked_accounts(tokens)?,
        source: crate::source::parse_link(tokens)?,
        peer_check: crate::source::parse_peer_check(tokens),
    })
}

fn parse_warmup(text: &str) -> Result<Warmup> {
    match text {
        "pending" => Ok(Warmup::Pending),
        "running" => Ok(Warmup::Running),
        "done" => Ok(Warmup::Done),
        _ => Err(format!(
            "invalid warmup={text}: expected pending, running or done"
        )),
    }
}

fn parse_relay_log(tokens: &Tokens, level: DurabilityLevel) -> Result<RelayLogDurability> {
    match (tokens.get("relay-log"), level) {
        (None, DurabilityLevel::Received) | (Some("written"), _) => Ok(RelayLogDurability::Written),
        (None, DurabilityLevel::Fsynced) | (Some("fsynced"), _) => Ok(RelayLogDurability::Fsynced),
        (Some("settling"), _) => Ok(RelayLogDurability::Settling),
        (Some(other), _) => Err(format!("unknown relay-log value `{other}`")),
    }
}

/// Parses each `drift=sync_binlog/0/1`, and `fixed=` for variables that need a restart.
fn parse_drift(tokens: &Tokens) -> Result<Vec<SettingDrift>> {
    let read = |dynamic: bool, text: &str| match text.split('/').collect::<Vec<_>>()[..] {
        [name, have, want] => Ok(SettingDrift {
            name: name.to_owned(),
            actual: have.to_owned(),
            required: want.to_owned(),
            dynamic,
        }),
        _ => Err(format!(
            "invalid drift `{text}`: expected name/actual/required"
        )),
    };
    let dynamic = tokens.all("drift").into_iter().map(|text| read(true, text));
    let fixed = tokens
        .all("fixed")
        .into_iter()
        .map(|text| read(false, text));
    dynamic.chain(fixed).collect()
}

/// A placeholder that is replaced by the listed instances after all lines are parsed.
pub(crate) fn all_ordinals() -> BTreeSet<Ordinal> {
    (0..9).map(Ordinal).collect()
}

/// Parses `open-to=1,2`, `open-to=-` (none) or `open-to=unknown`. The default is all instances.
fn parse_unlocked_accounts(tokens: &Tokens) -> Result<Option<BTreeSet<Ordinal>>> {
    match tokens.get("open-to") {
        None => Ok(Some(all_ordinals())),
        Some("unknown") => Ok(None),
        Some("-") => Ok(Some(BTreeSet::new())),
        Some(list) => list
            .split(',')
            .map(parse_ordinal)
            .collect::<Result<_>>()
            .map(Some),
    }
}

fn parse_replication(tokens: &Tokens, from: &str) -> Result<Replication> {
    let receiver = match tokens.get("receiver") {
        None | Some("yes") => ReceiverState::Yes,
        Some("connecting") => ReceiverState::Connecting,
        Some("no") => ReceiverState::No,
        Some(other) => return Err(format!("unknown receiver state `{other}`")),
    };
    let acks = tokens.has("acks");
    Ok(Replication {
        source: Some(parse_uuid(from)?),
        receiver,
        applier: !tokens.has("applier-off"),
        retrieved: tokens.gtids("retrieved")?,
        position: parse_position(tokens.get("pos"))?,
        semi_sync_enabled: acks,
        semi_sync_active: acks && receiver == ReceiverState::Yes,
        lag_seconds: tokens
            .get("lag")
            .map(str::parse)
            .transpose()
            .map_err(|_| "invalid number in lag=")?,
        relay_log_full: tokens.has("relay-log-full"),
        blocks_readers: tokens.has("blocks-readers"),
        applier_lock_wait: tokens.get("applier-waits").map(str::to_owned),
        receiver_error: tokens.get("receiver-error").map(ReplicationError::parse),
        applier_error: tokens.get("applier-error").map(ReplicationError::parse),
    })
}

/// Parses `file:offset`, such as `2:500`.
fn parse_position(text: Option<&str>) -> Result<BinlogCoordinates> {
    let Some(text) = text else {
        return Ok(BinlogCoordinates::default());
    };
    let (file, offset) = text
        .split_once(':')
        .ok_or_else(|| format!("invalid binlog position `{text}`: expected file:offset"))?;
    let number = |text: &str| text.parse().map_err(|_| format!("invalid number `{text}`"));
    Ok(BinlogCoordinates {
        file: number(file)?,
        offset: number(offset)?,
    })
}
