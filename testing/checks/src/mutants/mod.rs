//! Mutation testing. Disables each safety rule in a copy of the core or the model, and runs the
//! simulator until an invariant is violated. Undetected and outdated mutants are reported.

mod list;
mod search;
mod workspace;

use std::path::{Path, PathBuf};

pub(crate) use list::{MUTANTS_FILE, Mutant, MutantListError, parse};
pub(crate) use search::MutantOutcome;

use host::terminal::{Table, Terminal};
use host::{HostError, project_root, read};
use workspace::ScratchWorkspace;

/// The mutants could not be run.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MutantsError {
    #[error(transparent)]
    List(#[from] MutantListError),
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("there is no mutant `{0}` in {MUTANTS_FILE}")]
    Unknown(String),
    #[error("failed to copy to {path}")]
    Copy {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("cargo did not report the path of the `hunt` binary")]
    NoProgram,
}

/// The result and duration of one mutant.
#[derive(Debug, Clone)]
pub(crate) struct MutantReport {
    pub(crate) mutant: Mutant,
    /// What became of it.
    pub(crate) verdict: MutantOutcome,
    /// Whether the core tests detect the mutant, if they were run.
    pub(crate) core_tests: Option<bool>,
    /// How long it took.
    pub(crate) seconds: f64,
}

/// Options for [`run_mutants`].
#[derive(Debug, Clone, Default)]
pub(crate) struct MutantOptions {
    /// Only these; all, if none is named.
    pub(crate) names: Vec<String>,
    /// Whether the core's own tests are asked, too.
    pub(crate) core_tests: bool,
    /// Threads for the seeds.
    pub(crate) threads: u64,
}

/// Runs the mutants of the list, one after the other.
pub(crate) fn run_mutants(wanted: &MutantOptions) -> Result<Vec<MutantReport>, MutantsError> {
    let mutants = select_mutants(
        parse(&read(&project_root().join(MUTANTS_FILE))?)?,
        &wanted.names,
    )?;
    let mut terminal = Terminal::new();
    let mut copy = ScratchWorkspace::create()?;
    terminal.log("building the unmodified code");
    let original = copy.build("original")?;
    let mut lines = Vec::new();
    for mutant in mutants {
        let began = terminal.seconds();
        let verdict = run_mutant(&mut copy, &original, &mutant, wanted.threads)?;
        let in_core = mutant
            .edits
            .iter()
            .any(|e| e.file.starts_with("crates/core"));
        let core_tests = (wanted.core_tests && in_core).then(|| copy.core_tests_fail());
        let seconds = terminal.seconds() - began;
        terminal.log(&format!("{}: {verdict}", mutant.name));
        lines.push(MutantReport {
            mutant,
            verdict,
            core_tests,
            seconds,
        });
    }
    Ok(lines)
}

fn select_mutants(mutants: Vec<Mutant>, names: &[String]) -> Result<Vec<Mutant>, MutantsError> {
    let known = |name: &&String| mutants.iter().all(|mutant| mutant.name != **name);
    if let Some(unknown) = names.iter().find(known) {
        return Err(MutantsError::Unknown(unknown.clone()));
    }
    let wanted = |mutant: &Mutant| names.is_empty() || names.contains(&mutant.name);
    Ok(mutants.into_iter().filter(wanted).collect())
}

fn run_mutant(
    copy: &mut ScratchWorkspace,
    original: &Path,
    mutant: &Mutant,
    threads: u64,
) -> Result<MutantOutcome, MutantsError> {
    copy.apply_mutant(mutant)?;
    let trace = copy.folder().join(format!("{}.txt", mutant.name));
    let caught = copy.build("mutant").and_then(|program| {
        search::find_counterexample(&program, original, mutant, threads, &trace)
    });
    match caught {
        Err(MutantsError::Host(error)) => Ok(MutantOutcome::RunFailed(error.to_string())),
        other => other,
    }
}

/// Whether every mutant was caught, except those marked as `missed`.
pub(crate) fn all_caught(lines: &[MutantReport]) -> bool {
    !lines.is_empty() && lines.iter().all(is_as_expected)
}

fn is_as_expected(line: &MutantReport) -> bool {
    match &line.verdict {
        MutantOutcome::Caught(_) => line.mutant.missed.is_none(),
        MutantOutcome::Missed { .. } => line.mutant.missed.is_some(),
        MutantOutcome::Spurious(_) | MutantOutcome::RunFailed(_) => false,
    }
}

/// The result table, and notes on missed mutants and unexpected outcomes.
pub(crate) fn table(lines: &[MutantReport]) -> (Table, Vec<String>) {
    let mut table = Table::new(&[
        "mutant",
        "rule",
        "caught by",
        "seed",
        "faults",
        "events",
        "lines",
        "core tests",
        "seconds",
    ]);
    let mut notes = Vec::new();
    for line in lines {
        let MutantReport {
            mutant,
            verdict,
            core_tests,
            seconds,
        } = line;
        let [by, seed, faults, events, lines] = verdict.cells();
        let core_tests = core_tests.map_or("", |seen| if seen { "caught" } else { "missed" });
        let seconds = format!("{seconds:.0}");
        table.row(
            [
                &mutant.name,
                &mutant.rule,
                &by,
                &seed,
                &faults,
                &events,
                &lines,
                core_tests,
                &seconds,
            ]
            .map(str::to_owned),
        );
        notes.extend(note(line));
    }
    (table, notes)
}

fn note(line: &MutantReport) -> Option<String> {
    let name = &line.mutant.name;
    match (&line.verdict, &line.mutant.missed) {
        (MutantOutcome::Caught(_), None) => None,
        (MutantOutcome::Caught(_), Some(_)) => Some(format!(
            "{name}: caught although marked as `missed`; remove that field"
        )),
        (MutantOutcome::Missed { seeds, others }, None) => {
            let others = if others.is_empty() {
                String::new()
            } else {
                format!(" (ignored violations: {})", others.join(", "))
            };
            Some(format!(
                "{name}: MISSED by {seeds} seeds{others}: {}",
                line.mutant.what
            ))
        }
        (MutantOutcome::Missed { .. }, Some(why)) => {
            Some(format!("{name}: undetected, as expected: {why}"))
        }
        (MutantOutcome::RunFailed(why), _) => Some(format!("{name}: could not be run: {why}")),
        (MutantOutcome::Spurious(seed), _) => Some(format!(
            "{name}: seed {seed} also fails without the mutant, which indicates a real bug"
        )),
    }
}
