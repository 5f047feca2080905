//! Runs the `hunt` binary to find a counterexample for a mutant. A failing seed counts only if it
//! passes on the unmodified code.

use std::path::Path;
use std::process::Command;

use super::MutantsError;
use super::list::Mutant;
use host::{command_killed_with_parent, run, write};

/// A mutant can make the simulation loop forever.
const TIMEOUT_SECONDS: &str = "300";

/// A counterexample.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Counterexample {
    /// The invariant.
    pub(crate) broken: String,
    /// The first seed.
    pub(crate) seed: u64,
    /// Faults that are left of it.
    pub(crate) faults: u64,
    /// Events from the first of them on.
    pub(crate) events: u64,
    /// Lines of its trace.
    pub(crate) lines: u64,
}

/// The result of testing a mutant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MutantOutcome {
    /// An invariant broke.
    Caught(Counterexample),
    /// None did that counts.
    Missed {
        /// Seeds that were run.
        seeds: u64,
        /// Invariants that broke and do not count.
        others: Vec<String>,
    },
    /// The same seed breaks it without the mutant.
    Spurious(u64),
    /// It does not compile, panics or does not end.
    RunFailed(String),
}

impl MutantOutcome {
    pub(super) fn cells(&self) -> [String; 5] {
        match self {
            // A path of the small world: no seed, and every step counts.
            MutantOutcome::Caught(caught)
                if caught.faults == 0 && caught.events == caught.lines =>
            {
                [
                    caught.broken.clone(),
                    "exhaustive".to_owned(),
                    String::new(),
                    caught.events.to_string(),
                    caught.lines.to_string(),
                ]
            }
            MutantOutcome::Caught(caught) => [
                caught.broken.clone(),
                caught.seed.to_string(),
                caught.faults.to_string(),
                caught.events.to_string(),
                caught.lines.to_string(),
            ],
            MutantOutcome::Missed { seeds, .. } => {
                let by = format!("MISSED ({seeds} seeds)");
                [
                    by,
                    String::new(),
                    String::new(),
                    String::new(),
                    String::new(),
                ]
            }
            MutantOutcome::RunFailed(_) => {
                let by = "BROKEN".to_owned();
                [
                    by,
                    String::new(),
                    String::new(),
                    String::new(),
                    String::new(),
                ]
            }
            MutantOutcome::Spurious(seed) => {
                let by = "SPURIOUS".to_owned();
                let seed = seed.to_string();
                [by, seed, String::new(), String::new(), String::new()]
            }
        }
    }
}

impl std::fmt::Display for MutantOutcome {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            MutantOutcome::Caught(caught) => write!(
                to,
                "caught by {} with seed {}; {} faults, {} events, {} lines",
                caught.broken, caught.seed, caught.faults, caught.events, caught.lines
            ),
            MutantOutcome::Missed { seeds, .. } => write!(to, "MISSED by {seeds} seeds"),
            MutantOutcome::RunFailed(why) => write!(to, "BROKEN: {why}"),
            MutantOutcome::Spurious(seed) => {
                write!(to, "SPURIOUS: seed {seed} also fails without the mutant")
            }
        }
    }
}

/// Searches for a failing seed, then checks that seed against the unmodified binary.
pub(super) fn find_counterexample(
    program: &Path,
    original: &Path,
    mutant: &Mutant,
    threads: u64,
    trace: &Path,
) -> Result<MutantOutcome, MutantsError> {
    let said = run(&mut command(program, mutant, 0, mutant.seeds, threads))?;
    let verdict = parse_outcome(&said);
    write(trace, extract_trace(&said))?;
    let MutantOutcome::Caught(caught) = &verdict else {
        return Ok(verdict);
    };
    // The small world is exhausted without a mutant, too: every change does so.
    if mutant.exhaust.is_some() {
        return Ok(verdict);
    }
    let again = run(&mut command(original, mutant, caught.seed, 1, threads))?;
    match parse_outcome(&again) {
        MutantOutcome::Missed { .. } => Ok(verdict),
        MutantOutcome::Caught(_) | MutantOutcome::Spurious(_) | MutantOutcome::RunFailed(_) => {
            Ok(MutantOutcome::Spurious(caught.seed))
        }
    }
}

fn command(program: &Path, mutant: &Mutant, first: u64, seeds: u64, threads: u64) -> Command {
    let mut command = command_killed_with_parent("timeout");
    command
        .args(["--kill-after=5", TIMEOUT_SECONDS])
        .arg(program);
    if let Some(budget) = mutant.exhaust {
        let numbers = budget.map(|number| number.to_string()).join(",");
        command.arg(format!("exhaust={numbers}"));
        return command;
    }
    command.arg(format!("first={first}"));
    command.arg(format!("seeds={seeds}"));
    command.arg(format!("threads={threads}"));
    if let Some(replicas) = mutant.replicas {
        command.arg(format!("replicas={replicas}"));
    }
    if let Some(story) = mutant.story {
        command.arg(format!("story={story}"));
    }
    if let Some(acknowledge) = &mutant.acknowledge {
        command.arg(format!("acknowledge={acknowledge}"));
    }
    if !mutant.breaks.is_empty() {
        command.arg(format!("invariants={}", mutant.breaks.join(",")));
    }
    command
}

fn parse_outcome(said: &str) -> MutantOutcome {
    let value = |key: &str| {
        said.lines()
            .filter_map(|line| line.split_once('='))
            .find(|(known, _)| *known == key)
            .map(|(_, value)| value.to_owned())
    };
    let number = |key: &str| value(key).and_then(|text| text.parse().ok()).unwrap_or(0);
    match value("broken") {
        Some(broken) => MutantOutcome::Caught(Counterexample {
            broken,
            seed: number("seed"),
            faults: number("faults"),
            events: number("events"),
            lines: number("lines"),
        }),
        None => MutantOutcome::Missed {
            seeds: number("seeds"),
            others: said
                .lines()
                .filter_map(|line| line.strip_prefix("other="))
                .map(str::to_owned)
                .collect(),
        },
    }
}

fn extract_trace(said: &str) -> String {
    let lines = said.lines().filter_map(|line| line.strip_prefix('|'));
    lines.flat_map(|line| [line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_search_output() {
        let said = "seeds=4\nother=L1 Recovers (seed 1)\nbroken=I1 X\nseed=3\nfaults=2\n\
                    events=50\nlines=9\n|a=b\ncaught\n";
        let caught = Counterexample {
            broken: "I1 X".to_owned(),
            seed: 3,
            faults: 2,
            events: 50,
            lines: 9,
        };
        assert_eq!(parse_outcome(said), MutantOutcome::Caught(caught));
        assert_eq!(extract_trace(said), "a=b\n");
        let missed = MutantOutcome::Missed {
            seeds: 400,
            others: vec!["L1 Recovers (seed 1)".to_owned()],
        };
        assert_eq!(
            parse_outcome("seeds=400\nother=L1 Recovers (seed 1)\nmissed\n"),
            missed
        );
    }
}
