//! The reasons why a serving cluster is degraded.

use crate::by_hand;
use crate::flush;
use crate::observed::{Observed, Pod, Replication};
use crate::plan::GONE_MILLISECONDS;
use crate::reason::{
    ExternalChange, InstanceReason, PendingChange, Reason, RemovalReason, RemovalWait,
    ServingReason,
};
use crate::record::Ordinal;
use crate::semisync::{ackers_before_raising, acknowledging, hears_nothing, k_wanted};
use crate::standing::{Standing, standing};
use crate::waits::lags_for_long;

/// Greater lag is reported, because it means stale reads and a slow failover.
const LAG_SECONDS_MAX: u64 = 30;

/// Returns the reasons for the most important deviation from the spec. `None` means Healthy.
pub(crate) fn first_shortcoming(observed: &Observed) -> Option<Vec<Reason>> {
    let primary = observed.record.primary_ordinal()?;
    crate::primary::adopted_unproven(observed)
        .map(single)
        .or_else(|| crate::route::sentence(observed).map(single))
        // An unlogged import blocks switchovers, so it is reported first.
        .or_else(|| crate::unsent::sentence(observed).map(single))
        .or_else(|| crate::plan::switchover_hindrance(observed).map(single))
        .or_else(|| external_change(observed).map(single))
        .or_else(|| without_a_pod(observed).map(single))
        .or_else(|| too_few_are_heard(observed))
        .or_else(|| first_unhealthy_replica(observed, primary))
        .or_else(|| crate::plan::first_that_leaves(observed).map(single))
        .or_else(|| crate::plan::is_being_deleted(observed).map(single))
        .or_else(|| crate::plan::level_lacks(observed))
        .or_else(|| required_acks_change(observed).map(single))
        .or_else(|| unlabelled(observed).map(single))
        .or_else(|| outdated(observed).map(single))
        // Faults come before user actions, and causes before their effects.
        .or_else(|| flush::sentences(observed).next().map(single))
        .or_else(|| cut_off(observed).map(single))
        .or_else(|| lagging(observed).map(single))
        .or_else(|| by_hand::first(observed).map(single))
        // Last, because `judge` also appends it to any other reason.
        .or_else(|| crate::last_use::terminating_reason(observed).map(single))
}

fn single(reason: impl Into<Reason>) -> Vec<Reason> {
    vec![reason.into()]
}

fn external_change(observed: &Observed) -> Option<ExternalChange> {
    observed
        .drifts()
        .next()
        .map(|(instance, drift)| ExternalChange::Setting(instance, drift.clone()))
        .or_else(|| observed.outsider())
        .or_else(|| observed.lacks_rows(|_| true))
        .or_else(|| observed.acknowledges_alone())
        .or_else(|| observed.primary_that_follows())
}

fn first_unhealthy_replica(observed: &Observed, primary: Ordinal) -> Option<Vec<Reason>> {
    let reasons = (0..observed.spec.replicas)
        .map(Ordinal)
        .filter(|ordinal| *ordinal != primary && !by_hand::is_left_alone(observed, *ordinal))
        .find_map(|ordinal| problems_and_removal(observed, ordinal))?;
    let update = roll_out(observed).map(Reason::from);
    Some(update.into_iter().chain(reasons).collect())
}

fn required_acks_change(observed: &Observed) -> Option<PendingChange> {
    let desired = k_wanted(observed.spec.replicas);
    (observed.record.k != desired).then(|| PendingChange::RequiredAcks {
        desired,
        ackers: ackers_before_raising(observed),
    })
}

/// The progress of a rollout, if any, which can explain an unavailable instance.
fn roll_out(observed: &Observed) -> Option<PendingChange> {
    let pods = observed.instances.values();
    let pods: Vec<&Pod> = pods.filter_map(|it| it.pod.present()).collect();
    let outdated = pods.iter().filter(|pod| pod.outdated).count();
    (observed.is_rolling_out && outdated > 0).then_some(PendingChange::RollingUpdate { outdated })
}

/// Reports a force-deleted Pod whose processes are still running.
fn without_a_pod(observed: &Observed) -> Option<PendingChange> {
    let (ordinal, _) = observed
        .instances
        .iter()
        .filter(|(ordinal, _)| !observed.is_extra(**ordinal))
        .find(|(_, instance)| instance.pod.is_absent() && instance.agent.present().is_some())?;
    Some(PendingChange::PodRecreation(*ordinal))
}

/// Reports fewer than k confirmed members. Commits may still succeed, or block at any time.
fn too_few_are_heard(observed: &Observed) -> Option<Vec<Reason>> {
    let k = observed.record.k as usize;
    let reachable = acknowledging(observed).len();
    (reachable < k).then(|| {
        let mut reasons = single(ServingReason::TooFewReachable { reachable });
        reasons.extend(missing_ackers(observed));
        reasons
    })
}

/// Describes each member that is not acknowledging, and its pending removal.
pub(crate) fn missing_ackers(observed: &Observed) -> Vec<Reason> {
    let ordinals = observed.record.ackers.iter().map(|member| member.ordinal);
    let acknowledging = acknowledging(observed);
    ordinals
        .filter(|ordinal| !acknowledging.contains(ordinal))
        .filter_map(|ordinal| problems_and_removal(observed, ordinal))
        .flatten()
        .collect()
}

/// Returns a replica's problems, followed by the state of its removal from the acker set.
fn problems_and_removal(observed: &Observed, ordinal: Ordinal) -> Option<Vec<Reason>> {
    let mut reasons = lacks(observed, ordinal)?;
    let removal = of_a_member_that_is_gone(observed, ordinal);
    reasons.extend(removal.map(|wait| RemovalReason::Acker(ordinal, wait).into()));
    Some(reasons)
}

/// Describes when an unreachable or faulty member leaves K; `None` for other instances.
fn of_a_member_that_is_gone(observed: &Observed, ordinal: Ordinal) -> Option<RemovalWait> {
    let member = observed.record.acker(ordinal)?;
    let agent = observed.agent(ordinal);
    let at_once = agent.is_some_and(|it| crate::plan::is_worth_nothing(observed, member, it));
    if !(at_once || agent.is_none() || observed.is_stuck(ordinal)) {
        return None;
    }
    let why = crate::plan::removal_waits_for(observed, ordinal)
        .or_else(|| crate::plan::kept_because(observed, member));
    Some(match why {
        Some(wait) => wait,
        None if at_once => RemovalWait::AckerRemoval,
        None => RemovalWait::Timeout {
            seconds: GONE_MILLISECONDS / 1000,
        },
    })
}

/// Reports a missing application account, a primary on an old version or a wrong role label.
fn unlabelled(observed: &Observed) -> Option<PendingChange> {
    if observed
        .primary_server()
        .is_some_and(|server| !server.app_ready)
    {
        return Some(PendingChange::AppAccount);
    }
    let primary = observed.record.primary_ordinal()?;
    let version = observed.record.version;
    if observed
        .agent(primary)
        .is_some_and(|agent| agent.seen_version < version)
    {
        return Some(PendingChange::RecordDelivery);
    }
    let ordinal = crate::plan::wrongly_labelled(observed)?;
    Some(PendingChange::RoleLabel(ordinal))
}

fn outdated(observed: &Observed) -> Option<PendingChange> {
    let is_outdated = |pod: &Pod| pod.outdated;
    let is_out = |ordinal: &Ordinal| by_hand::is_out(observed, *ordinal);
    let (ordinal, _) = observed
        .instances
        .iter()
        .filter(|(ordinal, _)| !is_out(ordinal))
        .find(|(_, instance)| instance.pod.present().is_some_and(is_outdated))?;
    let instance = *ordinal;
    Some(match observed.instances.keys().copied().find(is_out) {
        Some(fenced) => PendingChange::RestartAfterUnfence { instance, fenced },
        None => PendingChange::Restart(instance),
    })
}

/// A replica's problem, including the error of its last clone attempt; `None` if healthy.
pub(crate) fn lacks(observed: &Observed, ordinal: Ordinal) -> Option<Vec<Reason>> {
    let state = standing(observed, ordinal);
    if state == Standing::Acker {
        return None;
    }
    let failure = job_failure(observed, ordinal).filter(|_| state == Standing::ToClone);
    let mut reasons = single(InstanceReason::State(ordinal, state));
    reasons.extend(failure.map(Reason::from));
    Some(reasons)
}

pub(crate) fn job_failure(observed: &Observed, ordinal: Ordinal) -> Option<InstanceReason> {
    let error = observed.agent(ordinal)?.job_failure.clone()?;
    Some(InstanceReason::JobFailed(ordinal, error))
}

/// Reports a member that misses the primary's heartbeats. Both sides consider it connected until
/// `replica_net_timeout` expires.
fn cut_off(observed: &Observed) -> Option<InstanceReason> {
    let mut ackers = acknowledging(observed).into_iter();
    let of = ackers.find(|of| hears_nothing(observed, *of))?;
    Some(InstanceReason::NoHeartbeat(of))
}

fn lagging(observed: &Observed) -> Option<InstanceReason> {
    let mut ackers = observed.record.ackers.iter().map(|member| member.ordinal);
    ackers.find_map(|of| lags(observed, of))
}

/// Whether the current lag exceeds the threshold.
pub(crate) fn is_far_behind(replication: &Replication) -> bool {
    let lag = replication.lag_seconds;
    lag.is_some_and(|seconds| seconds > LAG_SECONDS_MAX)
}

/// Whether an otherwise healthy member is lagging, however briefly.
pub(crate) fn is_behind(observed: &Observed, ordinal: Ordinal) -> bool {
    let server = observed.server(ordinal);
    let replication = server.and_then(|server| server.replication.as_ref());
    replication.is_some_and(is_far_behind) && standing(observed, ordinal) == Standing::Acker
}

/// Reports persistent lag. Omits the value, which would change the status on every pass.
pub(crate) fn lags(observed: &Observed, ordinal: Ordinal) -> Option<InstanceReason> {
    if !(is_behind(observed, ordinal) && lags_for_long(observed, ordinal)) {
        return None;
    }
    let replication = observed.server(ordinal)?.replication.as_ref()?;
    Some(InstanceReason::Lagging {
        instance: ordinal,
        seconds: LAG_SECONDS_MAX,
        lock: replication.applier_waits.clone(),
    })
}
