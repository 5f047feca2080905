//! Checks the invariants of a run against its write history and each server's final rows. Data that
//! could not be read makes a check inconclusive.

use api::{Invariant, Writes};
use gameday::observed::Found;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use verify::{Copy, History, Report, Standing, judge, terms};

/// Checks all invariants, most important first. `changes` is the number of primary changes during
/// the writes, if known.
pub(crate) fn found(
    history: &History,
    copies: &[Copy],
    changes: Option<u64>,
    writes: Writes,
) -> Found {
    let report = judge(history, copies);
    let lost = nothing_lost(&report);
    Found {
        writes: Writes {
            // Report no count if the check was inconclusive.
            lost: lost.holds.map(|_| report.lost as u64),
            ..writes
        },
        invariants: vec![
            lost,
            nothing_from_nowhere(&report),
            one_server_at_a_time(history, &report, changes),
            all_agree(copies),
        ],
    }
}

fn invariant(name: &str, holds: Option<bool>, why: String) -> Invariant {
    Invariant {
        name: name.to_owned(),
        holds,
        why,
        since: None,
    }
}

/// Returns the reason that some writes could not be verified.
fn unclear(report: &Report) -> Option<String> {
    let unread = report.instances.iter().find_map(|instance| {
        let why = instance.not_compared.as_ref()?;
        Some(format!("{}: {why}", instance.address))
    });
    unread.or_else(|| report.notes.first().cloned())
}

fn nothing_lost(report: &Report) -> Invariant {
    let ok = report.ok;
    let (holds, why) = match (report.lost_writes.first(), unclear(report)) {
        (Some(first), _) => {
            let lost = report.lost;
            let why = format!("{lost} of {ok} acknowledged writes were lost. Example: {first}");
            (Some(false), why)
        }
        (None, Some(why)) => {
            let why = format!(
                "No loss was found among {ok} acknowledged writes, but verification is \
                 incomplete: {why}"
            );
            (None, why)
        }
        (None, None) => {
            let servers = report.instances.len().saturating_sub(1);
            let why =
                format!("All {ok} acknowledged writes are present on all {servers} instances.");
            (Some(true), why)
        }
    };
    let first = report.lost_writes.first();
    let since = first.and_then(|first| first.answered_at.parse::<Timestamp>().ok());
    Invariant {
        since: since.map(Time),
        ..invariant("NoAcknowledgedLost", holds, why)
    }
}

fn nothing_from_nowhere(report: &Report) -> Invariant {
    let (holds, why) = match (report.never_attempted_writes.first(), unclear(report)) {
        (Some(first), _) => {
            let rows = report.never_attempted;
            (
                Some(false),
                format!("Found {rows} rows that match no attempted write. Example ID: {first}"),
            )
        }
        (None, Some(why)) => (None, format!("Verification is incomplete: {why}")),
        (None, None) => {
            let tried = report.attempted;
            (
                Some(true),
                format!("Every row matches one of the {tried} attempted writes."),
            )
        }
    };
    invariant("NothingFromNowhere", holds, why)
}

/// Detects split-brain: either two writes share a sequence position, or the acknowledging server
/// changed more often than the primary.
fn one_server_at_a_time(history: &History, report: &Report, changes: Option<u64>) -> Invariant {
    let turns = terms(history).len();
    let primaries = changes.map(|changes| changes.saturating_add(1));
    let (holds, why) = match (report.forks.first(), primaries) {
        (Some(fork), _) => {
            let forked = report.forked;
            (
                Some(false),
                format!(
                    "Two servers accepted writes simultaneously, causing {forked} conflicts. \
                     Example: {fork}"
                ),
            )
        }
        (None, Some(primaries)) if turns as u64 > primaries => {
            let why = format!(
                "The server acknowledging writes changed {} times, but the primary changed only \
                 {} times.",
                turns - 1,
                primaries - 1
            );
            (Some(false), why)
        }
        (None, _) if report.ok == 0 => (None, "No write was acknowledged.".to_owned()),
        (None, None) => (
            None,
            "No writes conflict, but the number of primary changes is unknown.".to_owned(),
        ),
        (None, Some(_)) => {
            let why =
                format!("No writes conflict, and {turns} servers acknowledged writes in sequence.");
            (Some(true), why)
        }
    };
    invariant("OneServerAtATime", holds, why)
}

/// Checks that every caught-up instance has exactly the primary's rows, acknowledged or not.
fn all_agree(copies: &[Copy]) -> Invariant {
    let name = "InstancesAgree";
    let Some((Ok(primary), instances)) = copies
        .split_first()
        .map(|(primary, instances)| (&primary.reading, instances))
    else {
        return invariant(
            name,
            None,
            "Failed to read the test rows from the primary.".to_owned(),
        );
    };
    let mut unclear = None;
    for Copy {
        address,
        standing,
        reading,
        beyond,
    } in instances
    {
        match (reading, standing) {
            (Err(why), _) | (Ok(_), Standing::Behind(why)) => {
                unclear = unclear.or(Some(format!("Failed to verify {address}: {why}")));
            }
            (Ok(reading), Standing::CaughtUp | Standing::Endpoint) => {
                let lacks = primary.ids.difference(&reading.ids).count();
                if lacks > 0 {
                    let why =
                        format!("Instance {address} lacks {lacks} rows that the primary has.");
                    return invariant(name, Some(false), why);
                }
                match beyond.as_ref().map(|beyond| (beyond.len(), beyond.first())) {
                    Ok((rows, Some(first))) => {
                        let why = format!(
                            "Instance {address} has {rows} rows that the primary lacks. Example \
                             ID: {first}"
                        );
                        return invariant(name, Some(false), why);
                    }
                    Ok((_, None)) => {}
                    Err(why) => {
                        let why = format!(
                            "Instance {address} has extra rows, and rechecking them on the \
                             primary failed: {why}"
                        );
                        unclear = unclear.or(Some(why));
                    }
                }
            }
        }
    }
    let (rows, count) = (primary.ids.len(), instances.len());
    let all = format!("All {count} instances have the same {rows} rows as the primary.");
    invariant(
        name,
        unclear.is_none().then_some(true),
        unclear.unwrap_or(all),
    )
}

#[cfg(test)]
mod tests;
