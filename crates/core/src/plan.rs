//! Chooses one safe step per pass for each situation. An unobserved object is not treated as
//! absent, and an election requires the `Fenced` proof.

mod accept;
mod adopt;
mod archive;
mod bootstrap;
mod failover;
mod join;
mod leave;
mod level;
mod pods;
mod primary;
mod reconfigure;
mod roles;
mod settings;
mod switchover;
mod volumes;

use crate::action::{Action, Directive};
use crate::consent;
use crate::last_use;
use crate::observed::{Mode, Observed};
use crate::record::{Ordinal, Record};
use crate::situation::{Judgement, Situation};

pub(crate) use join::comes;
pub(crate) use leave::first_that_leaves;
pub use leave::waits_to_leave;
pub(crate) use level::lacks as level_lacks;
pub(crate) use pods::others_are_well;
pub(crate) use reconfigure::{
    GONE_MILLISECONDS, is_worth_nothing, kept_because, waits_for as removal_waits_for,
};
pub(crate) use roles::{first_wrong as wrongly_labelled, verified as verified_role};
pub use switchover::wanted_because;
pub(crate) use switchover::{
    freezes_in_vain, hands_over_when_full, hindrance as switchover_hindrance, is_frozen,
    waits_for as switchover_waits_for,
};
pub(crate) use volumes::is_being_deleted;

/// What to do in this pass.
#[derive(Debug, Clone, PartialEq)]
pub enum Plan {
    /// The cluster matches its spec.
    Settled,
    /// Execute these independent actions. A plan that changes the HA record has no agent commands,
    /// because commands carry only committed versions (R2).
    Do(Vec<Action>),
    /// No action is possible yet, for the given reason.
    Wait(String),
    /// An administrator must intervene, as the message explains.
    NeedsHuman(String),
}

/// Returns the next safe step. Pod deletions that would destroy needed data on a terminating PVC
/// are filtered out.
pub fn plan(observed: &Observed, judgement: &Judgement) -> Plan {
    let ends_use = |action: &Action| matches!(action, Action::DeletePod { ordinal, .. } if last_use::is_held(observed, *ordinal));
    match next(observed, judgement) {
        Plan::Do(actions) if actions.iter().all(ends_use) => Plan::Wait(judgement.why.clone()),
        Plan::Do(mut actions) => {
            actions.retain(|action| !ends_use(action));
            Plan::Do(actions)
        }
        plan @ (Plan::Settled | Plan::Wait(_) | Plan::NeedsHuman(_)) => plan,
    }
}

/// Dispatches to the planner for the situation.
fn next(observed: &Observed, judgement: &Judgement) -> Plan {
    let next = match judgement.situation {
        Situation::Deleting | Situation::Paused => return Plan::Wait(judgement.why.clone()),
        Situation::StatusBehind => return behind(observed, judgement),
        Situation::Offline => pods::offline(observed),
        Situation::Bootstrapping => bootstrap::plan(observed),
        Situation::FailingOver => failover::plan(observed),
        Situation::SwitchingOver => switchover::plan(observed),
        Situation::Promoting => primary::promote(observed),
        // A blocked failover can be aborted until the new primary is recorded (fo-5).
        Situation::Blocked
        | Situation::Diverged
        | Situation::AckedDataMissing
        | Situation::AckedDataUncertain
        | Situation::ApplierBroken => failover::blocked(observed, judgement.situation),
        Situation::PrimaryUnclear => Steps::default(),
        Situation::Resuming => primary::resume(observed),
        Situation::Opening
        | Situation::DiskFull
        | Situation::WritesWaiting
        | Situation::Unprotected
        | Situation::Degraded
        | Situation::Healthy => serving(observed),
    };
    let mut steps = Steps::default();
    // This must be recorded before any step that relies on the epoch's acknowledgements.
    steps.record(primary::note_not_strict(observed));
    steps.extend(next);
    if judgement.situation != Situation::Offline {
        steps.extend(pods::revivals(observed));
    }
    let mut actions = steps.finish();
    if judgement.situation != Situation::Offline {
        actions.extend(pods::missing(observed));
    }
    actions.extend(roles::changes(observed));
    actions.extend(crate::route::lead(observed));
    if actions.is_empty() && judgement.situation == Situation::Healthy {
        let mut old = archive::expired(observed);
        old.record(volumes::expired(observed));
        actions.extend(old.finish());
    }
    match (actions.is_empty(), judgement.situation) {
        (false, _) => Plan::Do(actions),
        (
            true,
            Situation::Diverged
            | Situation::AckedDataMissing
            | Situation::AckedDataUncertain
            | Situation::ApplierBroken,
        ) => Plan::NeedsHuman(judgement.why.clone()),
        (true, Situation::Healthy | Situation::Offline) => Plan::Settled,
        (
            true,
            Situation::Deleting
            | Situation::StatusBehind
            | Situation::Paused
            | Situation::Bootstrapping
            | Situation::FailingOver
            | Situation::SwitchingOver
            | Situation::Promoting
            | Situation::Blocked
            | Situation::PrimaryUnclear
            | Situation::Resuming
            | Situation::Opening
            | Situation::DiskFull
            | Situation::WritesWaiting
            | Situation::Unprotected
            | Situation::Degraded,
        ) => Plan::Wait(judgement.why.clone()),
    }
}

/// With a stale HA record, only writes an approved reconstruction or creates Pods so that the
/// agents can report (R4).
fn behind(observed: &Observed, judgement: &Judgement) -> Plan {
    if let Some(adopted) = consent::adopted(observed) {
        return Plan::Do(vec![Action::Record(Box::new(adopted.record(observed)))]);
    }
    let to_be_heard = pods::to_be_heard(observed);
    match to_be_heard.is_empty() || observed.spec.mode != Mode::Run {
        false => Plan::Do(to_be_heard),
        true => Plan::NeedsHuman(judgement.why.clone()),
    }
}

/// Plans for a running primary: enables writes, attaches replicas and applies the spec. The first
/// record change wins, and commands wait for it.
fn serving(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    steps.record(
        primary::lower_k(observed)
            .or_else(|| reconfigure::finish(observed))
            .or_else(|| adopt::proven(observed))
            .or_else(|| switchover::begin(observed))
            .or_else(|| leave::lower_k(observed))
            .or_else(|| reconfigure::begin(observed))
            .or_else(|| level::change(observed))
            .or_else(|| join::admit(observed))
            .or_else(|| primary::raise_k(observed))
            .or_else(|| primary::renew_epoch(observed))
            .or_else(|| leave::take_over_marks(observed))
            .or_else(|| volumes::give_up(observed))
            .or_else(|| volumes::forget(observed))
            .or_else(|| join::close_deposed(observed))
            .or_else(|| join::given_up(observed))
            .or_else(|| consent::done(observed)),
    );
    steps.extend(leave::plan(observed));
    steps.extend(leave::hold(observed));
    steps.extend(volumes::plan(observed));
    steps.extend(primary::serve(observed));
    steps.extend(join::others(observed));
    steps.extend(settings::put_back(observed));
    steps.extend(pods::restarts(observed));
    steps
}

/// Collects the actions of one pass.
#[derive(Debug, Default)]
struct Steps {
    record: Option<Record>,
    others: Vec<Action>,
}

impl Steps {
    fn record(&mut self, record: Option<Record>) {
        if self.record.is_none() {
            self.record = record;
        }
    }

    fn order(&mut self, observed: &Observed, to: Ordinal, directive: Directive) {
        let uuid = observed
            .agent(to)
            .and_then(crate::observed::Agent::addressee);
        self.others.push(Action::Order {
            to,
            uuid,
            directive,
        });
    }

    /// A Pod is deleted once, for the first reason that is found.
    fn push(&mut self, action: Action) {
        let twice = matches!(&action, Action::DeletePod { ordinal, .. } if self.deletes(*ordinal));
        if !twice {
            self.others.push(action);
        }
    }

    fn deletes(&self, of: Ordinal) -> bool {
        self.others
            .iter()
            .any(|action| matches!(action, Action::DeletePod { ordinal, .. } if *ordinal == of))
    }

    fn extend(&mut self, more: Steps) {
        self.record(more.record);
        for action in more.others {
            self.push(action);
        }
    }

    /// Drops the commands if the record changes, because they need a committed version (R2).
    fn finish(self) -> Vec<Action> {
        let Steps { record, mut others } = self;
        if let Some(record) = record {
            others.retain(|action| !matches!(action, Action::Order { .. }));
            others.insert(0, Action::Record(Box::new(record)));
        }
        others
    }
}
