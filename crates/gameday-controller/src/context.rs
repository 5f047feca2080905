//! State shared by all reconciliations during one leadership term. Durable state is stored in the
//! status of each run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api::{GameDayRun, GameDayRunStatus, Phase};
use dial::Dialer;
use gameday::Action;
use gameday::drill::breaks_operator;
use gameday::observed::Elsewhere;
use jiff::Timestamp;
use kube::{Client, ResourceExt};
use leader::CurrentTerm;
use tokio::time::Instant;

use crate::events::Voice;
use crate::metrics::Metrics;
use crate::writers::Writers;

/// The minimum interval between identical actions.
const PAUSE: Duration = Duration::from_secs(1);

/// The wall clock.
#[derive(Clone)]
pub struct Clock(Arc<dyn Fn() -> Timestamp + Send + Sync>);

impl Clock {
    /// The system clock.
    pub fn real() -> Self {
        Self::from(Timestamp::now)
    }

    /// A custom clock, for tests.
    pub fn from(now: impl Fn() -> Timestamp + Send + Sync + 'static) -> Self {
        Self(Arc::new(now))
    }

    pub(crate) fn now(&self) -> Timestamp {
        (self.0)()
    }
}

/// The context of every reconciliation.
pub(crate) struct Context {
    /// Rejects writes unless this process is the leader.
    pub(crate) client: Client,
    /// The controller's own namespace.
    pub(crate) namespace: String,
    pub(crate) term: CurrentTerm,
    pub(crate) dialer: Arc<dyn Dialer>,
    pub(crate) clock: Clock,
    pub(crate) voice: Voice,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) writers: Writers,
    pub(crate) steps: Steps,
    pub(crate) breaking: Breaking,
    pub(crate) turns: Turns,
    /// Held while reconciling a run that may start, so that two cannot start on one cluster.
    pub(crate) turn: tokio::sync::Mutex<()>,
}

impl Context {
    /// Drops the state of a finished or deleted run.
    pub(crate) fn forget(&self, run: &str) {
        self.writers.forget(run);
        self.steps.forget(run);
        self.breaking.forget(run);
        self.turns.lock().remove(run);
    }

    /// Drops the state of all deleted runs. A run whose finalizer a user removed disappears without
    /// a final reconciliation.
    pub(crate) fn forget_gone(&self) {
        let Some(there) = self.metrics.runs.uids() else {
            return;
        };
        self.writers.keep_only(&there);
        self.steps.lock().retain(|uid, _| there.contains(uid));
        self.breaking.lock().retain(|uid, _| there.contains(uid));
        self.turns.lock().retain(|uid| there.contains(uid));
    }
}

/// The last action of each GameDayRun and GameDay, by UID.
#[derive(Default)]
pub(crate) struct Steps(Mutex<BTreeMap<String, (Action, Instant)>>);

impl Steps {
    /// Returns how long to wait if this action was just executed. Its effect may not be visible
    /// yet.
    pub(crate) fn too_soon(&self, of: &str, step: &Action, now: Instant) -> Option<Duration> {
        let all = self.lock();
        let (_, at) = all.get(of).filter(|(last, _)| last == step)?;
        let again = *at + PAUSE;
        (now < again).then(|| again - now)
    }

    pub(crate) fn took(&self, of: &str, step: Action, now: Instant) {
        self.lock().insert(of.to_owned(), (step, now));
    }

    pub(crate) fn forget(&self, of: &str) {
        self.lock().remove(of);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, (Action, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The runs with a drill in progress, by UID. The set is complete because only the leader injects
/// faults, and it reconciles every run soon after its election.
#[derive(Default)]
pub(crate) struct Breaking(Mutex<BTreeMap<String, Elsewhere>>);

impl Breaking {
    /// Lists the active runs other than `uid`.
    pub(crate) fn but(&self, uid: &str) -> Vec<Elsewhere> {
        but(&self.lock(), uid)
    }

    /// Records a run's status. Returns false, recording nothing, if the run would start a drill and
    /// the other active runs changed since they were observed. This keeps two runs that start at
    /// the same time from missing each other.
    pub(crate) fn note(
        &self,
        run: &GameDayRun,
        status: &GameDayRunStatus,
        seen: Option<&[Elsewhere]>,
    ) -> bool {
        let (uid, mut all) = (run.uid().unwrap_or_default(), self.lock());
        match status.phase {
            Phase::Injecting | Phase::Recovering | Phase::Undoing => {}
            Phase::Unseen
            | Phase::Waiting
            | Phase::Steadying
            | Phase::Verifying
            | Phase::Finished => {
                all.remove(&uid);
                return true;
            }
        }
        if !all.contains_key(&uid) && seen.is_some_and(|seen| seen != but(&all, &uid)) {
            return false;
        }
        let namespace = run.namespace().unwrap_or_default();
        let ours = Elsewhere {
            run: format!("{namespace}/{}", run.name_any()),
            breaks_operator: breaks_operator(status),
        };
        all.insert(uid, ours);
        true
    }

    fn forget(&self, uid: &str) {
        self.lock().remove(uid);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Elsewhere>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Limits memory use: each run holds its write history, and all clusters may share a schedule.
const TURNS_MAX: usize = 20;

/// The UIDs of the runs that count toward the concurrency limit.
#[derive(Default)]
pub(crate) struct Turns(Mutex<BTreeSet<String>>);

impl Turns {
    /// Takes or releases a slot according to a run's stored phase.
    pub(crate) fn note(&self, uid: &str, phase: Phase) {
        let mut all = self.lock();
        match phase {
            Phase::Steadying
            | Phase::Injecting
            | Phase::Recovering
            | Phase::Undoing
            | Phase::Verifying => drop(all.insert(uid.to_owned())),
            Phase::Unseen | Phase::Waiting | Phase::Finished => drop(all.remove(uid)),
        }
    }

    /// Takes a slot if `next` starts the run. If none is free, returns a status that keeps the run
    /// waiting and gives the reason.
    pub(crate) fn give(
        &self,
        uid: &str,
        before: &GameDayRunStatus,
        next: GameDayRunStatus,
    ) -> GameDayRunStatus {
        if before.phase != Phase::Waiting || next.phase != Phase::Steadying {
            return next;
        }
        let mut all = self.lock();
        if all.len() < TURNS_MAX {
            all.insert(uid.to_owned());
            return next;
        }
        let why = format!(
            "The limit of {TURNS_MAX} concurrent game day runs is reached. Waiting for one to \
             finish."
        );
        GameDayRunStatus {
            why: Some(why),
            ..before.clone()
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn but(all: &BTreeMap<String, Elsewhere>, uid: &str) -> Vec<Elsewhere> {
    let others = all.iter().filter(|(one, _)| *one != uid);
    others.map(|(_, run)| run.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_step_waits_a_second_and_another_does_not() {
        let (steps, now) = (Steps::default(), Instant::now());
        steps.took("run", Action::Compare, now);
        let later = now + Duration::from_millis(400);
        let wait = Some(Duration::from_millis(600));
        assert_eq!(steps.too_soon("run", &Action::Compare, later), wait);
        assert_eq!(steps.too_soon("run", &Action::LetGo, later), None);
        assert_eq!(steps.too_soon("other", &Action::Compare, later), None);
        assert_eq!(steps.too_soon("run", &Action::Compare, now + PAUSE), None);
    }

    #[test]
    fn one_run_too_many_waits_and_says_for_what_until_another_has_ended() {
        let status = |phase| GameDayRunStatus {
            phase,
            ..GameDayRunStatus::default()
        };
        let (waits, begins) = (status(Phase::Waiting), status(Phase::Steadying));
        let turns = Turns::default();
        for run in 0..TURNS_MAX {
            let given = turns.give(&format!("run-{run}"), &waits, begins.clone());
            assert_eq!(given, begins);
        }
        let held = turns.give("late", &waits, begins.clone());
        assert_eq!(held.phase, Phase::Waiting);
        let why = held.why.clone().unwrap();
        assert!(why.starts_with("The limit of 20 concurrent"), "{why}");
        assert_eq!(turns.give("late", &held, begins.clone()), held);
        turns.note("run-7", Phase::Finished);
        assert_eq!(turns.give("late", &held, begins.clone()), begins);
    }
}
