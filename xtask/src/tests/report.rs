//! The duration and result of each step of a test run.

use super::results::StoredResult;
use super::selection::step_name;
use super::step::Step;
use super::{StepError, Tier};
use testbed::terminal::Table;

/// The outcome of one step.
#[derive(Debug)]
pub(super) struct StepReport {
    pub(super) tier: Tier,
    pub(super) title: &'static str,
    pub(super) result: Result<(), StepError>,
    pub(super) seconds: f64,
}

/// Whether at least one step ran and none failed.
pub(super) fn all_passed(reports: &[StepReport]) -> bool {
    !reports.is_empty() && reports.iter().all(|report| report.result.is_ok())
}

/// One row per step, and the total.
pub(super) fn table(reports: &[StepReport]) -> Table {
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

/// The name and stored result of each step, and how many have passed.
pub(super) fn listing(
    steps: &[(Tier, Step)],
    stored: impl Fn(&Step) -> Option<StoredResult>,
) -> String {
    let mut table = Table::new(&["step", "seconds", "result"]);
    let mut passed = 0;
    for (tier, step) in steps {
        let result = stored(step);
        let outcome = result.map_or("not run", |it| if it.passed { "passed" } else { "FAILED" });
        let seconds = result.map_or(String::new(), |it| format!("{:.0}", it.seconds));
        table.row([step_name(*tier, step.title), seconds, outcome.to_owned()]);
        passed += usize::from(result.is_some_and(|it| it.passed));
    }
    format!("{table}\n{}", progress(passed, steps.len()))
}

pub(super) fn progress(passed: usize, selected: usize) -> String {
    format!("{passed} of {selected} steps have passed on this source tree")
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
    fn the_listing_shows_what_has_not_passed() {
        let steps = crate::tests::plan::plan(&[Tier::Pure], crate::tests::Scope::Quick);
        let text = listing(&steps[..3], |step| {
            (step.title != "clippy").then_some(StoredResult {
                passed: step.title == "rustfmt",
                seconds: 2.0,
            })
        });
        let expected = [
            "pure/rustfmt        2   passed",
            "pure/tidy           2   FAILED",
            "pure/clippy            not run",
            "",
            "1 of 3 steps have passed on this source tree",
        ];
        assert_eq!(text.lines().skip(2).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn an_empty_or_partly_failed_run_does_not_pass() {
        assert!(!all_passed(&[]));
        assert!(all_passed(&[report(Ok(()))]));
        let failed = Err(StepError::UnmatchedFilter("x"));
        assert!(!all_passed(&[report(Ok(())), report(failed)]));
    }
}
