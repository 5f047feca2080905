//! `cargo xtask test`: runs the test tiers, cheapest first. A missing prerequisite
//! is a failure; no selected step is skipped or retried.

mod plan;
mod report;
mod results;
mod selection;
mod source_hash;
mod step;
mod tier;

use std::time::Instant;

pub use crate::process::StepError;
pub use selection::Selection;
pub use tier::{Scope, Tier};

use report::StepReport;
use results::{ResultStore, StoredResult};
use step::Step;
use testbed::cluster;
use testbed::host::{HostError, Needs, check_prerequisites};
use testbed::image::MysqlImage;
use testbed::terminal::Terminal;

/// Why steps could not be selected, started or recorded.
#[derive(Debug, thiserror::Error)]
pub enum TestRunError {
    #[error(
        "the selected tiers have no step `{0}`; --list shows their steps, and --full adds more"
    )]
    UnknownStep(String),
    #[error("failed to identify the source tree; stored results need a Git checkout: {0}")]
    SourceHash(HostError),
    #[error("the source tree has changed since the run started")]
    SourceChanged,
    #[error(transparent)]
    Host(#[from] HostError),
}

/// Prints the selected steps with their results on the current source tree.
pub fn list(selection: Selection<'_>, mysql: MysqlImage) -> Result<(), TestRunError> {
    let store = ResultStore::open(mysql)?;
    println!(
        "{}",
        report::listing(&selection.steps()?, |step| store.get(step))
    );
    Ok(())
}

/// Runs the selected steps. Returns whether all passed.
pub fn run(selection: Selection<'_>, mysql: MysqlImage) -> Result<bool, TestRunError> {
    // The tests also run in a source archive, without Git.
    let store = ResultStore::open(mysql).inspect_err(|error| eprintln!("warning: {error}"));
    run_steps(selection.steps()?, mysql, store.ok().as_ref())
}

/// Runs the selected steps that have not passed on the current source tree. Returns whether all of
/// those passed.
pub fn resume(selection: Selection<'_>, mysql: MysqlImage) -> Result<bool, TestRunError> {
    let store = ResultStore::open(mysql)?;
    let mut steps = selection.steps()?;
    let selected = steps.len();
    steps.retain(|(_, step)| !store.has_passed(step));
    println!("{}", report::progress(selected - steps.len(), selected));
    Ok(steps.is_empty() || run_steps(steps, mysql, Some(&store))?)
}

/// Continues after a failed step.
fn run_steps(
    steps: Vec<(Tier, Step)>,
    mysql: MysqlImage,
    mut store: Option<&ResultStore>,
) -> Result<bool, TestRunError> {
    let needs_kubernetes = steps.iter().any(|(tier, _)| tier.needs_kubernetes());
    if needs_kubernetes {
        check_prerequisites(Needs::LocalCluster)?;
    }
    let mut terminal = Terminal::new();
    let mut reports = Vec::new();
    for (tier, step) in plan::with_build(steps) {
        let report = run_step(tier, &step, mysql, &mut terminal);
        let result = StoredResult {
            passed: report.result.is_ok(),
            seconds: report.seconds,
        };
        if let Some(Err(error)) = store.map(|store| store.put(&step, result)) {
            terminal.log(&format!("this and later results are not stored: {error}"));
            store = None;
        } else if step == plan::BUILD_PROGRAMS && !result.passed {
            terminal.log("later results are not stored, because the programs may be outdated");
            store = None;
        }
        reports.push(report);
    }
    // A failed demo or drill leaves its cluster running.
    if needs_kubernetes && let Err(error) = cluster::down() {
        terminal.log(&StepError::from(error).to_string());
    }
    println!("\n{}", report::table(&reports));
    Ok(report::all_passed(&reports))
}

fn run_step(tier: Tier, step: &Step, mysql: MysqlImage, terminal: &mut Terminal) -> StepReport {
    let title = step.title;
    terminal.log(&format!("──── {tier}: {title}"));
    let started = Instant::now();
    let result = step.run(mysql);
    let seconds = started.elapsed().as_secs_f64();
    let outcome = match &result {
        Ok(()) => "passed".to_owned(),
        Err(error) => format!("FAILED: {error}"),
    };
    terminal.log(&format!("──── {tier}: {title}: {outcome} ({seconds:.0} s)"));
    StepReport {
        tier,
        title,
        result,
        seconds,
    }
}
