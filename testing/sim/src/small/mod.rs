//! A bounded model checker. It visits every state reachable within a budget of faults, delayed
//! actions and stale observations, breadth first, so the first counterexample is a shortest one.
//! The real `judge` and `plan` decide, and their actions can arrive after the operator has died.
//!
//! Time, clones, binlog truncation and Pods are modeled only in `crate::world`.

mod check;
mod orders;
mod state;
mod step;
mod view;

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};

pub use state::Budget;
use state::{State, Tables};
use step::{Next, Step, all, words};

const fn budget(faults: u8, late: u8, stale: u8, writes: u8, requests: u8) -> Budget {
    Budget {
        faults,
        late,
        stale,
        writes,
        requests,
        versions: 12,
    }
}

/// The budgets checked on every change.
pub const USUAL: [Budget; 4] = [
    budget(2, 0, 0, 1, 0),
    budget(1, 1, 0, 1, 0),
    budget(1, 0, 0, 2, 1),
    budget(1, 0, 1, 1, 0),
];

/// Larger budgets for long runs.
pub const LARGER: [Budget; 4] = [
    budget(2, 0, 0, 2, 0),
    budget(1, 1, 0, 1, 1),
    budget(1, 1, 0, 2, 0),
    budget(2, 1, 0, 1, 0),
];

/// Checks each budget on its own thread, at most `threads` at a time.
pub fn exhaust_all(budgets: &[Budget], states_max: usize, threads: usize) -> Vec<Exhausted> {
    let mut all = Vec::new();
    for some in budgets.chunks(threads.max(1)) {
        std::thread::scope(|scope| {
            let parts: Vec<_> = some
                .iter()
                .map(|budget| scope.spawn(move || exhaust_small(*budget, states_max)))
                .collect();
            for part in parts {
                match part.join() {
                    Ok(part) => all.push(part),
                    // Somebody has to hear of it, and not as a run that went well.
                    Err(panic) => std::panic::resume_unwind(panic),
                }
            }
        });
    }
    all
}

/// The result of checking one budget.
#[derive(Debug, Clone)]
pub struct Exhausted {
    /// What could go wrong.
    pub budget: Budget,
    /// Different states.
    pub states: usize,
    /// Steps between them.
    pub steps: u64,
    /// Longest of the shortest paths.
    pub depth: u32,
    /// Whether everything within the budget was seen.
    pub complete: bool,
    /// Situations that were judged, in how many states.
    pub situations: BTreeMap<String, u64>,
    /// The invariant that broke, with its sentence.
    pub broken: Option<String>,
    /// The steps to it, in words.
    pub path: Vec<String>,
}

/// Maps a state's hash to the state and step from which it was first reached.
type Parents = HashMap<u64, (u64, Step)>;

/// Visits every state within the budget, stopping once `states_max` is reached.
pub fn exhaust_small(budget: Budget, states_max: usize) -> Exhausted {
    let mut tables = Tables::default();
    let begin = State::healthy(&mut tables, budget);
    let mut parents = Parents::new();
    parents.insert(digest(&begin), (0, Step::PassAll));
    let mut found = Exhausted {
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
            let from = digest(state);
            let (situation, next) = all(state, &mut tables);
            *found
                .situations
                .entry(format!("{situation:?}"))
                .or_default() += 1;
            for Next { step, state } in next {
                found.steps += 1;
                let state = state.and_then(|state| state.check_always(&tables).map(|()| state));
                match state {
                    Ok(state) => {
                        let to = digest(&state);
                        parents.entry(to).or_insert_with(|| {
                            after.push(state);
                            (from, step)
                        });
                    }
                    Err(broken) => {
                        found.states = parents.len();
                        found.path = path(begin, &parents, from, step, &mut tables);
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

fn digest(state: &State) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.hash(&mut hasher);
    hasher.finish()
}

/// Replays and describes the steps that lead to a violation.
fn path(
    begin: State,
    parents: &Parents,
    mut to: u64,
    last: Step,
    tables: &mut Tables,
) -> Vec<String> {
    let mut steps = vec![last];
    while let Some((from, step)) = parents.get(&to).filter(|(from, _)| *from != 0) {
        steps.push(*step);
        to = *from;
    }
    let mut state = begin;
    let mut lines = Vec::new();
    for step in steps.into_iter().rev() {
        lines.push(words(step, &state, tables));
        let (_, next) = all(&state, tables);
        let then = next.into_iter().find(|next| next.step == step);
        if let Some(Next {
            state: Ok(then), ..
        }) = then
        {
            state = then;
        }
    }
    lines
}
