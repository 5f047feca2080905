//! Removes the instances beyond `spec.replicas`.
//!
//! A surplus primary switches over and k is lowered (R3). Each instance then leaves K (R5) and is
//! stopped. Its Pod is deleted after the decision about its PVC. A manually fenced instance takes
//! the same steps but keeps its Pod and PVC.

use super::{Steps, volumes};
use crate::action::{Action, Directive};
use crate::by_hand;
use crate::disposal::{Disposal, disposal};
use crate::last_use;
use crate::message::Render;
use crate::observed::{Mysqld, Observed, Seen};
use crate::reason::{PodDeletionCause, Reason, RemovalReason, RemovalWait, ScaleDownStep};
use crate::record::{Ordinal, Record, Step, Transition};
use crate::semisync::k_wanted;
use crate::situation::{Judgement, Situation, reports_reason};
use crate::standing::{Standing, standing};

/// The k to converge to. A surplus primary needs at least 1, because no switchover is possible with
/// k = 0.
pub(super) fn k_to_reach(observed: &Observed) -> u32 {
    let primary = observed.record.primary_ordinal();
    let extra = primary.is_some_and(|primary| observed.is_extra(primary));
    k_wanted(observed.spec.replicas).max(u32::from(extra))
}

/// Lowers k in the record. The server follows afterward (R3).
pub(super) fn lower_k(observed: &Observed) -> Option<Record> {
    let record = &observed.record;
    record.primary.as_ref()?;
    let wanted = k_to_reach(observed);
    let waits = |transition: &Transition| transition.step != Step::Promoting;
    if record.transition.as_ref().is_some_and(waits) || wanted >= record.k {
        return None;
    }
    Some(Record {
        k: wanted,
        ..record.next()
    })
}

/// The surplus non-members whose Pods will be deleted. Manually fenced instances stay.
pub(super) fn leaving(observed: &Observed) -> impl Iterator<Item = Ordinal> {
    let record = &observed.record;
    observed
        .instances
        .keys()
        .copied()
        .filter(|ordinal| observed.is_extra(*ordinal) && !observed.is_fenced_by_hand(*ordinal))
        .filter(|ordinal| {
            record.primary_ordinal() != Some(*ordinal) && record.acker(*ordinal).is_none()
        })
}

/// Copies a removed instance's `notStrict` marks into the record before they are lost (re-3). If
/// its agent is unreachable, the entries become `unasked`: only that epoch's own primary can then
/// prove transactions unacknowledged.
pub(super) fn take_over_marks(observed: &Observed) -> Option<Record> {
    let mut next = observed.record.next();
    for deposed in &mut next.deposed {
        for ordinal in leaving(observed) {
            match observed.agent(ordinal) {
                None => deposed.unasked = true,
                Some(agent) => deposed.strict &= !agent.not_strict.contains(&deposed.epoch),
            }
        }
    }
    (next.deposed != observed.record.deposed).then_some(next)
}

/// Stops surplus non-members, then deletes their Pods.
pub(super) fn plan(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    if take_over_marks(observed).is_some() {
        return steps; // the marks must be recorded first
    }
    for ordinal in leaving(observed) {
        let Some(instance) = observed.instances.get(&ordinal) else {
            continue;
        };
        let Seen::Present(pod) = &instance.pod else {
            continue;
        };
        let runs = observed
            .agent(ordinal)
            .is_some_and(|agent| !matches!(agent.mysqld, Mysqld::Gated { .. }));
        if runs {
            steps.order(observed, ordinal, Directive::Stop);
        } else if !pod.deleting && volumes::is_decided(observed, &instance.claim) {
            steps.push(Action::DeletePod {
                ordinal,
                uid: pod.uid.clone(),
                why: PodDeletionCause::ScaleDown {
                    replicas: observed.spec.replicas,
                }
                .to_string(),
            });
        }
    }
    steps
}

/// Stops manually fenced non-members once their role label is removed.
pub(super) fn hold(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    for (ordinal, instance) in &observed.instances {
        let is_labelled = instance.pod.present().is_some_and(|pod| pod.role.is_some());
        let runs = instance
            .agent
            .present()
            .is_some_and(|agent| by_hand::is_to_be_stopped(agent, *ordinal));
        // A server that still accepts writes is killed by the join planner instead.
        let stops = runs && standing(observed, *ordinal) != Standing::ToKill;
        if by_hand::is_out(observed, *ordinal) && stops && !is_labelled {
            steps.order(observed, *ordinal, Directive::Stop);
        }
    }
    steps
}

/// Describes what an instance's removal is waiting for.
pub(crate) fn leaves_when(observed: &Observed, ordinal: Ordinal) -> ScaleDownStep {
    let record = &observed.record;
    if by_hand::is_out(observed, ordinal) {
        return ScaleDownStep::ManuallyFenced;
    }
    if record.primary_ordinal() == Some(ordinal) {
        return ScaleDownStep::Waiting(RemovalWait::Switchover);
    }
    if record.acker(ordinal).is_none()
        && let Some(waits) = last_use::leaves_when(observed, ordinal)
    {
        return waits;
    }
    let Some(member) = record.acker(ordinal) else {
        return match disposal(observed, ordinal) {
            Disposal::NotYet => ScaleDownStep::AwaitingAgent,
            Disposal::Delete | Disposal::Keep { .. } => ScaleDownStep::Stopping,
        };
    };
    let wait = super::reconfigure::waits_for(observed, ordinal)
        .or_else(|| super::reconfigure::kept_because(observed, member));
    ScaleDownStep::Waiting(wait.unwrap_or(RemovalWait::AckerRemoval))
}

/// Describes the removal of the first surplus instance.
pub(crate) fn first_that_leaves(observed: &Observed) -> Option<RemovalReason> {
    let mut extra = observed.instances.keys().copied();
    let extra = extra.find(|ordinal| observed.is_extra(*ordinal))?;
    Some(RemovalReason::ScaleDown(
        extra,
        leaves_when(observed, extra),
    ))
}

/// The reason why a scale-down is pending, unless the status message already gives it.
pub fn waits_to_leave(observed: &Observed, judgement: &Judgement) -> Option<String> {
    let all: Vec<Ordinal> = observed
        .instances
        .keys()
        .copied()
        .filter(|ordinal| observed.is_extra(*ordinal))
        .collect();
    if all.is_empty() {
        return None;
    }
    if matches!(
        judgement.situation,
        Situation::Deleting | Situation::StatusBehind
    ) {
        return None;
    }
    if judgement.situation.serves() {
        let reason = Reason::from(first_that_leaves(observed)?);
        return (!reports_reason(observed, &reason)).then(|| reason.render(observed));
    }
    Some(RemovalReason::ScaleDownDeferred(all).render(observed))
}
