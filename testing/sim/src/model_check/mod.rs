//! A bounded model checker. It visits every state reachable within a budget of faults, delayed
//! actions and stale observations, breadth first, so the first counterexample is a shortest one.
//! The real `judge` and `plan` decide, and their actions can arrive after the operator has died.
//!
//! The operator may be absent between any two steps. Time, clones, binlog truncation and Pods are modeled only in `crate::world`.

mod commands;
mod invariants;
mod observe;
mod shutdown;
mod state;
mod step;

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

pub use state::SearchBudget;
use state::{InternTables, ModelState};
use step::{Step, Successor, describe_step, successors};

const fn budget(faults: u8, late: u8, stale: u8, writes: u8, requests: u8) -> SearchBudget {
    SearchBudget {
        faults,
        late,
        stale,
        writes,
        requests,
        signals: 0,
        lapses: 0,
        versions: 12,
    }
}

/// The budgets checked on every change, largest first, because neighbors run together.
pub const DEFAULT_BUDGETS: [SearchBudget; 6] = [
    SearchBudget {
        signals: 1,
        ..budget(1, 0, 0, 1, 0)
    },
    budget(1, 0, 0, 2, 1),
    budget(2, 0, 0, 1, 0),
    SearchBudget {
        lapses: 1,
        ..budget(1, 0, 0, 1, 0)
    },
    budget(1, 1, 0, 1, 0),
    budget(1, 0, 1, 1, 0),
];

/// Larger budgets for long runs.
pub const EXTENDED_BUDGETS: [SearchBudget; 6] = [
    budget(2, 0, 0, 2, 0),
    budget(1, 1, 0, 1, 1),
    budget(1, 1, 0, 2, 0),
    budget(2, 1, 0, 1, 0),
    SearchBudget {
        signals: 2,
        ..budget(0, 0, 0, 1, 0)
    },
    SearchBudget {
        lapses: 1,
        ..budget(1, 0, 1, 1, 0)
    },
];

/// Checks each budget on its own thread, at most `threads` at a time.
pub fn check_budgets(
    budgets: &[SearchBudget],
    states_max: usize,
    threads: usize,
) -> Vec<ModelCheckReport> {
    let mut all = Vec::new();
    for some in budgets.chunks(threads.max(1)) {
        std::thread::scope(|scope| {
            let parts: Vec<_> = some
                .iter()
                .map(|budget| scope.spawn(move || check_model(*budget, states_max)))
                .collect();
            for part in parts {
                match part.join() {
                    Ok(part) => all.push(part),
                    // A panicked worker must fail the run.
                    Err(panic) => std::panic::resume_unwind(panic),
                }
            }
        });
    }
    all
}

/// The result of checking one budget.
#[derive(Debug, Clone)]
pub struct ModelCheckReport {
    /// The limits of the search.
    pub budget: SearchBudget,
    /// The number of distinct states.
    pub states: usize,
    /// The number of transitions.
    pub steps: u64,
    /// The depth of the search.
    pub depth: u32,
    /// Whether every state within the budget was visited.
    pub complete: bool,
    /// The number of states in each situation.
    pub situations: BTreeMap<String, u64>,
    /// The violated invariant and its message.
    pub broken: Option<String>,
    /// The steps that lead to the violation.
    pub path: Vec<String>,
}

/// Maps a state's hash to the state and step from which it was first reached.
type Predecessors = HashMap<u64, (u64, Step)>;

/// Visits every state within the budget, stopping once `states_max` is reached.
pub fn check_model(budget: SearchBudget, states_max: usize) -> ModelCheckReport {
    let mut tables = InternTables::default();
    let begin = ModelState::healthy(&mut tables, budget);
    let mut parents = Predecessors::new();
    parents.insert(state_hash(&begin), (0, Step::PassAll));
    let mut found = ModelCheckReport {
        budget,
        states: 0,
        steps: 0,
        depth: 0,
        complete: false,
        situations: BTreeMap::new(),
        broken: None,
        path: Vec::new(),
    };
    let mut row = vec![begin.clone()];
    while !row.is_empty() && parents.len() < states_max {
        found.depth += 1;
        let mut after = Vec::new();
        for state in &row {
            let from = state_hash(state);
            let (situation, next) = successors(state, &mut tables);
            *found
                .situations
                .entry(format!("{situation:?}"))
                .or_default() += 1;
            for Successor { step, state } in next {
                found.steps += 1;
                let state = state.and_then(|state| state.check_after_step(&tables).map(|()| state));
                match state {
                    Ok(state) => {
                        let to = state_hash(&state);
                        parents.entry(to).or_insert_with(|| {
                            after.push(state);
                            (from, step)
                        });
                    }
                    Err(broken) => {
                        found.states = parents.len();
                        found.path = replay_path(begin, &parents, from, step, &mut tables);
                        found.broken = Some(broken);
                        return found;
                    }
                }
            }
        }
        row = after;
    }
    found.states = parents.len();
    found.complete = row.is_empty();
    found
}

fn state_hash(state: &ModelState) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.hash(&mut hasher);
    hasher.finish()
}

/// Replays and describes the steps that lead to a violation.
fn replay_path(
    begin: ModelState,
    parents: &Predecessors,
    mut to: u64,
    last: Step,
    tables: &mut InternTables,
) -> Vec<String> {
    let mut steps = vec![last];
    while let Some((from, step)) = parents.get(&to).filter(|(from, _)| *from != 0) {
        steps.push(*step);
        to = *from;
    }
    let mut state = begin;
    let mut lines = Vec::new();
    for step in steps.into_iter().rev() {
        lines.push(describe_step(step, &state, tables));
        let (_, next) = successors(&state, tables);
        let then = next.into_iter().find(|next| next.step == step);
        if let Some(Successor {
            state: Ok(then), ..
        }) = then
        {
            state = then;
        }
    }
    lines
}
