//! The duration and result of each step of a test run.

use super::process::StepError;
use super::results::StoredResult;
use super::selection::step_name;
use super::step::Step;
use super::tier::{Machine, Tier};
use host::terminal::Table;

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

/// The options that repeat the failed steps, and the steps that the run did not reach.
pub(super) fn failures(steps: &[(Tier, Step)], reports: &[StepReport]) -> String {
    let failed = reports.iter().filter(|report| report.result.is_err());
    // The build is not a step of the plan: it runs with each step that needs it.
    let options: Vec<String> = failed
        .filter(|report| report.title != super::plan::BUILD_PROGRAMS.title)
        .map(|report| format!("--step {}", step_name(report.tier, report.title)))
        .collect();
    let left = steps.iter().skip(reports.len());
    let left: Vec<String> = left.map(|(tier, it)| step_name(*tier, it.title)).collect();
    let mut lines = Vec::new();
    if !options.is_empty() {
        lines.push(format!(
            "To repeat only what failed, add: {}\n",
            options.join(" ")
        ));
    }
    if !left.is_empty() {
        lines.push(format!("Not run after the failure: {}\n", left.join(", ")));
    }
    lines.concat()
}

/// What the default selection omits, and the command that runs it.
pub(super) fn not_in_default(machine: Machine) -> String {
    let servers = match machine {
        Machine::WithMicromamba => String::new(),
        Machine::WithoutMicromamba => format!(
            "- A failover on real mysqld, and the API server tests. Install micromamba, and run this command again:\n    {}\n",
            host::MICROMAMBA_INSTALLATION
        ),
        Machine::OtherPlatform => {
            "- The tests on real servers, which need x86-64 Linux.\n".to_owned()
        }
    };
    format!(
        "This command does not run:
{servers}- clippy, most tests of the operator's loop, and 250 more simulator seeds:
    cargo xtask test --tier pure --tier sim
- The rest of CI, with mysqld and Kubernetes (as root on Debian, with micromamba):
    cargo xtask test --ci --skip-default
- The slow tests, which take hours (likewise):
    cargo xtask test --full
"
    )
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
        let mut steps = crate::plan::plan(&[Tier::Pure], crate::tier::Scope::Quick);
        steps.retain(|(_, step)| ["rustfmt", "tidy", "clippy"].contains(&step.title));
        let text = listing(&steps, |step| {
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
