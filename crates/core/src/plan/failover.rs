//! Fences the semi-sync replicas, elects a primary and records it (fo-1 to fo-5). The old primary
//! need not respond; its data is checked when it rejoins (section 8).

use super::Steps;
use crate::action::Directive;
use crate::consent::accepted;
use crate::election::{Candidate, Election, elect};
use crate::message::Render;
use crate::observed::{Mysqld, Observed};
use crate::primary::{
    PrimaryView, Suspicion, answered_without, provable, resumable, suspicion, view,
};
use crate::reason::DemotionCause;
use crate::record::{Deposed, Kind, Member, Record, Step, Transition};
use crate::semisync::{Fenced, as_good_as_members, fenced_member, reachable_life};
use crate::situation::Situation;
use crate::standing::RESTART_AFTER_MILLISECONDS;

pub(super) fn plan(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    match &observed.record.transition {
        Some(transition) if transition.step == Step::Fencing => {
            match Fenced::proven_by(observed, transition.since) {
                Ok(fenced) if all_reachable_fenced(observed, transition) => {
                    go_on(observed, &fenced, &mut steps);
                }
                Ok(_) | Err(_) => fence(observed, transition, &mut steps),
            }
        }
        Some(_) | None => steps.record(begin(observed)),
    }
    steps
}

/// Starts a failover (fo-1), also when the primary fails during a switchover or promotion.
pub(super) fn begin(observed: &Observed) -> Option<Record> {
    let from = observed.record.primary_ordinal()?;
    let next = observed.record.next();
    let id = format!("failover-{}", next.version);
    Some(Record {
        transition: Some(Transition {
            id,
            kind: Kind::Failover,
            step: Step::Fencing,
            since: next.version,
            from: Some(from),
            to: None,
            out: Vec::new(),
        }),
        epoch: next.epoch,
        ..next
    })
}

/// Waits for every member that can be fenced, not just the quorum, to keep as many transactions as
/// possible. Each agent limits how long its fence takes.
fn all_reachable_fenced(observed: &Observed, transition: &Transition) -> bool {
    observed
        .record
        .ackers
        .iter()
        .filter(|member| can_be_fenced(observed, member))
        .all(|member| fenced_member(observed, member, transition.since).is_ok())
}

/// Excludes members with a changed incarnation, unreadable data or a slow startup.
fn can_be_fenced(observed: &Observed, member: &Member) -> bool {
    let Ok(agent) = reachable_life(observed, member) else {
        return false;
    };
    match &agent.mysqld {
        Mysqld::Running(_) => true,
        Mysqld::Starting => agent.settled_milliseconds < observed.spec.silence_milliseconds,
        Mysqld::Gated { .. } => agent.gated_data().is_some(),
    }
}

fn fence(observed: &Observed, transition: &Transition, steps: &mut Steps) {
    fence_all(observed, transition, &all_asked(observed), steps);
}

/// Every instance that could be elected.
fn all_asked(observed: &Observed) -> Vec<Member> {
    let members = observed.record.ackers.iter().cloned();
    members.chain(as_good_as_members(observed)).collect()
}

/// Fences the given members and the old primary.
pub(super) fn fence_all(
    observed: &Observed,
    transition: &Transition,
    members: &[Member],
    steps: &mut Steps,
) {
    for member in members {
        let Some(agent) = observed.agent(member.ordinal) else {
            continue;
        };
        if matches!(agent.mysqld, Mysqld::Starting) {
            continue;
        }
        if fenced_member(observed, member, transition.since).is_err() {
            steps.order(observed, member.ordinal, Directive::Fence);
        }
    }
    if let Some(primary) = &observed.record.primary
        && observed
            .agent(primary.ordinal)
            .is_some_and(|agent| agent.self_fenced.is_none_or(|at| at < transition.since))
    {
        steps.order(observed, primary.ordinal, Directive::FenceSelf);
    }
}

fn go_on(observed: &Observed, fenced: &Fenced, steps: &mut Steps) {
    match elect(observed, fenced) {
        Election::Elected(candidate) => steps.record(record(observed, &candidate)),
        Election::Applying(ordinal) => {
            if observed
                .agent(ordinal)
                .is_some_and(|agent| agent.job.is_none())
            {
                steps.order(observed, ordinal, Directive::CatchUp);
            }
        }
        Election::Boot(ordinal) => steps.order(observed, ordinal, Directive::Boot),
        Election::Diverged(_)
        | Election::AckedDataMissing(_)
        | Election::ApplierBroken(_)
        | Election::Nobody => {}
    }
}

/// Records the new primary in one write, the point of no return (fo-5).
fn record(observed: &Observed, candidate: &Candidate) -> Option<Record> {
    let old = observed.record.primary.as_ref()?;
    let next = observed.record.next();
    let deposed = Deposed {
        uuid: old.uuid,
        epoch: next.epoch,
        kept: candidate.everything.clone(),
        strict: next.k >= 1,
        unasked: false,
        why: match suspicion(observed, old) {
            Suspicion::Lost(failure) | Suspicion::Unclear(failure) => failure.render(observed),
            // The old primary returned after the quorum was fenced.
            Suspicion::None => DemotionCause::Failover { epoch: next.epoch }.to_string(),
        },
    };
    let to = candidate.member.member.clone();
    Some(Record {
        epoch: next.epoch + 1,
        transition: Some(Transition {
            id: next
                .transition
                .as_ref()
                .map_or_else(String::new, |t| t.id.clone()),
            kind: Kind::Failover,
            step: Step::Promoting,
            since: next.version,
            from: Some(old.ordinal),
            to: Some(to.ordinal),
            out: Vec::new(),
        }),
        primary: Some(to),
        ackers: candidate
            .ackers
            .iter()
            .map(|fenced| fenced.member.clone())
            .collect(),
        watermark: candidate.everything.clone(),
        deposed: next.deposed.iter().cloned().chain([deposed]).collect(),
        ..next
    })
}

/// Whether the old primary responds or would be restarted in place. Otherwise the next pass would
/// start the same failover again.
fn may_abort(observed: &Observed, primary: &Member) -> bool {
    let alive = suspicion(observed, primary) == Suspicion::None;
    let clean = view(observed, primary) == PrimaryView::Down { clean: true };
    let resumes = clean || provable(observed).is_err();
    alive || (resumes && resumable(observed, primary).is_ok())
}

/// Retries failed starts, since the cause (memory, volume or settings) may have been fixed.
fn start_again(observed: &Observed, steps: &mut Steps) {
    for member in all_asked(observed) {
        let agent = observed.agent(member.ordinal).filter(|agent| {
            agent.start_failure().is_some()
                && agent.gated_data().is_some_and(|data| data.undo.is_none())
                && agent.settled_milliseconds >= RESTART_AFTER_MILLISECONDS
        });
        if agent.is_some_and(|agent| agent.job.is_none()) {
            steps.order(observed, member.ordinal, Directive::Boot);
        }
    }
}

/// Plans for a failover that cannot proceed; no timeout forces it. Aborts if the old primary can
/// continue, applies an approved promotion, or keeps the reachable members fenced.
pub(super) fn blocked(observed: &Observed, situation: Situation) -> Steps {
    let mut steps = Steps::default();
    let Some(primary) = &observed.record.primary else {
        return steps;
    };
    start_again(observed, &mut steps);
    let accepted = accepted(observed, situation);
    let transition = observed.record.transition.as_ref();
    let Some(transition) = transition.filter(|transition| transition.step == Step::Fencing) else {
        if accepted.is_some() {
            steps.record(begin(observed));
        }
        return steps;
    };
    if may_abort(observed, primary) {
        let next = observed.record.next();
        // Keep an epoch with unreplicated commits until k members hold them. A new epoch would hide
        // its `notStrict` mark.
        let epoch = next.epoch + u64::from(answered_without(observed).is_none());
        steps.record(Some(Record {
            transition: None,
            epoch,
            ..next
        }));
    } else if let Some(accepted) = accepted {
        super::accept::plan(observed, transition, &accepted, &mut steps);
    } else {
        fence(observed, transition, &mut steps);
    }
    steps
}
