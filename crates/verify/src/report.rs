//! Builds the report from the write history and each server's contents. An unreadable server
//! neither proves nor rules out data loss.

use std::collections::{BTreeMap, BTreeSet};

use gtid::Gtid;
use serde::Serialize;

use super::check::{Verdict, terms};
use super::forks::{Fork, forks};
use super::gap::longest_without_write;
use super::read::Reading;
use super::record::{Answer, Attempt, History};

/// The result of the final read from one server.
#[derive(Debug, Clone)]
pub struct Copy {
    /// The address as the user specified it.
    pub address: String,
    /// Whether the server had caught up when it was read.
    pub standing: Standing,
    /// The server's contents, or the read error.
    pub reading: Result<Reading, String>,
    /// For a caught-up instance, the writes that the endpoint still lacked when it was read again,
    /// or the error from that read.
    pub beyond: Result<BTreeSet<u64>, String>,
}

/// Determines whether a write that is missing from a server counts as lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Standing {
    /// The server currently behind the write endpoint. It must have every acknowledged write.
    Endpoint,
    /// The instance has executed the endpoint's GTID set.
    CaughtUp,
    /// The instance may still be catching up, for the given reason.
    Behind(String),
}

/// The overall result of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum Outcome {
    /// Every acknowledged write is on every server checked.
    #[serde(rename = "Kept")]
    Kept,
    /// There is a lost write, an unexpected row, an extra row on an instance, or a fork.
    #[serde(rename = "Broken")]
    Broken,
    /// No violation was found, but the check was incomplete.
    #[serde(rename = "Unclear")]
    Unclear,
}

/// The findings of a run.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The overall result.
    pub outcome: Outcome,
    /// The number of attempted writes.
    pub attempted: usize,
    /// The number of acknowledged writes.
    pub ok: usize,
    /// The number of writes that definitely did not commit.
    pub failed: usize,
    /// The number of writes with an unknown outcome.
    pub unknown: usize,
    /// The number of writes with an unknown outcome that are present on the endpoint.
    pub recovered: usize,
    /// The longest time without a successful probe write.
    pub longest_without_write_milliseconds: Option<u64>,
    /// The servers that acknowledged writes, in order.
    pub acknowledged_by: Vec<Acknowledger>,
    /// The result for each server, starting with the endpoint.
    pub instances: Vec<Instance>,
    /// The number of lost writes.
    pub lost: usize,
    /// The lost writes.
    pub lost_writes: Vec<LostWrite>,
    /// The number of unexpected rows, whose write failed or was never attempted.
    pub never_attempted: usize,
    /// The IDs of the unexpected rows.
    pub never_attempted_writes: Vec<u64>,
    /// The number of log positions taken by several writes.
    pub forked: usize,
    /// The forked positions.
    pub forks: Vec<Fork>,
    /// Caveats and cleanup errors.
    pub notes: Vec<String>,
}

/// A server that acknowledged writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Acknowledger {
    /// `@@server_uuid`.
    pub server: String,
    /// The time of its first acknowledgement known to follow one from the previous server.
    pub since: String,
}

/// The findings for one server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Instance {
    /// The address as the user specified it.
    pub address: String,
    /// `@@server_uuid`.
    pub server: Option<String>,
    /// The number of required writes that are missing.
    #[serde(rename = "lacks")]
    pub lacks: usize,
    /// The number of writes that this server has and the endpoint lacks.
    #[serde(rename = "beyond")]
    pub beyond: usize,
    /// The reason why the comparison is inconclusive, if it is.
    pub not_compared: Option<String>,
}

/// A write that must be present but is missing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LostWrite {
    /// The write ID.
    pub id: u64,
    /// The log number and position, for an append.
    pub place: Option<(u32, u64)>,
    /// The time at which the attempt completed.
    pub answered_at: String,
    /// The acknowledging server, or `None` if the write was not acknowledged but an acknowledged
    /// append read it.
    pub server: Option<String>,
    /// The transaction's GTID, if known.
    pub gtid: Option<Gtid>,
    /// The addresses of the servers that lack the write.
    pub missing_on: Vec<String>,
    /// The addresses of the servers that still have it.
    pub still_on: Vec<String>,
}

/// Compares the history with each server's contents. The endpoint must come first. Unexpected rows
/// are ignored if the history has no end marker.
pub fn judge(history: &History, copies: &[Copy]) -> Report {
    let verdicts: Vec<Option<Verdict>> = copies
        .iter()
        .map(|copy| Some(Verdict::of(history, &copy.reading.as_ref().ok()?.ids)))
        .collect();
    let lost_writes = lost_writes(history, copies, &verdicts);
    let mut unexpected: BTreeSet<u64> =
        verdicts.iter().flatten().fold(BTreeSet::new(), |all, it| {
            all.union(&it.unexpected).copied().collect()
        });
    let readings = copies.iter().filter_map(|copy| copy.reading.as_ref().ok());
    let forks = forks(history, readings.flat_map(|reading| &reading.entries));
    let instances: Vec<Instance> = copies.iter().zip(&verdicts).map(instance).collect();
    // The write counts do not depend on any server's contents.
    let nothing = Verdict::of(history, &BTreeSet::new());
    let endpoint = verdicts.first().and_then(Option::as_ref);
    let mut notes = Vec::new();
    if nothing.acknowledged == 0 {
        notes.push("no write was acknowledged, so durability was not tested".to_owned());
    }
    if history.made.is_none() {
        unexpected.clear();
        notes.push("the writer was killed, so the history may lack its last writes".to_owned());
    }
    let is_clear = notes.is_empty() && instances.iter().all(|one| one.not_compared.is_none());
    let are_same = instances.iter().all(|one| one.beyond == 0);
    let is_kept = lost_writes.is_empty() && unexpected.is_empty() && forks.is_empty() && are_same;
    Report {
        outcome: match (is_kept, is_clear) {
            (false, _) => Outcome::Broken,
            (true, true) => Outcome::Kept,
            (true, false) => Outcome::Unclear,
        },
        attempted: nothing.attempted,
        ok: nothing.acknowledged,
        failed: nothing.attempted - nothing.acknowledged - nothing.unknown,
        unknown: nothing.unknown,
        recovered: endpoint.map_or(0, |verdict| verdict.recovered),
        longest_without_write_milliseconds: longest_without_write(history),
        acknowledged_by: acknowledgers(history),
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

fn instance((copy, verdict): (&Copy, &Option<Verdict>)) -> Instance {
    let lacks = verdict.as_ref().map_or(0, |verdict| verdict.lost.len());
    let not_compared = match (&copy.reading, &copy.standing) {
        (Err(why), _) => Some(why.clone()),
        // Lag matters only if writes are missing.
        (Ok(_), Standing::Behind(why)) if lacks > 0 => Some(why.clone()),
        (Ok(_), Standing::Endpoint | Standing::CaughtUp | Standing::Behind(_)) => {
            copy.beyond.as_ref().err().cloned()
        }
    };
    Instance {
        address: copy.address.clone(),
        server: copy.reading.as_ref().ok().map(|it| it.server.clone()),
        lacks,
        beyond: copy.beyond.as_ref().map_or(0, BTreeSet::len),
        not_compared,
    }
}

fn lost_writes(history: &History, copies: &[Copy], verdicts: &[Option<Verdict>]) -> Vec<LostWrite> {
    let mut missing: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    for (copy, verdict) in copies.iter().zip(verdicts) {
        let lost = match (&copy.standing, verdict) {
            (Standing::Endpoint | Standing::CaughtUp, Some(verdict)) => &verdict.lost,
            (Standing::Behind(_), _) | (_, None) => continue,
        };
        for id in lost {
            missing.entry(*id).or_default().push(copy.address.clone());
        }
    }
    let lost = history.attempts.iter().filter_map(|attempt| {
        let missing_on = missing.remove(&attempt.id)?;
        Some(lost_write(history, attempt, missing_on, copies))
    });
    lost.collect()
}

fn lost_write(
    history: &History,
    attempt: &Attempt,
    missing_on: Vec<String>,
    copies: &[Copy],
) -> LostWrite {
    let has_it = |copy: &&Copy| {
        let reading = copy.reading.as_ref();
        reading.is_ok_and(|reading| reading.ids.contains(&attempt.id))
    };
    let (server, gtid) = match &attempt.answer {
        Answer::Acknowledged { server, gtid } => (Some(server.clone()), gtid.clone()),
        Answer::Unknown { .. } | Answer::Failed { .. } => (None, None),
    };
    let still = copies.iter().filter(has_it);
    LostWrite {
        id: attempt.id,
        place: attempt.link.map(|link| (link.log, link.position)),
        answered_at: moment(history, attempt.ended_micros),
        server,
        gtid,
        missing_on,
        still_on: still.map(|copy| copy.address.clone()).collect(),
    }
}

fn acknowledgers(history: &History) -> Vec<Acknowledger> {
    let terms = terms(history).into_iter().map(|term| Acknowledger {
        server: term.server,
        since: moment(history, term.by_micros),
    });
    terms.collect()
}

/// Formats a time in the history as RFC 3339.
fn moment(history: &History, micros: u64) -> String {
    let micros = i64::try_from(history.on_the_wall(micros)).unwrap_or(i64::MAX);
    jiff::Timestamp::from_microsecond(micros).map_or_else(|_| String::new(), |at| at.to_string())
}

#[cfg(test)]
mod tests;
