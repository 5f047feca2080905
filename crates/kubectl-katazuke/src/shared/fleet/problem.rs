//! Derives a cluster's problems from its status, each with a runbook and a command.

use api::{Level, MySQLCluster, Reason, Runbook, SourcePhase, TransitionKind};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde::Serialize;

use super::feed::Feed;
use super::lifecycle::{creation_progress, is_just_created};
use super::operator::has_stopped;
use crate::shared::cluster::find_condition;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Problem {
    pub(crate) level: Level,
    pub(crate) reason: String,
    pub(crate) message: String,
    pub(crate) runbook: Runbook,
    /// Where to start. It only reads, except that it may end a pause.
    pub(crate) command: String,
}

/// A problem's level, runbook and subcommand.
type Advice = (Level, Runbook, &'static str);

/// The level and the runbook of a reason.
pub(super) fn advise(reason: Reason, subcommand: &'static str) -> Advice {
    let runbook = reason.runbook().unwrap_or(Runbook::ClusterUnhealthy);
    (reason.level(), runbook, subcommand)
}

impl Problem {
    pub(crate) fn new(
        cluster: &impl ResourceExt,
        (level, runbook, subcommand): Advice,
        reason: &str,
        message: &str,
    ) -> Self {
        let namespace = cluster.namespace().unwrap_or_default();
        Self {
            level,
            reason: reason.to_owned(),
            message: message.to_owned(),
            runbook,
            command: format!(
                "kubectl katazuke {subcommand} {} -n {namespace}",
                cluster.name_any()
            ),
        }
    }
}

/// Returns the problems, worst first. Within a level, the situation precedes its consequences.
pub(crate) fn problems(
    cluster: &MySQLCluster,
    leases: &Feed<Lease>,
    now: Timestamp,
) -> Vec<Problem> {
    let problem =
        |advice, reason: &str, message: &str| Problem::new(cluster, advice, reason, message);
    let found = |reason, subcommand, message: &str| {
        problem(advise(reason, subcommand), reason.name(), message)
    };
    let no_operator = if is_just_created(cluster, now) {
        (Level::Notice, Runbook::OperatorNotLeading, "status")
    } else {
        advise(Reason::Unseen, "explain")
    };
    let Some(status) = &cluster.status else {
        let message = "The operator has not reported on this cluster. Check that it is running.";
        return vec![problem(no_operator, Reason::NoStatus.name(), message)];
    };
    let situation = status.situation.as_deref().unwrap_or_default();
    let why = status
        .why
        .as_deref()
        .unwrap_or("The operator has reported no situation.");
    // The CRD's default status.
    if situation == Reason::Unseen {
        return vec![problem(no_operator, situation, why)];
    }
    // A stopped operator neither continues the creation nor reports that it has stalled.
    let progress = creation_progress(cluster).filter(|_| !has_stopped(cluster, leases, now));
    let notice = (Level::Notice, Runbook::ClusterUnhealthy, "status");
    let mut problems = Vec::from_iter(match progress {
        Some(_) if situation == Reason::Bootstrapping => Some(problem(notice, situation, why)),
        // On its own, the message of a later step reads like an outage.
        Some(summary) => Some(problem(notice, situation, &format!("{summary} {why}"))),
        None => situation_advice(cluster, situation).map(|advice| problem(advice, situation, why)),
    });
    let is_new = progress.is_some() || situation == Reason::Bootstrapping;
    for condition in &status.conditions {
        if is_new && follows_from_outage(condition) {
            continue;
        }
        let advice = condition_advice(condition, situation);
        let is_repeated = problems.iter().any(|it| it.message == condition.message);
        if let Some(advice) = advice.filter(|_| !is_repeated) {
            problems.push(problem(advice, &condition.reason, &condition.message));
        }
    }
    problems.extend(status.warnings.iter().map(|warning| {
        let message = match warning.instances.as_slice() {
            [] => warning.message.clone(),
            instances => format!("{}: {}", instances.join(", "), warning.message),
        };
        let runbook = Reason::find(&warning.reason).and_then(Reason::runbook);
        let runbook = runbook.unwrap_or(Runbook::ClusterUnhealthy);
        let advice = (warning.level(), runbook, "status");
        problem(advice, &warning.reason, &message)
    }));
    // During a failover, the operator updates the HA record before the situation.
    let transition = status.ha.as_ref().and_then(|it| it.transition.as_ref());
    if situation == Reason::Healthy
        && transition.is_some_and(|it| it.kind == TransitionKind::Failover)
    {
        let advice = (Level::Critical, Runbook::WritesUnavailable, "explain");
        let message = "The primary has failed, and a failover is in progress.";
        problems.push(problem(advice, Reason::FailingOver.name(), message));
    }
    let (ready, replicas) = (status.ready_instances, cluster.spec.replicas);
    let too_few = ready.filter(|ready| *ready < replicas && !cluster.spec.offline);
    if let Some(ready) = too_few.filter(|_| situation == Reason::Paused) {
        let message =
            format!("Only {ready} of {replicas} instances are ready, and repairs are paused.");
        problems.push(found(Reason::InstancesNotReady, "status", &message));
    }
    let backups = status
        .backup
        .as_ref()
        .filter(|_| cluster.spec.backup.is_some());
    if backups.is_some_and(|it| !it.newest.is_empty() && it.restorable_from.is_none()) {
        let message = "The latest transactions cannot be restored until a new backup is complete.";
        problems.push(found(Reason::BackupNeeded, "backup list", message));
    }
    if status.observed_generation != cluster.metadata.generation {
        let message = "The operator has not processed the latest change of the spec. If this \
                       lasts, check that it is running.";
        problems.push(problem(no_operator, Reason::StatusOutdated.name(), message));
    }
    if cluster.spec.backup.is_none() {
        let advice = (Reason::NoBackup.level(), Runbook::BackupNeeded, "status");
        let message =
            "The cluster has no backups, so lost data cannot be restored. Set spec.backup.";
        problems.push(problem(advice, Reason::NoBackup.name(), message));
    }
    problems.sort_by_key(|problem| problem.level);
    problems
}

/// Whether a condition is False whenever instances do not serve, as in a new cluster.
pub(crate) fn follows_from_outage(condition: &Condition) -> bool {
    let reasons: &[Reason] = match condition.type_.as_str() {
        "FailoverPossible" => return true,
        "Durable" => &[Reason::TooFewAcknowledgements, Reason::Unprotected],
        api::ARCHIVING => &[Reason::NoWritablePrimary, Reason::MySQLError],
        api::BACKED_UP => &[Reason::Overdue],
        _ => &[],
    };
    Reason::any(reasons, &condition.reason)
}

fn situation_advice(cluster: &MySQLCluster, situation: &str) -> Option<Advice> {
    let is_available = find_condition(cluster, "Available").is_some_and(|it| it.status == "True");
    let ready = find_condition(cluster, "Ready");
    let restored = find_condition(cluster, api::RESTORED);
    let runbook = match Reason::find(situation) {
        Some(Reason::Healthy) if is_available => return None,
        Some(Reason::Paused) if is_available || cluster.spec.offline => {
            return Some(advise(Reason::Paused, "resume"));
        }
        Some(Reason::Paused) => None,
        Some(Reason::Bootstrapping) if restored.is_some_and(|it| it.status == "False") => {
            return Some((
                Reason::Bootstrapping.level(),
                Runbook::RestoreFailed,
                "status",
            ));
        }
        Some(reason @ (Reason::Offline | Reason::Deleting | Reason::Bootstrapping)) => {
            return Some(advise(reason, "status"));
        }
        Some(Reason::Degraded) if ready.is_some_and(|it| it.reason == Reason::TwoWriters) => {
            return Some(advise(Reason::TwoWriters, "status"));
        }
        Some(Reason::Degraded) if has_diverged_from_writable_peer(cluster) => {
            return Some((Level::Warning, Runbook::SourceLost, "explain"));
        }
        other => other.and_then(Reason::runbook),
    };
    if !is_available {
        let runbook = runbook.unwrap_or(Runbook::WritesUnavailable);
        return Some((Level::Critical, runbook, "explain"));
    }
    let instances = &cluster.status.as_ref()?.instances;
    let of_instance = [Reason::RowsDiffer, Reason::ErrantUnproven]
        .into_iter()
        .find(|reason| instances.iter().any(|it| it.situation == *reason));
    let runbook = runbook
        .or_else(|| of_instance?.runbook())
        .or_else(|| source_runbook(cluster))
        .unwrap_or(Runbook::ClusterUnhealthy);
    Some((Level::Warning, runbook, "explain"))
}

/// Such a demoted cluster is not Available, but the application can write to its source.
fn has_diverged_from_writable_peer(cluster: &MySQLCluster) -> bool {
    let source = cluster.status.as_ref().and_then(|it| it.source.as_ref());
    source.is_some_and(|it| it.phase == SourcePhase::Diverged)
        && find_condition(cluster, "Available").is_some_and(|it| it.reason == Reason::Demoted)
}

/// The runbook for a standby that lags or has lost its source.
fn source_runbook(cluster: &MySQLCluster) -> Option<Runbook> {
    use SourcePhase::{Connecting, Diverged, Stopped, Unreachable};
    let source = cluster.status.as_ref()?.source.as_ref()?;
    if matches!(source.phase, Connecting | Diverged | Stopped | Unreachable) {
        return Some(Runbook::SourceLost);
    }
    let limit = u64::try_from(cluster.spec.max_replica_lag_seconds).ok()?;
    (limit > 0 && source.lag_seconds? > limit).then_some(Runbook::StandbyLag)
}

/// The runbook depends on the type, because conditions share reasons such as `StoreUnavailable`. A
/// condition that this version does not know is a warning if it is False.
fn condition_advice(condition: &Condition, situation: &str) -> Option<Advice> {
    let kind = condition.type_.as_str();
    let is_stopped = Reason::any(
        &[Reason::Paused, Reason::Offline, Reason::Deleting],
        situation,
    );
    let is_backup = matches!(kind, api::ARCHIVING | api::BACKED_UP);
    let (runbook, subcommand) = match (kind, Reason::find(&condition.reason)) {
        ("Ready" | "Available" | "Healthy" | "Paused", _)
        | (api::PROGRESSING, Some(Reason::Blocked))
        | (_, Some(Reason::SingleInstance)) => return None,
        ("Verified", _) => (Runbook::BackupVerificationFailed, "backup list"),
        (api::LOGINS_SUCCEED, _) if condition.status == "False" => {
            return Some(advise(Reason::LoginsFailing, "status"));
        }
        _ if is_stopped && !(situation == Reason::Paused && is_backup) => return None,
        (
            api::UP_TO_DATE,
            Some(
                reason @ (Reason::RolloutQueued | Reason::AgentsOutdated | Reason::RolloutStopped),
            ),
        ) => {
            return Some((reason.level(), Runbook::NotReconciled, "status"));
        }
        (api::UP_TO_DATE, _) => return None,
        ("Durable", _) => (Runbook::NotDurable, "topology"),
        ("FailoverPossible", _) => (Runbook::FailoverImpossible, "topology"),
        (api::INSTANCES_EQUAL, Some(Reason::Overdue | Reason::Incomplete)) => {
            return Some(advise(Reason::Incomplete, "status"));
        }
        (api::INSTANCES_EQUAL, _) => (Runbook::InstancesDiffer, "status"),
        ("Archiving", _) => (Runbook::ArchivingStalled, "backup list"),
        ("BackedUp", _) => (Runbook::BackupFailed, "backup list"),
        ("Restored", _) => (Runbook::RestoreFailed, "status"),
        ("FieldConflict" | "ReconcileUnstable", _) => (Runbook::ObjectFoughtOver, "timeline"),
        ("Reconciled" | "ReferencesResolved" | "VolumesCanGrow", _) => {
            (Runbook::NotReconciled, "status")
        }
        _ => (Runbook::ClusterUnhealthy, "status"),
    };
    let level = match (condition.status.as_str(), api::has_negative_polarity(kind)) {
        ("False", false) | ("True", true) => Level::Warning,
        ("Unknown", _) if is_backup => Level::Notice,
        _ => return None,
    };
    Some((level, runbook, subcommand))
}
