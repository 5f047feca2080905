//! Plans a switchover (so-1 to so-4). The primary is frozen (made read-only) only after the
//! transition is recorded, and becomes writable again only after the record ends it.

mod freeze;

use super::{PlanBuilder, failover};
use crate::action::AgentCommand;
use crate::observed::{ClientAccess, Observed, Seen, Server};
use crate::reason::{
    CandidateDefect, DemotionCause, SwitchoverBlocker, SwitchoverReason, SwitchoverTrigger,
};
use crate::record::{
    FormerPrimary, Member, Ordinal, Record, Transition, TransitionPhase, TransitionType,
};
use crate::replication::primary_health::{
    PrimaryState, check_failover_possible, classify_primary, unreplicated_commits_reason,
};
use crate::replication::replica_state::classify_replica;
use crate::replication::semisync::{Fenced, FencedMember, is_attached};
use crate::replication::unlogged_gtids::missing_unlogged_gtids;
use crate::requests::manual_fence;
use crate::requests::switchover_request;
use crate::storage::disk_space::DiskSpace;
use crate::waits::{SWITCHOVER_RETRY_MILLISECONDS, switchover_failed_recently};

use freeze::{
    is_catching_up, is_freeze_confirmed, is_freeze_rejected, is_freeze_timed_out,
    is_primary_terminating,
};
pub(crate) use freeze::{is_primary_frozen, primary_with_failed_freeze, switchover_wait_reason};

/// How long the freeze waits for running transactions.
const FREEZE_MILLISECONDS: u64 = 5_000;
/// The shorter freeze timeout for a terminating primary.
const URGENT_FREEZE_MILLISECONDS: u64 = 1_000;
/// The target's maximum lag, which adds to the write downtime (so-1).
const LAG_SECONDS_MAX: u64 = 1;
/// The maximum lag when the primary is terminating and cannot wait.
const URGENT_LAG_SECONDS_MAX: u64 = 10;

/// A pending switchover, requested or automatic.
struct PendingSwitchover {
    id: String,
    to: Option<Ordinal>,
}

/// The ID prefixes of automatic switchovers, and their causes.
const AUTOMATIC_TRIGGERS: [(&str, SwitchoverTrigger); 5] = [
    (POD_DELETION, SwitchoverTrigger::PodDeleted),
    (SCALE_DOWN, SwitchoverTrigger::ScaleDown),
    (FENCE, SwitchoverTrigger::ManualFence),
    (DISK_FULL, SwitchoverTrigger::DiskFull),
    (ROLLOUT, SwitchoverTrigger::RollingUpdate),
];
const POD_DELETION: &str = "leaving";
const SCALE_DOWN: &str = "scale-down";
const FENCE: &str = "fence";
const DISK_FULL: &str = "full";
const ROLLOUT: &str = "rollout";

/// Describes the cause of a switchover from its transition ID.
pub fn switchover_cause(id: &str) -> String {
    let own = id.rsplit_once('-').and_then(|(prefix, version)| {
        version.parse::<u64>().ok()?;
        AUTOMATIC_TRIGGERS
            .into_iter()
            .find(|(own, _)| *own == prefix)
    });
    own.map_or_else(
        || SwitchoverTrigger::Request(id.to_owned()),
        |(_, trigger)| trigger,
    )
    .to_string()
}

impl PendingSwitchover {
    fn automatic(observed: &Observed, prefix: &str) -> Self {
        Self {
            id: format!("{prefix}-{}", observed.record.version + 1),
            to: None,
        }
    }
}

fn pending_switchover(observed: &Observed) -> Option<PendingSwitchover> {
    observed.record.primary.as_ref()?;
    if is_primary_pod_deleted(observed) {
        return Some(PendingSwitchover::automatic(observed, POD_DELETION));
    }
    if let Some(request) = switchover_request::pending_request(observed) {
        return Some(PendingSwitchover {
            id: request.id.clone(),
            to: request.to,
        });
    }
    let extra = |primary: Ordinal| observed.is_surplus(primary);
    if observed.record.primary_ordinal().is_some_and(extra) {
        return Some(PendingSwitchover::automatic(observed, SCALE_DOWN));
    }
    if manual_fence::needs_switchover(observed) {
        return Some(PendingSwitchover::automatic(observed, FENCE));
    }
    if needs_disk_full_switchover(observed) {
        return Some(PendingSwitchover::automatic(observed, DISK_FULL));
    }
    super::pods::primary_is_last_outdated(observed)
        .then(|| PendingSwitchover::automatic(observed, ROLLOUT))
}

/// Whether the primary's volume is full and a member has enough free space to take over.
pub(crate) fn needs_disk_full_switchover(observed: &Observed) -> bool {
    let primary = observed.record.primary_ordinal();
    let has_space = |member: &Member| {
        let agent = observed.agent(member.ordinal);
        agent.is_some_and(|agent| agent.disk_space == DiskSpace::Sufficient)
    };
    primary.is_some_and(|primary| observed.is_disk_full(primary))
        && observed.record.ackers.iter().any(has_space)
}

/// Checks the target and records the transition (so-1, so-2). A request for the current primary is
/// only marked as handled.
pub(super) fn begin(observed: &Observed) -> Option<Record> {
    let pending = pending_switchover(observed)?;
    let from = observed.record.primary_ordinal()?;
    let server = observed.primary_server()?;
    if observed.record.transition.is_some() {
        return None;
    }
    let is_single = observed.spec.replicas == 1 && !observed.is_surplus(from);
    // Only user requests are marked. Automatic triggers would cause a write on every pass.
    if is_user_request(observed, &pending.id) && (pending.to == Some(from) || is_single) {
        return Some(Record {
            handled_requests: switchover_request::handled_requests_with(
                observed,
                &pending.id,
                pending.to,
            ),
            ..observed.record.next()
        });
    }
    if server.access != ClientAccess::Writes {
        return None;
    }
    let to = check_retry_interval(observed, &pending)
        .and_then(|()| select_target(observed, &pending))
        .ok()?;
    let next = observed.record.next();
    Some(Record {
        transition: Some(Transition {
            id: pending.id,
            kind: TransitionType::Switchover,
            step: TransitionPhase::Demoting,
            since: next.version,
            from: Some(from),
            to: Some(to),
            out: Vec::new(),
        }),
        ..next
    })
}

/// The reason why a pending switchover cannot start, if any.
pub(crate) fn switchover_blocker(observed: &Observed) -> Option<SwitchoverReason> {
    let pending = pending_switchover(observed)?;
    if pending.to.is_some() && pending.to == observed.record.primary_ordinal() {
        return None;
    }
    check_retry_interval(observed, &pending)
        .and_then(|()| select_target(observed, &pending))
        .err()
        .map(|blocker| SwitchoverReason::Blocked {
            id: pending.id,
            blocker,
        })
}

/// Whether the ID belongs to the user's current request.
fn is_user_request(observed: &Observed, id: &str) -> bool {
    let request = observed.request.as_ref();
    request.is_some_and(|request| request.id == id)
}

/// Delays an automatic switchover after a failed attempt, so that it does not freeze the primary on
/// every pass.
fn check_retry_interval(
    observed: &Observed,
    pending: &PendingSwitchover,
) -> Result<(), SwitchoverBlocker> {
    if is_primary_terminating(observed)
        || is_user_request(observed, &pending.id)
        || !switchover_failed_recently(observed)
    {
        return Ok(());
    }
    Err(SwitchoverBlocker::RetryBackoff {
        seconds: SWITCHOVER_RETRY_MILLISECONDS / 1000,
    })
}

/// Selects the switchover target (so-1).
fn select_target(
    observed: &Observed,
    pending: &PendingSwitchover,
) -> Result<Ordinal, SwitchoverBlocker> {
    check_failover_possible(observed).map_err(SwitchoverBlocker::Unsafe)?;
    let mut rejections = Vec::new();
    let mut eligible: Vec<Ordinal> = Vec::new();
    for member in &observed.record.ackers {
        if pending.to.is_some_and(|to| to != member.ordinal) {
            continue;
        }
        match check_target(observed, member.ordinal) {
            Ok(()) if is_attached(observed, member) => eligible.push(member.ordinal),
            Ok(()) => rejections.push((member.ordinal, CandidateDefect::Disconnected)),
            Err(defect) => rejections.push((member.ordinal, defect)),
        }
    }
    // Prefer the lowest MySQL version (a source must not be newer than its replicas), then no
    // pending fence, then the most applied transactions (the shortest write downtime).
    eligible.sort_by_key(|ordinal| {
        let server = observed.server(*ordinal);
        let applied = server.map(|server| std::cmp::Reverse(server.executed.count()));
        let leaves = observed.is_fence_requested(*ordinal);
        (server.map(|server| server.version), leaves, applied)
    });
    match (eligible.first(), pending.to) {
        (Some(ordinal), _) => Ok(*ordinal),
        (None, Some(to)) if rejections.is_empty() => Err(SwitchoverBlocker::TargetNotAcker(to)),
        (None, None) if rejections.is_empty() => Err(SwitchoverBlocker::NoAckers),
        (None, _) => Err(SwitchoverBlocker::NoCandidate(rejections)),
    }
}

fn check_target(observed: &Observed, ordinal: Ordinal) -> Result<(), CandidateDefect> {
    if observed.is_surplus(ordinal) {
        return Err(CandidateDefect::ScalingDown);
    }
    if manual_fence::is_active_or_imminent(observed, ordinal) {
        return Err(CandidateDefect::ManuallyFenced);
    }
    let instance = observed.instances.get(&ordinal);
    if instance.is_some_and(|instance| instance.pod.is_absent())
        || instance
            .and_then(|i| i.pod.present())
            .is_some_and(|pod| pod.deleting || pod.outdated)
        || observed
            .agent(ordinal)
            .is_some_and(|agent| agent.terminating)
    {
        return Err(CandidateDefect::Restarting);
    }
    if observed
        .agent(ordinal)
        .is_some_and(|agent| agent.disk_space != DiskSpace::Sufficient)
    {
        return Err(CandidateDefect::LowDiskSpace);
    }
    if let Some(defect) = classify_replica(observed, ordinal).data_fault() {
        return Err(defect);
    }
    let replication = observed
        .server(ordinal)
        .and_then(|server| server.replication.as_ref());
    if let Some(unlogged) = missing_unlogged_gtids(observed, ordinal) {
        return Err(CandidateDefect::MissingUnlogged(unlogged));
    }
    match replication {
        None => Err(CandidateDefect::NotReplicating),
        Some(r) if !r.applier => Err(CandidateDefect::ApplierStopped),
        // Omit the actual lag, which would change the status on every pass.
        Some(r) if r.lag_seconds.is_some_and(|lag| lag > lag_max(observed)) => {
            Err(CandidateDefect::Lagging {
                seconds: lag_max(observed),
            })
        }
        Some(_) => Ok(()),
    }
}

fn lag_max(observed: &Observed) -> u64 {
    match is_primary_pod_deleted(observed) {
        true => URGENT_LAG_SECONDS_MAX,
        false => LAG_SECONDS_MAX,
    }
}

/// The primary's Pod is being deleted.
fn is_primary_pod_deleted(observed: &Observed) -> bool {
    let Some(primary) = observed.record.primary_ordinal() else {
        return false;
    };
    let instance = observed.instances.get(&primary);
    let pod = instance.map(|instance| &instance.pod);
    // After a forced deletion, Services drop the Pod before the kubelet stops it.
    let is_gone = pod.is_some_and(Seen::is_absent) && observed.agent(primary).is_some();
    is_primary_terminating(observed)
        || is_gone
        || pod.and_then(Seen::present).is_some_and(|pod| pod.deleting)
}

/// Freezes the primary, fences the members and records the new primary (so-3, so-4).
pub(super) fn plan(observed: &Observed) -> PlanBuilder {
    let mut steps = PlanBuilder::default();
    let record = &observed.record;
    let (Some(transition), Some(primary)) = (&record.transition, &record.primary) else {
        return steps;
    };
    match classify_primary(observed, primary) {
        PrimaryState::Down { clean: false } => {
            steps.set_record(failover::begin(observed));
            return steps;
        }
        PrimaryState::Down { clean: true }
        | PrimaryState::DataGone
        | PrimaryState::Unreachable { .. }
        | PrimaryState::Unresponsive { .. } => {
            match fenced_target_and_ackers(observed, transition) {
                Some((chosen, ackers)) => {
                    steps.set_record(record_new_primary(
                        observed, transition, &chosen, &ackers, false,
                    ));
                }
                None => steps.set_record(fail_over_if_lost(observed)),
            }
            return steps;
        }
        PrimaryState::Responding | PrimaryState::Starting => {}
    }
    let Some(server) = observed.primary_server() else {
        return steps;
    };
    if is_freeze_rejected(observed, transition, primary.ordinal) {
        steps.set_record(Some(abort_switchover(observed, transition)));
        return steps;
    }
    match is_freeze_confirmed(server, transition) {
        false => steps.send(
            observed,
            primary.ordinal,
            freeze_command(observed, transition),
        ),
        true => catch_up_and_fence(observed, transition, server, &mut steps),
    }
    steps
}

/// Starts a normal failover if the primary fails before the members are fenced.
fn fail_over_if_lost(observed: &Observed) -> Option<Record> {
    let primary = observed.record.primary.as_ref()?;
    match crate::replication::primary_health::detect_failure(observed, primary) {
        crate::replication::primary_health::FailureVerdict::Confirmed(_) => {
            failover::begin(observed)
        }
        crate::replication::primary_health::FailureVerdict::None
        | crate::replication::primary_health::FailureVerdict::Unconfirmed(_) => None,
    }
}

fn freeze_command(observed: &Observed, transition: &Transition) -> AgentCommand {
    AgentCommand::Freeze {
        id: transition.id.clone(),
        wait_milliseconds: if is_primary_terminating(observed) {
            URGENT_FREEZE_MILLISECONDS
        } else {
            FREEZE_MILLISECONDS
        },
    }
}

/// The handled requests after this switchover completes or aborts. Automatic ones are omitted.
fn updated_handled_requests(observed: &Observed, transition: &Transition) -> Vec<String> {
    match is_user_request(observed, &transition.id) {
        true => {
            let named = observed.request.as_ref().and_then(|request| request.to);
            let to = transition.to.filter(|_| named.is_some());
            switchover_request::handled_requests_with(observed, &transition.id, to)
        }
        false => observed.record.handled_requests.clone(),
    }
}

/// Records the abort. A later pass re-enables writes on the primary.
fn abort_switchover(observed: &Observed, transition: &Transition) -> Record {
    let next = observed.record.next();
    let handled_requests = updated_handled_requests(observed, transition);
    // The epoch is raised as in an aborted failover.
    let epoch = next.epoch + u64::from(unreplicated_commits_reason(observed).is_none());
    Record {
        transition: None,
        epoch,
        handled_requests,
        ..next
    }
}

/// Waits until the target has applied all the primary's transactions, then fences the members.
fn catch_up_and_fence(
    observed: &Observed,
    transition: &Transition,
    server: &Server,
    steps: &mut PlanBuilder,
) {
    let Some(to) = transition.to else { return };
    let complete = fenced_target_and_ackers(observed, transition)
        .filter(|(chosen, _)| chosen.received == server.executed);
    if let (Some((chosen, ackers)), Ok(())) = (complete, check_failover_possible(observed)) {
        steps.set_record(record_new_primary(
            observed, transition, &chosen, &ackers, true,
        ));
        return;
    }
    let candidate = observed.server(to);
    let reached = candidate.is_some_and(|replica| replica.executed.contains(&server.executed));
    let catching_up = candidate.is_some_and(|replica| is_catching_up(replica, server));
    if check_failover_possible(observed).is_err()
        || !(reached || catching_up)
        || is_freeze_timed_out(observed)
    {
        // Abort, because writes are down while the primary is frozen.
        steps.set_record(Some(abort_switchover(observed, transition)));
        return;
    }
    if reached {
        fence_members(observed, transition, server, steps);
    }
}

fn fence_members(
    observed: &Observed,
    transition: &Transition,
    server: &Server,
    steps: &mut PlanBuilder,
) {
    for member in &observed.record.ackers {
        let other = observed.server(member.ordinal);
        let complete = other.is_some_and(|replica| replica.received().contains(&server.executed));
        let fenced =
            crate::replication::semisync::fenced_member(observed, member, transition.since).is_ok();
        // A disconnected member cannot catch up, so it is fenced immediately.
        let is_receiving =
            other.is_some_and(|replica| replica.replication_from(server.uuid).is_some());
        if (complete || !is_receiving) && !fenced && observed.agent(member.ordinal).is_some() {
            steps.send(observed, member.ordinal, AgentCommand::Fence);
        }
    }
}

/// The target and its future members, once |K|−k+1 members including the target are fenced and it
/// has applied everything they received.
fn fenced_target_and_ackers(
    observed: &Observed,
    transition: &Transition,
) -> Option<(FencedMember, Vec<FencedMember>)> {
    let fenced = Fenced::proven_by(observed, transition.since).ok()?;
    let chosen = fenced
        .members()
        .iter()
        .find(|m| Some(m.member.ordinal) == transition.to)?
        .clone();
    if !chosen.executed.contains(&chosen.received)
        || !chosen.received.contains(&observed.record.watermark)
    {
        return None;
    }
    if fenced
        .members()
        .iter()
        .any(|m| !chosen.received.contains(&m.received))
    {
        return None;
    }
    let ackers = fenced
        .members()
        .iter()
        .filter(|m| m.member.ordinal != chosen.member.ordinal && m.received == chosen.received)
        .cloned()
        .collect();
    Some((chosen, ackers))
}

/// Records the new primary (so-4). `strict` means that the old primary confirmed freezing with
/// exactly the target's GTID set.
fn record_new_primary(
    observed: &Observed,
    transition: &Transition,
    chosen: &FencedMember,
    ackers: &[FencedMember],
    strict: bool,
) -> Option<Record> {
    let old = observed.record.primary.as_ref()?;
    let next = observed.record.next();
    let former = FormerPrimary {
        uuid: old.uuid,
        epoch: next.epoch,
        kept: chosen.received.clone(),
        strict: strict && next.k >= 1,
        unasked: false,
        why: DemotionCause::Switchover {
            id: transition.id.clone(),
        }
        .to_string(),
    };
    Some(Record {
        epoch: next.epoch + 1,
        primary: Some(chosen.member.clone()),
        ackers: ackers.iter().map(|fenced| fenced.member.clone()).collect(),
        watermark: chosen.received.clone(),
        transition: Some(Transition {
            step: TransitionPhase::Promoting,
            since: next.version,
            to: Some(chosen.member.ordinal),
            ..transition.clone()
        }),
        deposed: next.deposed.iter().cloned().chain([former]).collect(),
        handled_requests: updated_handled_requests(observed, transition),
        ..next
    })
}
