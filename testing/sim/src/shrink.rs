//! Minimizes a failing run by removing faults while the same invariant is still violated.

use std::collections::BTreeSet;

use crate::run::{RunConfig, RunOutcome};

/// A minimized failing run.
#[derive(Debug, Clone)]
pub struct Counterexample {
    /// The run with the faults that are left.
    pub case: RunConfig,
    /// Its outcome, with its trace.
    pub outcome: RunOutcome,
    /// How many faults are left.
    pub faults: usize,
    /// Lines of the trace from the first fault on.
    pub lines: usize,
    /// How many runs it took.
    pub runs: u64,
}

/// Minimizes a run. Returns `None` if it violates no invariant.
pub fn shrink(case: &RunConfig) -> Option<Counterexample> {
    let whole = case.run();
    let broken = whole.end.violated_invariant()?.to_owned();
    let mut runs = 1;
    let mut kept: BTreeSet<usize> = match &case.kept {
        Some(kept) => kept.clone(),
        None => (0..whole.faults).collect(),
    };
    while let Some(fewer) = remove_one_fault(case, &kept, &broken, &mut runs) {
        kept = fewer;
    }
    let case = RunConfig {
        kept: Some(kept.clone()),
        traced: true,
        ..case.clone()
    };
    let outcome = case.run();
    let is_fault = |line: &String| line.contains("  FAULT ");
    let first = outcome.trace.iter().position(is_fault);
    Some(Counterexample {
        faults: kept.len(),
        lines: outcome.trace.len() - first.unwrap_or(0),
        runs: runs + 1,
        case,
        outcome,
    })
}

/// Removes the last fault without which the same invariant is still violated.
fn remove_one_fault(
    case: &RunConfig,
    kept: &BTreeSet<usize>,
    broken: &str,
    runs: &mut u64,
) -> Option<BTreeSet<usize>> {
    kept.iter().rev().find_map(|left_out| {
        let fewer: BTreeSet<usize> = kept.iter().copied().filter(|n| n != left_out).collect();
        *runs += 1;
        let outcome = RunConfig {
            kept: Some(fewer.clone()),
            traced: false,
            ..case.clone()
        }
        .run();
        (outcome.end.violated_invariant() == Some(broken)).then_some(fewer)
    })
}
