//! Status conditions and per-instance reports. They are derived from the same snapshot as the
//! situation, so they cannot disagree with it.

mod source;

use gtid::GtidSet;
use vocabulary::Reason;

use crate::judge::Judgement;
use crate::judge::degraded_reasons::{lag_reason, replica_problem};
use crate::message::{Render, terminating_pvc_reason};
use crate::observed::{
    ClientAccess, DeferredChanges, Observed, OperatingMode, ReplicaShortagePolicy, Role, Seen,
    SettingDrift,
};
use crate::reason::{
    ConditionDetail, DemotionReason, ExternalChange, PrimaryFailure, PrimaryReason, ReplicaState,
    StandbyReason, StorageReason,
};
use crate::record::Ordinal;
use crate::repair;
use crate::replication::binlog_filter::filtered_writes_reason;
use crate::replication::classified::Classified;
use crate::replication::primary_health::{PrimaryState, check_failover_possible, classify_primary};
use crate::replication::roles::verified_role;
use crate::replication::semisync::{desired_acks, may_have_enough_ackers, responsive_ackers};
use crate::replication::{
    demotion, manual_changes, manual_fence, routing, standby, unlogged_gtids,
};
use crate::situation::Situation;
use crate::storage::fsync_latency::{fsync_stalls_commits, slow_volume_reason};

/// A Kubernetes condition, without times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    /// `Ready`, `Available`, `Healthy`, `Durable`, `FailoverPossible`, …
    pub kind: &'static str,
    /// `None` is Unknown.
    pub status: Option<bool>,
    pub reason: Reason,
    pub message: String,
}

impl Condition {
    /// The status as Kubernetes spells it.
    pub fn status_str(&self) -> &'static str {
        match self.status {
            Some(true) => "True",
            Some(false) => "False",
            None => "Unknown",
        }
    }
}

/// An entry of `status.instances`. It omits values that change on every pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InstanceReport {
    pub ordinal: Ordinal,
    /// Its verified role.
    pub role: Option<Role>,
    /// `Primary`, `Acker`, `Replica`, `Cloning`, `Gated`, `Unreachable`, `ErrantUnproven`, …
    pub situation: Reason,
    /// The GTIDs that the instance has and the primary lacks; `None` if not yet compared.
    pub errant: Option<GtidSet>,
    /// What the instance is waiting for, or its problem.
    pub message: String,
}

/// All conditions, in a fixed order. Those about a source exist only on a standby.
pub fn conditions(observed: &Observed, judgement: &Judgement) -> Vec<Condition> {
    let [ready, available] = serving_conditions(observed, judgement);
    let mut all = vec![
        ready,
        available,
        healthy_condition(judgement),
        durable_condition(observed),
        failover_possible_condition(observed),
    ];
    all.extend(source::conditions(observed));
    all
}

/// `Ready` and `Available`.
pub fn serving_conditions(observed: &Observed, judgement: &Judgement) -> [Condition; 2] {
    [
        ready_condition(observed, judgement),
        available_condition(observed, judgement),
    ]
}

fn condition(
    kind: &'static str,
    status: bool,
    reason: Reason,
    message: impl Into<String>,
) -> Condition {
    Condition {
        kind,
        status: Some(status),
        reason,
        message: message.into(),
    }
}

/// Returns `Unknown` if the primary is unreachable or the HA record is stale, because the servers
/// may still be serving.
fn unknown_if_unobserved(kind: &'static str, judgement: &Judgement) -> Option<Condition> {
    let is_unknown = matches!(
        judgement.situation,
        Situation::PrimaryUnclear | Situation::StatusBehind
    );
    is_unknown.then(|| unknown_condition(kind, judgement))
}

fn unknown_condition(kind: &'static str, judgement: &Judgement) -> Condition {
    Condition {
        kind,
        status: None,
        reason: judgement.situation.reason(),
        message: judgement.why.clone(),
    }
}

fn serves_writes(observed: &Observed) -> bool {
    observed.primary_server().is_some_and(|server| {
        server.access == ClientAccess::Writes
            && !server.stalled
            && !server.drift.iter().any(SettingDrift::blocks_writes)
    }) && may_have_enough_ackers(observed, responsive_ackers(observed).len())
        && !fsync_stalls_commits(observed)
}

/// Whether a writable primary may be failing clients because its volume is nearly full.
fn is_availability_uncertain(observed: &Observed) -> bool {
    let primary = observed.record.primary_ordinal();
    primary.is_some_and(|primary| observed.is_disk_full(primary))
}

/// Whether the primary serves reads before k replicas hold all its data (section 9).
fn serves_reads_only(observed: &Observed) -> bool {
    observed
        .primary_server()
        .is_some_and(|server| server.access == ClientAccess::Reads && server.replication.is_none())
}

/// `Ready` follows kstatus: the spec has been applied. Losing a replica later affects only
/// `Healthy`.
fn ready_condition(observed: &Observed, judgement: &Judgement) -> Condition {
    if let Some(unknown) = unknown_if_unobserved("Ready", judgement) {
        return unknown;
    }
    let not_ready = |reason| condition("Ready", false, reason, judgement.why.clone());
    if demotion::has_two_writers(observed) {
        let message = DemotionReason::TwoWriters.render(observed);
        return condition("Ready", false, Reason::TwoWriters, message);
    }
    let recorded = desired_ordinals(observed)
        .filter(|ordinal| has_joined(observed, *ordinal))
        .count();
    let desired = observed.spec.replicas as usize;
    let outdated = observed
        .instances
        .values()
        .any(|instance| instance.pod.present().is_some_and(|pod| pod.outdated));
    let k = desired_acks(observed.spec.replicas);
    // With two instances, each restart blocks the writes. `NotServing` would forget the rollout,
    // and the new Pod would then count as a replica that only the operator cannot reach.
    if (outdated || observed.is_rolling_out)
        && desired == 2
        && judgement.situation == Situation::WritesWaiting
    {
        return not_ready(Reason::RollingOut);
    }
    if !serves_writes(observed)
        || routing::is_primary_unrouted(observed)
        || is_availability_uncertain(observed)
    {
        return not_ready(Reason::NotServing);
    }
    if recorded < desired || observed.record.k != k {
        let reason = format!(
            "{} {}",
            ConditionDetail::Joined(recorded).render(observed),
            judgement.why
        );
        // The stored reason is the only memory of a rollout, whose instances rejoin too.
        let kind = if observed.is_rolling_out {
            Reason::RollingOut
        } else {
            Reason::InstancesJoining
        };
        return condition("Ready", false, kind, reason);
    }
    if standby::is_promotion_pending(observed) {
        return not_ready(Reason::PromotionPending);
    }
    if demotion::is_pending(observed) || observed.record.demotion.awaits_peer {
        return not_ready(Reason::DemotionPending);
    }
    let is_deferred = observed.deferred != DeferredChanges::default();
    let outdated = outdated || crate::storage::replacement::is_pending(observed);
    if outdated || is_deferred || is_rollout_restart_pending(observed) {
        not_ready(Reason::RollingOut)
    } else {
        condition(
            "Ready",
            true,
            Reason::Serving,
            ConditionDetail::Joined(desired).render(observed),
        )
    }
}

/// Whether a rollout is still waiting for a restarted mysqld to accept clients.
fn is_rollout_restart_pending(observed: &Observed) -> bool {
    let is_unavailable = |ordinal| {
        let server = observed.server(ordinal);
        server.is_none_or(|it| it.access == ClientAccess::Closed)
            && !manual_fence::is_active(observed, ordinal)
    };
    observed.is_rolling_out && desired_ordinals(observed).any(is_unavailable)
}

fn desired_ordinals(observed: &Observed) -> impl Iterator<Item = Ordinal> + use<> {
    (0..observed.spec.replicas).map(Ordinal)
}

/// Whether the instance is a member, or was one until it became unreachable or was manually fenced.
fn has_joined(observed: &Observed, ordinal: Ordinal) -> bool {
    let record = &observed.record;
    let recorded = record.acker(ordinal).is_some() || record.primary_ordinal() == Some(ordinal);
    let served = observed
        .instances
        .get(&ordinal)
        .and_then(|instance| instance.pvc.present())
        .is_some_and(|pvc| pvc.served);
    let is_unavailable =
        observed.agent(ordinal).is_none() || manual_fence::is_active(observed, ordinal);
    recorded || (served && is_unavailable)
}

fn available_condition(observed: &Observed, judgement: &Judgement) -> Condition {
    if let Some(unknown) = unknown_if_unobserved("Available", judgement) {
        return unknown;
    }
    if !serves_writes(observed) {
        let reason = if serves_reads_only(observed) {
            Reason::ReadsOnly
        } else {
            judgement.situation.reason()
        };
        condition("Available", false, reason, judgement.why.clone())
    } else if routing::is_primary_unrouted(observed) {
        let message = routing::unrouted_reason(observed).render(observed);
        condition("Available", false, judgement.situation.reason(), message)
    } else if is_availability_uncertain(observed) {
        unknown_condition("Available", judgement)
    } else if observed.record.demotion.awaits_peer && !demotion::is_demoting(observed) {
        // Neither cluster may be accepting writes.
        condition("Available", false, Reason::Demoted, judgement.why.clone())
    } else if standby::source_link(observed).is_some() {
        let message = StandbyReason::Healthy.render(observed);
        condition("Available", true, Reason::Standby, message)
    } else {
        let message = ConditionDetail::Writable.render(observed);
        condition("Available", true, Reason::PrimaryServes, message)
    }
}

fn healthy_condition(judgement: &Judgement) -> Condition {
    let healthy = judgement.situation == Situation::Healthy;
    condition(
        "Healthy",
        healthy,
        judgement.situation.reason(),
        judgement.why.clone(),
    )
}

fn durable_condition(observed: &Observed) -> Condition {
    let k = observed.record.k;
    let desired = desired_acks(observed.spec.replicas);
    // Durability depends only on the primary and the semi-sync replicas.
    let counts = |ordinal: Ordinal| {
        observed.record.primary_ordinal() == Some(ordinal)
            || observed.record.acker(ordinal).is_some()
    };
    let degraded = |message| condition("Durable", false, Reason::DurabilityDegraded, message);
    if let Some((ordinal, drift)) = observed
        .drifted_settings()
        .find(|(ordinal, drift)| counts(*ordinal) && !drift.blocks_writes())
    {
        return degraded(ExternalChange::Setting(ordinal, drift.clone()).render(observed));
    }
    if let Some(reason) = manual_changes::filtered_replica_reason(observed, counts)
        .or_else(|| filtered_writes_reason(observed))
        .or_else(|| manual_changes::weakened_semi_sync_reason(observed))
        .or_else(|| unlogged_gtids::unlogged_gtids_reason(observed))
    {
        return degraded(reason.render(observed));
    }
    if let Some(reason) = terminating_pvc_reason(observed) {
        return condition("Durable", false, Reason::VolumeBeingDeleted, reason);
    }
    let (reason, detail) = match (k >= desired, desired) {
        (false, _) if k == 0 && observed.spec.when_short == ReplicaShortagePolicy::Continue => {
            (Reason::Unprotected, ConditionDetail::Unprotected)
        }
        (false, _) => (
            Reason::TooFewAcknowledgements,
            ConditionDetail::TooFewCopies {
                desired: desired + 1,
            },
        ),
        (true, 0) => (Reason::SingleInstance, ConditionDetail::SingleCopy),
        (true, _) => (Reason::Acknowledged, ConditionDetail::Replicated),
    };
    condition("Durable", k >= desired, reason, detail.render(observed))
}

fn failover_possible_condition(observed: &Observed) -> Condition {
    let (reason, message) = if observed.spec.replicas == 1 {
        let message = ConditionDetail::NoReplica.render(observed);
        (Reason::SingleInstance, message)
    } else if let Err(blocker) = check_failover_possible(observed) {
        (Reason::NotProvable, blocker.render(observed))
    } else {
        let message = ConditionDetail::FailoverPossible.render(observed);
        (Reason::Provable, message)
    };
    let is_possible = reason == Reason::Provable;
    condition("FailoverPossible", is_possible, reason, message)
}

/// One report per instance, ordered by ordinal.
pub fn instance_reports(observed: &Observed) -> Vec<InstanceReport> {
    let observed = &Classified::new(observed);
    observed
        .instances
        .keys()
        .map(|ordinal| with_mark(observed, instance_report(observed, *ordinal)))
        .collect()
}

fn with_mark(observed: &Classified<'_>, mut report: InstanceReport) -> InstanceReport {
    if let Some(reason) = repair::reason(observed, report.ordinal) {
        let message = format!("{} {}", reason.render(observed), report.message);
        message.trim_end().clone_into(&mut report.message);
        if report.situation == Reason::Acker {
            report.situation = Reason::RowsDiffer;
        }
    }
    report
}

fn instance_report(observed: &Classified<'_>, ordinal: Ordinal) -> InstanceReport {
    let role = verified_role(observed, ordinal);
    let pod = observed.instances.get(&ordinal).map(|it| &it.pod);
    if observed.spec.mode == OperatingMode::Offline && matches!(pod, Some(Seen::Absent)) {
        return InstanceReport {
            ordinal,
            role,
            situation: Reason::NoPod,
            errant: None,
            message: String::new(),
        };
    }
    let slow_volume =
        || slow_volume_reason(observed, ordinal).map(|reason| reason.render(observed));
    if let Some(primary) = observed
        .record
        .primary
        .as_ref()
        .filter(|primary| primary.ordinal == ordinal)
    {
        let (situation, message) = match (
            classify_primary(observed, primary),
            observed.is_disk_full(ordinal),
        ) {
            (PrimaryState::Responding, true) => (
                Reason::DiskFull,
                StorageReason::PrimaryFull(ordinal).render(observed),
            ),
            (primary_state, _) => primary_status(observed, &primary_state, role),
        };
        let message = if message.is_empty() {
            slow_volume().unwrap_or_default()
        } else {
            message
        };
        return InstanceReport {
            ordinal,
            role,
            situation,
            errant: Some(GtidSet::default()),
            message,
        };
    }
    let state = observed.replica_state(ordinal);
    InstanceReport {
        ordinal,
        role,
        situation: replica_situation(state),
        errant: errant_gtids(state),
        message: replica_problem(observed, ordinal)
            .map(|reasons| reasons.render(observed))
            .or_else(|| lag_reason(observed, ordinal).map(|reason| reason.render(observed)))
            .or_else(slow_volume)
            .unwrap_or_default(),
    }
}

fn errant_gtids(state: &ReplicaState) -> Option<GtidSet> {
    match state {
        ReplicaState::ErrantInRelayLogs(errant)
        | ReplicaState::ErrantUnproven { errant, .. }
        | ReplicaState::NeedsTruncation { errant, .. }
        | ReplicaState::NeedsReclone { errant, .. } => Some(errant.clone()),
        // The comparison with the primary has not finished.
        ReplicaState::NoPod
        | ReplicaState::PodTrouble(_)
        | ReplicaState::Unreachable(_)
        | ReplicaState::ApplierStopped(_)
        | ReplicaState::RelayLogsDamaged(_)
        | ReplicaState::LacksRows(_)
        | ReplicaState::Busy(_)
        | ReplicaState::VolumeUnreadable(_)
        | ReplicaState::NeedsStart
        | ReplicaState::StartFails(_)
        | ReplicaState::NeedsStop
        | ReplicaState::Fenced(_)
        | ReplicaState::NeedsKill
        | ReplicaState::TakesWrites
        | ReplicaState::NeedsDetach
        | ReplicaState::NeedsAttach
        | ReplicaState::DiskFull(_) => None,
        ReplicaState::NeedsClone
        | ReplicaState::BeyondBinlogs(_)
        | ReplicaState::CatchingUp
        | ReplicaState::Admissible
        | ReplicaState::Reincarnated
        | ReplicaState::NeedsAcksEnabled
        | ReplicaState::Draining
        | ReplicaState::NeedsReadsEnabled
        | ReplicaState::Acker => Some(GtidSet::default()),
    }
}

fn primary_status(
    observed: &Observed,
    state: &PrimaryState,
    role: Option<Role>,
) -> (Reason, String) {
    match state {
        PrimaryState::Responding if role == Some(Role::Primary) => (Reason::Primary, String::new()),
        PrimaryState::Responding => (
            Reason::PrimaryClosed,
            ConditionDetail::PrimaryNotServing.render(observed),
        ),
        PrimaryState::Starting => (Reason::Starting, PrimaryReason::Starting.render(observed)),
        PrimaryState::Down { .. } | PrimaryState::Dying => (
            Reason::Gated,
            ConditionDetail::PrimaryStopped.render(observed),
        ),
        PrimaryState::Unresponsive { .. } => {
            (Reason::Stuck, PrimaryFailure::Unresponsive.render(observed))
        }
        PrimaryState::Unreachable { reason, .. } => (
            Reason::Unreachable,
            PrimaryFailure::Unreachable(reason.clone()).render(observed),
        ),
        PrimaryState::DataGone => (
            Reason::DataGone,
            ConditionDetail::PrimaryDataLost.render(observed),
        ),
    }
}

fn replica_situation(state: &ReplicaState) -> Reason {
    match state {
        ReplicaState::NoPod => Reason::NoPod,
        ReplicaState::PodTrouble(_) => Reason::PodTrouble,
        ReplicaState::Unreachable(_) => Reason::Unreachable,
        ReplicaState::ApplierStopped(_) => Reason::ApplierStopped,
        ReplicaState::RelayLogsDamaged(_) => Reason::RelayLogsDamaged,
        ReplicaState::LacksRows(_) => Reason::LacksRows,
        ReplicaState::Busy(_) => Reason::Busy,
        ReplicaState::VolumeUnreadable(_) => Reason::VolumeUnreadable,
        ReplicaState::NeedsClone => Reason::Empty,
        ReplicaState::NeedsStart => Reason::Gated,
        ReplicaState::StartFails(_) => Reason::StartFails,
        ReplicaState::NeedsStop => Reason::Leaving,
        ReplicaState::Fenced(_) => Reason::Fenced,
        ReplicaState::NeedsKill => Reason::OldPrimaryAlive,
        ReplicaState::TakesWrites => Reason::TakesWrites,
        ReplicaState::NeedsDetach | ReplicaState::NeedsAttach => Reason::Detached,
        ReplicaState::BeyondBinlogs(_) => Reason::BeyondBinlogs,
        ReplicaState::ErrantInRelayLogs(_)
        | ReplicaState::NeedsTruncation { .. }
        | ReplicaState::NeedsReclone { .. } => Reason::Errant,
        ReplicaState::ErrantUnproven { .. } => Reason::ErrantUnproven,
        ReplicaState::DiskFull(_) => Reason::DiskFull,
        ReplicaState::CatchingUp => Reason::CatchingUp,
        ReplicaState::Admissible => Reason::Replica,
        ReplicaState::Reincarnated => Reason::Reincarnated,
        ReplicaState::NeedsAcksEnabled
        | ReplicaState::Draining
        | ReplicaState::NeedsReadsEnabled => Reason::Joining,
        ReplicaState::Acker => Reason::Acker,
    }
}
