//! Mutation testing. Disables each safety rule in a copy of the core or the model, and runs the
//! simulator until an invariant is violated. Undetected and outdated mutants are reported.

mod caught;
mod list;
mod tree;

use std::path::{Path, PathBuf};

pub use caught::{Caught, Verdict};
pub use list::{LIST, ListError, Mutant, parse};

use testbed::host::{HostError, project_root, read};
use testbed::terminal::{Table, Terminal};
use tree::Copy;

/// The mutants could not be run.
#[derive(Debug, thiserror::Error)]
pub enum MutantsError {
    /// The list is wrong.
    #[error(transparent)]
    List(#[from] ListError),
    /// A program or a file.
    #[error(transparent)]
    Host(#[from] HostError),
    /// A name that is not on the list.
    #[error("there is no mutant `{0}` in {LIST}")]
    Unknown(String),
    /// The copy.
    #[error("failed to copy to {path}")]
    Copy {
        /// Where to.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// cargo built and named no program.
    #[error("cargo did not report the path of the `hunt` binary")]
    NoProgram,
}

/// The result and duration of one mutant.
#[derive(Debug, Clone)]
pub struct Line {
    /// The mutant.
    pub mutant: Mutant,
    /// What became of it.
    pub verdict: Verdict,
    /// Whether the core tests detect the mutant, if they were run.
    pub pictures: Option<bool>,
    /// How long it took.
    pub seconds: f64,
}

/// Options for [`run_mutants`].
#[derive(Debug, Clone, Default)]
pub struct Wanted {
    /// Only these; all, if none is named.
    pub names: Vec<String>,
    /// Whether the core's own tests are asked, too.
    pub pictures: bool,
    /// Threads for the seeds.
    pub threads: u64,
}

/// Runs the mutants of the list, one after the other.
pub fn run_mutants(wanted: &Wanted) -> Result<Vec<Line>, MutantsError> {
    let mutants = chosen(parse(&read(&project_root().join(LIST))?)?, &wanted.names)?;
    let mut terminal = Terminal::new();
    let mut copy = Copy::make()?;
    terminal.say("building the unmodified code");
    let original = copy.build("original")?;
    let mut lines = Vec::new();
    for mutant in mutants {
        let began = terminal.seconds();
        let verdict = verdict(&mut copy, &original, &mutant, wanted.threads)?;
        let in_core = mutant
            .edits
            .iter()
            .any(|e| e.file.starts_with("crates/core"));
        let pictures = (wanted.pictures && in_core).then(|| copy.pictures_see_it());
        let seconds = terminal.seconds() - began;
        terminal.say(&format!("{}: {verdict}", mutant.name));
        lines.push(Line {
            mutant,
            verdict,
            pictures,
            seconds,
        });
    }
    Ok(lines)
}

fn chosen(mutants: Vec<Mutant>, names: &[String]) -> Result<Vec<Mutant>, MutantsError> {
    let known = |name: &&String| mutants.iter().all(|mutant| mutant.name != **name);
    if let Some(unknown) = names.iter().find(known) {
        return Err(MutantsError::Unknown(unknown.clone()));
    }
    let wanted = |mutant: &Mutant| names.is_empty() || names.contains(&mutant.name);
    Ok(mutants.into_iter().filter(wanted).collect())
}

fn verdict(
    copy: &mut Copy,
    original: &Path,
    mutant: &Mutant,
    threads: u64,
) -> Result<Verdict, MutantsError> {
    copy.become_mutant(mutant)?;
    let trace = copy.folder().join(format!("{}.txt", mutant.name));
    let caught = copy
        .build("mutant")
        .and_then(|program| caught::hunt(&program, original, mutant, threads, &trace));
    match caught {
        Err(MutantsError::Host(error)) => Ok(Verdict::Broken(error.to_string())),
        other => other,
    }
}

/// Whether every mutant was caught, except those marked as `missed`.
pub fn all_caught(lines: &[Line]) -> bool {
    !lines.is_empty() && lines.iter().all(is_as_expected)
}

fn is_as_expected(line: &Line) -> bool {
    match &line.verdict {
        Verdict::Caught(_) => line.mutant.missed.is_none(),
        Verdict::Missed { .. } => line.mutant.missed.is_some(),
        Verdict::Spurious(_) | Verdict::Broken(_) => false,
    }
}

/// The result table, and notes on missed mutants and unexpected outcomes.
pub fn table(lines: &[Line]) -> (Table, Vec<String>) {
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
        let Line {
            mutant,
            verdict,
            pictures,
            seconds,
        } = line;
        let [by, seed, faults, events, lines] = verdict.cells();
        let pictures = pictures.map_or("", |seen| if seen { "caught" } else { "missed" });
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
                pictures,
                &seconds,
            ]
            .map(str::to_owned),
        );
        notes.extend(note(line));
    }
    (table, notes)
}

fn note(line: &Line) -> Option<String> {
    let name = &line.mutant.name;
    match (&line.verdict, &line.mutant.missed) {
        (Verdict::Caught(_), None) => None,
        (Verdict::Caught(_), Some(_)) => Some(format!(
            "{name}: caught although marked as `missed`; remove that field"
        )),
        (Verdict::Missed { seeds, others }, None) => {
            let others = match others.is_empty() {
                true => String::new(),
                false => format!(" (ignored violations: {})", others.join(", ")),
            };
            Some(format!(
                "{name}: MISSED by {seeds} seeds{others}: {}",
                line.mutant.what
            ))
        }
        (Verdict::Missed { .. }, Some(why)) => {
            Some(format!("{name}: undetected, as expected: {why}"))
        }
        (Verdict::Broken(why), _) => Some(format!("{name}: could not be run: {why}")),
        (Verdict::Spurious(seed), _) => Some(format!(
            "{name}: seed {seed} also fails without the mutant, which indicates a real bug"
        )),
    }
}
