//! Decides whether a switchover is due and selects its target (so-1).

pub(crate) mod freeze;

use freeze::is_primary_terminating;

use crate::observed::{Observed, Seen};
use crate::reason::{CandidateDefect, SwitchoverBlocker, SwitchoverReason, SwitchoverTrigger};
use crate::record::{Member, Ordinal};
use crate::replication::classified::Classified;
use crate::replication::primary_health::check_failover_possible;
use crate::replication::rollout::primary_is_last_outdated;
use crate::replication::semisync::is_attached;
use crate::replication::unlogged_gtids::missing_unlogged_gtids;
use crate::requests::manual_fence;
use crate::requests::switchover_request;
use crate::storage::disk_space::DiskSpace;
use crate::storage::replacement;
use crate::waits::{SWITCHOVER_RETRY_MILLISECONDS, switchover_failed_recently};

/// The target's maximum lag, which adds to the write downtime (so-1).
const LAG_SECONDS_MAX: u64 = 1;

/// The maximum lag when the primary is terminating and cannot wait.
const URGENT_LAG_SECONDS_MAX: u64 = 10;

/// A pending switchover, requested or automatic.
pub(crate) struct PendingSwitchover {
    pub(crate) id: String,
    pub(crate) to: Option<Ordinal>,
}

/// The ID prefixes of automatic switchovers, and their causes.
const AUTOMATIC_TRIGGERS: [(&str, SwitchoverTrigger); 6] = [
    (POD_DELETION, SwitchoverTrigger::PodDeleted),
    (SCALE_DOWN, SwitchoverTrigger::ScaleDown),
    (FENCE, SwitchoverTrigger::ManualFence),
    (DISK_FULL, SwitchoverTrigger::DiskFull),
    (ROLLOUT, SwitchoverTrigger::RollingUpdate),
    (VOLUME_REPLACEMENT, SwitchoverTrigger::VolumeReplacement),
];
const POD_DELETION: &str = "leaving";
const SCALE_DOWN: &str = "scale-down";
const FENCE: &str = "fence";
const DISK_FULL: &str = "full";
const ROLLOUT: &str = "rollout";
const VOLUME_REPLACEMENT: &str = "replace-volume";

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
            id: format!("{prefix}-{}", observed.record.version.next()),
            to: None,
        }
    }
}

pub(crate) fn pending_switchover(observed: &Classified<'_>) -> Option<PendingSwitchover> {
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
    if replacement::needs_switchover(observed) {
        return Some(PendingSwitchover::automatic(observed, VOLUME_REPLACEMENT));
    }
    primary_is_last_outdated(observed).then(|| PendingSwitchover::automatic(observed, ROLLOUT))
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

/// The reason why a pending switchover cannot start, if any.
pub(crate) fn switchover_blocker(observed: &Classified<'_>) -> Option<SwitchoverReason> {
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
pub(crate) fn is_user_request(observed: &Observed, id: &str) -> bool {
    let request = observed.request.as_ref();
    request.is_some_and(|request| request.id == id)
}

/// Delays an automatic switchover after a failed attempt, so that it does not freeze the primary on
/// every pass.
pub(crate) fn check_retry_interval(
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
pub(crate) fn select_target(
    observed: &Classified<'_>,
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

fn check_target(observed: &Classified<'_>, ordinal: Ordinal) -> Result<(), CandidateDefect> {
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
    if let Some(defect) = observed.replica_state(ordinal).data_fault() {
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
    if is_primary_pod_deleted(observed) {
        URGENT_LAG_SECONDS_MAX
    } else {
        LAG_SECONDS_MAX
    }
}

/// The primary's Pod is being deleted.
pub(crate) fn is_primary_pod_deleted(observed: &Observed) -> bool {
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
