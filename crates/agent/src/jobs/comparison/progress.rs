//! Samples the progress of a full comparison, and estimates its duration.

use compare::Report;
use gtid::Uuid;
use wire::comparison::{Estimate, Progress};

use super::ledger::Run;

/// Each sample can cause a status update, so the time between samples doubles within these limits.
const SAMPLE_SECONDS_MIN: u64 = 60;
const SAMPLE_SECONDS_MAX: u64 = 3600;
/// Comparing a small table takes about as long as comparing this many rows of a large one.
const ROWS_PER_TABLE: u64 = 500;

/// Follows a step that advanced the comparison.
pub(super) fn sample(run: &mut Run, report: &Report, equal: Vec<Uuid>, now_seconds: u64) {
    let start = run.started_at_seconds;
    let previous = run.progress.as_ref().map_or(start, |it| it.at_seconds);
    let interval = previous
        .saturating_sub(start)
        .clamp(SAMPLE_SECONDS_MIN, SAMPLE_SECONDS_MAX);
    if now_seconds.abs_diff(previous) >= interval {
        run.progress = Some(Progress {
            at_seconds: now_seconds,
            equal,
            estimate: estimate(report, now_seconds.saturating_sub(start)),
        });
    }
}

fn estimate(report: &Report, elapsed_seconds: u64) -> Option<Estimate> {
    let work = |rows: u64, tables: u64| rows.saturating_add(tables * ROWS_PER_TABLE);
    let done = work(report.rows, report.tables_done);
    let total = work(report.estimated_rows, report.tables);
    (1..total).contains(&done).then(|| Estimate {
        percent: done * 100 / total,
        total_seconds: elapsed_seconds.saturating_mul(total) / done,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_long_comparison_is_sampled_hourly_with_its_expected_duration() {
        const DAY: u64 = 86_400;
        let mut report = Report {
            estimated_rows: 40 * DAY * 1000,
            ..Report::default()
        };
        let (mut run, mut times) = (Run::default(), BTreeSet::new());
        for second in 1..=DAY {
            report.rows += 1000;
            sample(&mut run, &report, Vec::new(), second);
            times.extend(run.progress.as_ref().map(|it| it.at_seconds));
        }
        assert_eq!((times.first(), times.len()), (Some(&60), 29));
        assert_eq!(
            run.progress.unwrap().estimate.unwrap().to_string(),
            "About 2% is done, and the expected total duration is 40 days."
        );
        report.estimated_rows = 0;
        assert_eq!(estimate(&report, DAY), None);
    }
}
