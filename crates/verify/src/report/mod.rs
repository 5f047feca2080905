//! Builds the report from the write history and each server's contents. An unreadable server
//! neither proves nor rules out data loss.

use std::collections::{BTreeMap, BTreeSet};

use gtid::Gtid;
use serde::Serialize;

use super::check::{DurabilityCheck, primary_terms};
use super::forks::{LogFork, find_forks};
use super::gap::longest_write_downtime_ms;
use super::history::{WriteAttempt, WriteHistory, WriteOutcome};
use super::read::TableSnapshot;

#[derive(Debug, Clone)]
pub struct ServerReadResult {
    /// The address as the user specified it.
    pub address: String,
    /// Whether the server had caught up when it was read.
    pub catch_up_state: CatchUpState,
    /// The server's contents, or the read error.
    pub snapshot: Result<TableSnapshot, String>,
    /// For a caught-up instance, the writes that the endpoint still lacked when it was read again,
    /// or the error from that read.
    pub extra_writes: Result<BTreeSet<u64>, String>,
}

/// Determines whether a write that is missing from a server counts as lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CatchUpState {
    /// The server currently behind the write endpoint. It must have every acknowledged write.
    Endpoint,
    /// The instance has executed the endpoint's GTID set.
    CaughtUp,
    /// The instance may still be catching up, for the given reason.
    Behind(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum VerifyOutcome {
    /// Every acknowledged write is on every server checked.
    #[serde(rename = "Kept")]
    Passed,
    /// There is a lost write, an unexpected row, an extra row on an instance, or a fork.
    #[serde(rename = "Broken")]
    Failed,
    /// No violation was found, but the check was incomplete.
    #[serde(rename = "Unclear")]
    Inconclusive,
}

#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct VerifyReport {
    pub outcome: VerifyOutcome,
    pub attempted: usize,
    /// The number of acknowledged writes.
    pub ok: usize,
    /// The number of writes that definitely did not commit.
    pub failed: usize,
    pub unknown: usize,
    /// The number of writes with an unknown outcome that are present on the endpoint.
    pub recovered: usize,
    /// The longest time without a successful probe write.
    pub longest_without_write_milliseconds: Option<u64>,
    /// The servers that acknowledged writes, in order.
    pub acknowledged_by: Vec<AcknowledgingServer>,
    /// The result for each server, starting with the endpoint.
    pub instances: Vec<InstanceReport>,
    pub lost: usize,
    pub lost_writes: Vec<LostWrite>,
    /// The number of unexpected rows, whose write failed or was never attempted.
    pub never_attempted: usize,
    /// The IDs of the unexpected rows.
    pub never_attempted_writes: Vec<u64>,
    /// The number of log positions taken by several writes.
    pub forked: usize,
    pub forks: Vec<LogFork>,
    /// Caveats and cleanup errors.
    pub notes: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct AcknowledgingServer {
    /// `@@server_uuid`.
    pub server: String,
    /// The time of its first acknowledgement known to follow one from the previous server.
    pub since: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct InstanceReport {
    /// The address as the user specified it.
    pub address: String,
    /// `@@server_uuid`.
    pub server: Option<String>,
    /// The number of required writes that are missing.
    #[serde(rename = "lacks")]
    pub missing_writes: usize,
    /// The number of writes that this server has and the endpoint lacks.
    #[serde(rename = "beyond")]
    pub extra_writes: usize,
    /// The reason why the comparison is inconclusive, if it is.
    pub not_compared: Option<String>,
}

/// A write that must be present but is missing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LostWrite {
    pub id: u64,
    /// The log number and position, for an append.
    pub place: Option<(u32, u64)>,
    /// The time at which the attempt completed.
    pub answered_at: String,
    /// The acknowledging server, or `None` if the write was not acknowledged but an acknowledged
    /// append read it.
    pub server: Option<String>,
    pub gtid: Option<Gtid>,
    /// The addresses of the servers that lack the write.
    pub missing_on: Vec<String>,
    /// The addresses of the servers that still have it.
    pub still_on: Vec<String>,
}

/// Compares the history with each server's contents. The endpoint must come first. Unexpected rows
/// are ignored if the history has no end marker.
pub fn build_verify_report(history: &WriteHistory, reads: &[ServerReadResult]) -> VerifyReport {
    let verdicts: Vec<Option<DurabilityCheck>> = reads
        .iter()
        .map(|read| {
            let snapshot = read.snapshot.as_ref().ok()?;
            Some(DurabilityCheck::compare(history, &snapshot.ids))
        })
        .collect();
    let lost_writes = find_lost_writes(history, reads, &verdicts);
    let rows = verdicts.iter().flatten().flat_map(|it| &it.unexpected);
    let mut unexpected: BTreeSet<u64> = rows.copied().collect();
    let snapshots = reads.iter().filter_map(|read| read.snapshot.as_ref().ok());
    let forks = find_forks(history, snapshots.flat_map(|snapshot| &snapshot.entries));
    let instances: Vec<InstanceReport> = reads
        .iter()
        .zip(&verdicts)
        .map(|(read, verdict)| instance_report(read, verdict.as_ref()))
        .collect();
    // The write counts do not depend on any server's contents.
    let totals = DurabilityCheck::compare(history, &BTreeSet::new());
    let endpoint = verdicts.first().and_then(Option::as_ref);
    let mut notes = Vec::new();
    if totals.acknowledged == 0 {
        notes.push("no write was acknowledged, so durability was not tested".to_owned());
    }
    if history.declared_attempts.is_none() {
        unexpected.clear();
        notes.push("the writer was killed, so the history may lack its last writes".to_owned());
    }
    let is_conclusive =
        notes.is_empty() && instances.iter().all(|server| server.not_compared.is_none());
    let no_extra_writes = instances.iter().all(|server| server.extra_writes == 0);
    let passed =
        lost_writes.is_empty() && unexpected.is_empty() && forks.is_empty() && no_extra_writes;
    VerifyReport {
        outcome: match (passed, is_conclusive) {
            (false, _) => VerifyOutcome::Failed,
            (true, true) => VerifyOutcome::Passed,
            (true, false) => VerifyOutcome::Inconclusive,
        },
        attempted: totals.attempted,
        ok: totals.acknowledged,
        failed: totals.attempted - totals.acknowledged - totals.unknown,
        unknown: totals.unknown,
        recovered: endpoint.map_or(0, |verdict| verdict.recovered),
        longest_without_write_milliseconds: longest_write_downtime_ms(history),
        acknowledged_by: acknowledging_servers(history),
        instances,
        lost: lost_writes.len(),
        lost_writes,
        never_attempted: unexpected.len(),
        never_attempted_writes: unexpected.into_iter().collect(),
        forked: forks.len(),
        forks,
        notes,
    }
}

fn instance_report(read: &ServerReadResult, verdict: Option<&DurabilityCheck>) -> InstanceReport {
    let missing_writes = verdict.map_or(0, |verdict| verdict.lost.len());
    let not_compared = match (&read.snapshot, &read.catch_up_state) {
        (Err(reason), _) => Some(reason.clone()),
        // Lag matters only if writes are missing.
        (Ok(_), CatchUpState::Behind(reason)) if missing_writes > 0 => Some(reason.clone()),
        (Ok(_), CatchUpState::Endpoint | CatchUpState::CaughtUp | CatchUpState::Behind(_)) => {
            read.extra_writes.as_ref().err().cloned()
        }
    };
    InstanceReport {
        address: read.address.clone(),
        server: read.snapshot.as_ref().ok().map(|it| it.server.clone()),
        missing_writes,
        extra_writes: read.extra_writes.as_ref().map_or(0, BTreeSet::len),
        not_compared,
    }
}

fn find_lost_writes(
    history: &WriteHistory,
    reads: &[ServerReadResult],
    verdicts: &[Option<DurabilityCheck>],
) -> Vec<LostWrite> {
    let mut missing: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    for (read, verdict) in reads.iter().zip(verdicts) {
        let lost = match (&read.catch_up_state, verdict) {
            (CatchUpState::Endpoint | CatchUpState::CaughtUp, Some(verdict)) => &verdict.lost,
            (CatchUpState::Behind(_), _) | (_, None) => continue,
        };
        for id in lost {
            missing.entry(*id).or_default().push(read.address.clone());
        }
    }
    let lost = history.attempts.iter().filter_map(|attempt| {
        let missing_on = missing.remove(&attempt.id)?;
        Some(describe_lost_write(history, attempt, missing_on, reads))
    });
    lost.collect()
}

fn describe_lost_write(
    history: &WriteHistory,
    attempt: &WriteAttempt,
    missing_on: Vec<String>,
    reads: &[ServerReadResult],
) -> LostWrite {
    let has_write = |read: &&ServerReadResult| {
        let snapshot = read.snapshot.as_ref();
        snapshot.is_ok_and(|snapshot| snapshot.ids.contains(&attempt.id))
    };
    let (server, gtid) = match &attempt.answer {
        WriteOutcome::Acknowledged { server, gtid } => (Some(server.clone()), gtid.clone()),
        WriteOutcome::Unknown { .. } | WriteOutcome::Failed { .. } => (None, None),
    };
    let holders = reads.iter().filter(has_write);
    LostWrite {
        id: attempt.id,
        place: attempt.link.map(|link| (link.log, link.position)),
        answered_at: format_timestamp(history, attempt.ended_micros),
        server,
        gtid,
        missing_on,
        still_on: holders.map(|read| read.address.clone()).collect(),
    }
}

fn acknowledging_servers(history: &WriteHistory) -> Vec<AcknowledgingServer> {
    let terms = primary_terms(history)
        .into_iter()
        .map(|term| AcknowledgingServer {
            server: term.server,
            since: format_timestamp(history, term.started_by_micros),
        });
    terms.collect()
}

/// Formats a time in the history as RFC 3339.
fn format_timestamp(history: &WriteHistory, micros: u64) -> String {
    let micros = i64::try_from(history.to_wall_micros(micros)).unwrap_or(i64::MAX);
    jiff::Timestamp::from_microsecond(micros).map_or_else(|_| String::new(), |at| at.to_string())
}

#[cfg(test)]
mod tests;
