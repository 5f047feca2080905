//! The output of `agent compare --instances`.

use compare::{Report, count};
use wire::{TopologyMember, source::Comparison};

use super::ledger::{FINDINGS_PER_REPLICA_MAX, Ledger};
use super::replicas::Replicas;

pub(super) fn progress(ledger: &Ledger, report: &Report) -> Comparison {
    let run = ledger.run.as_ref();
    let estimate = run.and_then(|it| it.progress.as_ref()?.estimate);
    let estimate = estimate.map(|it| format!(" {it}")).unwrap_or_default();
    let message = if report.tables == 0 {
        "Listing the tables.".to_owned()
    } else {
        format!(
            "Compared {} of {} ({}).{estimate}",
            report.tables_done,
            count(report.tables, "table"),
            count(report.rows, "row")
        )
    };
    Comparison::Pending { message }
}

/// Lists the differences that are known before the comparison ends.
pub(super) fn known(ledger: &Ledger, replicas: &Replicas) -> Option<Comparison> {
    let mut lines = Vec::new();
    for member in replicas.members.iter().filter(|it| ledger.differs(it.uuid)) {
        lines.push(format!("Found so far on {}:", member.instance));
        lines.extend(findings(ledger, member, &replicas.members));
    }
    (!lines.is_empty()).then(|| Comparison::Pending {
        message: lines.join("\n"),
    })
}

pub(super) fn incomplete(reason: &str) -> Comparison {
    let message = format!("The comparison of the instances is incomplete. {reason}");
    Comparison::Incomplete { message }
}

/// Describes the full comparison that has just finished.
pub(super) fn result(ledger: &Ledger, report: &Report, replicas: &Replicas) -> Comparison {
    let last = ledger.last.clone().unwrap_or_default();
    let start =
        jiff::Timestamp::from_second(last.started_at_seconds.cast_signed()).unwrap_or_default();
    let mut lines = vec![format!(
        "Compared {} and {} since {start}.",
        count(last.tables, "table"),
        count(last.rows, "row")
    )];
    for member in &replicas.members {
        let name = &member.instance;
        if last.equal.contains(&member.uuid) {
            lines.push(format!("{name} matches the primary."));
        } else if ledger.differs(member.uuid) {
            lines.push(format!("{name} differs from the primary:"));
            lines.extend(findings(ledger, member, &replicas.members));
        } else {
            lines.push(format!("{name} did not take part in the whole comparison."));
        }
    }
    lines.extend(replicas.obstacles());
    if last.unsettled > 0 {
        lines.push(format!(
            "Rows and definitions that changed too often to be compared: {}.",
            last.unsettled
        ));
    }
    for (heading, items) in [
        ("Not compared:", &report.skipped),
        ("Notes:", &report.notes),
    ] {
        if !items.is_empty() {
            lines.push(format!("{heading}\n  {}", items.join("\n  ")));
        }
    }
    let (details, all) = (lines.join("\n"), replicas.all());
    if all.iter().any(|it| ledger.differs(*it)) {
        Comparison::Different {
            message: format!("The instances differ. {details}"),
        }
    } else if replicas.missing == 0
        && last.skipped.is_empty()
        && all.iter().all(|it| last.equal.contains(it))
    {
        Comparison::Equal {
            message: format!("The instances are equal. {details}"),
        }
    } else {
        incomplete(&details)
    }
}

fn findings(ledger: &Ledger, replica: &TopologyMember, members: &[TopologyMember]) -> Vec<String> {
    let mut lines = Vec::new();
    for finding in ledger.findings_of(replica.uuid) {
        lines.push(format!("  {}", finding.description));
        let agreeing = members
            .iter()
            .filter(|it| finding.difference.agreeing.contains(&it.uuid));
        lines.extend(agreeing.map(|it| format!("    {} agrees with the primary.", it.instance)));
        if let Some(cause) = &finding.difference.cause {
            lines.push(format!(
                "    MySQL does not replicate the DDL of transaction {} exactly.",
                cause.gtid
            ));
        }
    }
    if ledger.findings_of(replica.uuid).count() >= FINDINGS_PER_REPLICA_MAX {
        lines.push("  Further differences are not listed.".to_owned());
    }
    lines
}
