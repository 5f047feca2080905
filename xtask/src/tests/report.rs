//! The duration and result of each step of a test run.

use super::{StepError, Tier};
use testbed::terminal::Table;

/// The outcome of one step.
#[derive(Debug)]
pub struct StepReport {
    pub(super) tier: Tier,
    pub(super) title: &'static str,
    pub(super) result: Result<(), StepError>,
    pub(super) seconds: f64,
}

/// Whether at least one step ran and none failed.
pub fn all_passed(reports: &[StepReport]) -> bool {
    !reports.is_empty() && reports.iter().all(|report| report.result.is_ok())
}

/// One row per step, and the total.
pub fn table(reports: &[StepReport]) -> Table {
    let mut table = Table::new(&["tier", "step", "seconds", "result"]);
    let mut row = |tier: &str, title: &str, seconds: f64, passed: bool| {
        let result = if passed { "passed" } else { "FAILED" };
        table.row([tier, title, &format!("{seconds:.0}"), result].map(str::to_owned));
    };
    for report in reports {
        let tier = report.tier.to_string();
        row(&tier, report.title, report.seconds, report.result.is_ok());
    }
    let total = reports.iter().map(|report| report.seconds).sum();
    row("total", "", total, all_passed(reports));
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(result: Result<(), StepError>) -> StepReport {
        StepReport {
            tier: Tier::Pure,
            title: "x",
            result,
            seconds: 1.0,
        }
    }

    #[test]
    fn an_empty_or_partly_failed_run_does_not_pass() {
        assert!(!all_passed(&[]));
        assert!(all_passed(&[report(Ok(()))]));
        let failed = Err(StepError::UnmatchedFilter("x"));
        assert!(!all_passed(&[report(Ok(())), report(failed)]));
    }
}
