//! `cargo xtask test`. It depends on no product crate, so that the first tests report early, and
//! builds xtask only for a step that needs it. No selected step is skipped or retried.

pub mod process;

mod plan;
mod report;
mod results;
mod selection;
mod setup;
mod source_hash;
mod step;
mod tier;

use std::process::ExitCode;
use std::time::Instant;

use host::terminal::Terminal;
use host::{HostError, format_error_chain};

pub use setup::warn_about_disk_space;
pub use tier::Tier;

use process::StepError;
use report::StepReport;
use results::{ResultStore, StoredResult};
use selection::Selection;
use step::{OnFailure, Step};

/// Also tells the end-to-end tests which series to use.
const MYSQL_VARIABLE: &str = "KATAZUKE_MYSQL";

/// Run a short selection that needs no root, CI's tests with --ci, or all tests with --full.
#[derive(Debug, clap::Parser)]
#[command(bin_name = "cargo xtask test")]
pub struct Arguments {
    #[command(flatten)]
    selection: Selection,
    /// Show the selected steps and their results on the current source tree, and run nothing.
    #[arg(long, conflicts_with = "resume")]
    list: bool,
    /// Run only the selected steps that have not passed on the current source tree.
    #[arg(long)]
    resume: bool,
    /// Install and download what the selected steps need, and run nothing.
    #[arg(long, conflicts_with = "list")]
    fetch: bool,
    /// The MySQL series for the mysqld, conformance and end-to-end tests.
    #[arg(long, value_name = "SERIES", value_parser = ["9.7", "8.4"], default_value = "9.7", env = MYSQL_VARIABLE)]
    mysql: String,
}

/// Why steps could not be selected, started or recorded.
#[derive(Debug, thiserror::Error)]
pub enum TestRunError {
    #[error(
        "the selection has no step `{0}`; add --full if CI omits that step, or see the names with --ci --list"
    )]
    UnknownStep(String),
    #[error("failed to identify the source tree; stored results need a Git checkout: {0}")]
    SourceHash(HostError),
    #[error("the source tree has changed since the run started")]
    SourceChanged,
    #[error("failed to prepare the tests")]
    Setup(#[source] StepError),
    #[error(transparent)]
    Host(#[from] HostError),
}

/// Lists, prepares or runs the selected steps.
pub fn run(arguments: &Arguments) -> Result<ExitCode, TestRunError> {
    let (selection, mysql) = (&arguments.selection, arguments.mysql.as_str());
    let machine = setup::machine();
    let mut steps = selection.steps(machine)?;
    if arguments.list {
        let store = ResultStore::open(mysql)?;
        println!("{}", report::listing(&steps, |step| store.get(step)));
        return Ok(ExitCode::SUCCESS);
    }
    if arguments.resume {
        let store = ResultStore::open(mysql)?;
        let selected = steps.len();
        steps.retain(|(_, step)| !store.has_passed(step));
        println!("{}", report::progress(selected - steps.len(), selected));
        if steps.is_empty() {
            return Ok(ExitCode::SUCCESS);
        }
    }
    setup::prepare(&steps, selection, mysql).map_err(TestRunError::Setup)?;
    if arguments.fetch {
        return Ok(ExitCode::SUCCESS);
    }
    let on_failure = if selection.is_default() {
        OnFailure::Stop
    } else {
        OnFailure::Continue
    };
    let steps = plan::with_build(steps);
    let reports = run_steps(&steps, mysql, on_failure);
    println!("\n{}", report::table(&reports));
    print!("{}", report::failures(&steps, &reports));
    if selection.is_default() {
        print!("{}", report::not_in_default(machine));
    }
    Ok(if report::all_passed(&reports) {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn run_steps(steps: &[(Tier, Step)], mysql: &str, on_failure: OnFailure) -> Vec<StepReport> {
    // The tests also run in a source archive, without Git.
    let store = ResultStore::open(mysql).inspect_err(|error| eprintln!("warning: {error}"));
    let mut store = store.ok();
    let mut terminal = Terminal::new();
    let mut reports = Vec::new();
    for &(tier, step) in steps {
        let title = step.title;
        terminal.log(&format!("──── {tier}: {title}"));
        let started = Instant::now();
        let result = step.run(mysql, on_failure);
        let (passed, seconds) = (result.is_ok(), started.elapsed().as_secs_f64());
        let outcome = match &result {
            Ok(()) => "passed".to_owned(),
            Err(error) => format!("FAILED: {}", format_error_chain(error)),
        };
        terminal.log(&format!("──── {tier}: {title}: {outcome} ({seconds:.0} s)"));
        let stored = StoredResult { passed, seconds };
        if let Some(Err(error)) = store.as_ref().map(|store| store.put(&step, stored)) {
            terminal.log(&format!("this and later results are not stored: {error}"));
            store = None;
        }
        reports.push(StepReport {
            tier,
            title,
            result,
            seconds,
        });
        // After a failed build, the later steps would test outdated programs.
        if !passed && (on_failure == OnFailure::Stop || step == plan::BUILD_PROGRAMS) {
            break;
        }
    }
    // A failed demo or drill leaves its cluster running.
    if steps.iter().any(|(tier, _)| tier.needs_kubernetes())
        && let Err(error) = step::cluster_down()
    {
        terminal.log(&format_error_chain(&error));
    }
    reports
}
