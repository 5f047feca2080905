//! The condition `Progressing`, which tells the creation of a cluster from an outage.
//!
//! It appears only before any instance has served, and cannot return once it has ended. The stored
//! condition carries that across restarts of the operator, which reset only the timer.

use std::time::Duration;

use api::{MySQLClusterStatus, PROGRESSING, RESTORED, Reason, RestorePhase, RestoreStatus};
use katazuke_core::conditions::Condition;
use katazuke_core::observed::{Instance, Job, Mysqld, SourceState, UnboundPvc};
use katazuke_core::replication::standby::source_link;
use katazuke_core::{Observed, Situation, Version};
use tokio::time::Instant;

use super::writable_primary_name;
use crate::context::backup::BackupReport;
use crate::model::pod_diagnosis::NOT_STARTED_REASON;

/// The time for a step that copies no data, such as an image pull.
const STEP_TIMEOUT: Duration = Duration::from_mins(10);
/// The time to provision a node or a volume, during which Kubernetes reports a problem.
const PROVISIONING_TIMEOUT: Duration = Duration::from_mins(3);
/// The time for the last steps, once the primary serves.
const JOIN_TIMEOUT: Duration = Duration::from_mins(1);
/// A restore Job that stops working fails by itself. This limit is for one that lost its node.
const RESTORE_STEP_TIMEOUT: Duration = Duration::from_hours(6);

/// Any change of this is progress.
#[derive(PartialEq)]
struct Step {
    record: Version,
    spec_generation: Option<i64>,
    restore: Option<RestoreStatus>,
}

#[derive(Default)]
pub(super) struct ProgressTracker {
    current: Option<(Step, Instant)>,
}

impl ProgressTracker {
    pub(super) fn next_condition(
        &mut self,
        observed: &Observed,
        situation: Situation,
        backup: &BackupReport,
        previous: &MySQLClusterStatus,
        now: Instant,
    ) -> Option<Condition> {
        let stored = previous
            .conditions
            .iter()
            .find(|it| it.type_ == PROGRESSING);
        let is_new = situation == Situation::Bootstrapping && !has_used_volume(observed);
        if stored.is_none() && !is_new {
            return None;
        }
        let step = Step {
            record: observed.record.version,
            spec_generation: previous.observed_generation,
            restore: backup.restore.clone(),
        };
        let since = match &self.current {
            Some((current, since)) if *current == step && !is_copying(observed) => *since,
            Some(_) | None => now,
        };
        self.current = Some((step, since));
        let idle = now.saturating_duration_since(since);

        let has_served = writable_primary_name(observed).is_some()
            || stored.is_some_and(|it| it.reason == Reason::AddingReplicas);
        if has_served {
            adding_replicas(observed, situation, idle)
        } else {
            Some(creating(observed, situation, backup, idle))
        }
    }
}

/// Whether the status shows a creation that proceeds normally.
pub(in crate::cluster::ha) fn is_being_created(status: &MySQLClusterStatus) -> bool {
    let mut conditions = status.conditions.iter();
    conditions.any(|it| it.type_ == PROGRESSING && it.status == "True")
}

/// Whether a creation has only advanced by a step that no client waits for.
pub(super) fn only_progress_differs(
    previous: &MySQLClusterStatus,
    desired: &MySQLClusterStatus,
) -> bool {
    let without_progress = |status: &MySQLClusterStatus| {
        let conditions = status
            .conditions
            .iter()
            .filter(|it| !matches!(&*it.type_, "Durable" | "FailoverPossible"));
        let states: Vec<_> = conditions
            .map(|it| (it.type_.clone(), it.status.clone()))
            .collect();
        let rest = MySQLClusterStatus {
            situation: None,
            why: None,
            instances: Vec::new(),
            replicas: desired.replicas,
            ready_instances: desired.ready_instances,
            on_deletion: None,
            disruption: None,
            conditions: Vec::new(),
            ..status.clone()
        };
        (states, rest)
    };
    is_being_created(desired) && without_progress(previous) == without_progress(desired)
}

fn creating(
    observed: &Observed,
    situation: Situation,
    backup: &BackupReport,
    idle: Duration,
) -> Condition {
    let is_expected = matches!(
        situation,
        Situation::Bootstrapping | Situation::Resuming | Situation::Opening
    );
    let has_restore_failed = backup
        .condition(RESTORED)
        .is_some_and(|it| it.status == "False");
    if !is_expected || has_restore_failed || has_fault(observed, idle) {
        let message = "The creation of the cluster is blocked. See status.why for the cause.";
        return condition(Some(false), Reason::Blocked, message);
    }
    let timeout = match &backup.restore {
        Some(restore) if is_restoring(restore) => RESTORE_STEP_TIMEOUT,
        Some(_) | None => STEP_TIMEOUT,
    };
    if idle >= timeout {
        let message = format!(
            "The creation of the cluster has made no progress for {} minutes. Check status.why, \
             and the Events and logs of the Pods.",
            timeout.as_secs() / 60
        );
        return condition(Some(false), Reason::Stalled, &message);
    }
    condition(
        Some(true),
        Reason::Creating,
        "The cluster is being created.",
    )
}

/// The cluster may hold data now, so any problem ends the creation and is reported as usual.
fn adding_replicas(observed: &Observed, situation: Situation, idle: Duration) -> Option<Condition> {
    let is_normal =
        situation == Situation::Degraded && idle < JOIN_TIMEOUT && !has_fault(observed, idle);
    let message = "The new cluster is available, and its remaining replicas are joining.";
    is_normal.then(|| condition(Some(true), Reason::AddingReplicas, message))
}

fn condition(status: Option<bool>, reason: Reason, message: &str) -> Condition {
    Condition {
        kind: PROGRESSING,
        status,
        reason,
        message: message.to_owned(),
    }
}

fn has_used_volume(observed: &Observed) -> bool {
    let mut pvcs = observed
        .instances
        .values()
        .filter_map(|it| it.pvc.present());
    observed.spec.adopts || pvcs.any(|pvc| pvc.served)
}

fn is_restoring(restore: &RestoreStatus) -> bool {
    restore.phase == RestorePhase::Running
        && restore.stage.as_deref() != Some(Reason::Starting.name())
}

/// A clone or a logical copy may take days. The agent fails one that stops receiving data.
fn is_copying(observed: &Observed) -> bool {
    let is_preparing = |job: &Job| {
        let verbs = [
            "checking",
            "initializing",
            "starting",
            "verifying",
            "waiting",
        ];
        // A stage can name a step of another, as in "cloning: starting".
        let mut steps = job.stage.iter().flat_map(|stage| stage.split(": "));
        steps.any(|step| verbs.iter().any(|verb| step.starts_with(verb)))
    };
    let agents = observed
        .instances
        .values()
        .filter_map(|it| it.agent.present());
    agents
        .filter_map(|agent| agent.job.as_ref())
        .any(|job| !is_preparing(job))
}

fn has_fault(observed: &Observed, idle: Duration) -> bool {
    let has_source_failed = source_link(observed).is_some_and(|link| {
        matches!(
            link.state,
            SourceState::Unreachable { .. }
                | SourceState::Stopped { .. }
                | SourceState::Diverged { .. }
        )
    });
    let pvcs = observed.first_start.never_started.as_ref();
    has_source_failed
        || pvcs.is_some_and(|it| it.unbound == Some(UnboundPvc::WithMissingClass))
        || observed
            .instances
            .values()
            .any(|it| has_instance_fault(it, idle))
}

fn has_instance_fault(instance: &Instance, idle: Duration) -> bool {
    if let Some(agent) = instance.agent.present() {
        return agent.job_failure.is_some()
            || matches!(
                agent.mysqld,
                Mysqld::Stopped {
                    failed_starts: 1..,
                    ..
                }
            );
    }
    match instance
        .pod
        .present()
        .and_then(|pod| pod.problem_reason.as_deref())
    {
        Some("Unschedulable" | NOT_STARTED_REASON) => idle >= PROVISIONING_TIMEOUT,
        Some(_) => true,
        // It has joined before, so it is not merely starting.
        None => instance.pvc.present().is_some_and(|pvc| pvc.served),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{now, to_kube_condition};
    use super::*;

    /// The reason after a single instance has stayed in one state for `minutes`.
    fn reason_after(
        minutes: u64,
        snapshot: &str,
        backup: &BackupReport,
        stored: Option<Reason>,
    ) -> Option<&'static str> {
        let observed = scenario::parse_snapshot(&format!("spec: replicas=1\n{snapshot}")).unwrap();
        let situation = katazuke_core::judge(&observed).situation;
        let stored = stored
            .map(|reason| to_kube_condition(&condition(Some(true), reason, ""), &[], None, &now()));
        let previous = MySQLClusterStatus {
            conditions: Vec::from_iter(stored),
            ..MySQLClusterStatus::default()
        };
        let mut tracker = ProgressTracker::default();
        let mut next = |at| tracker.next_condition(&observed, situation, backup, &previous, at);
        let start = Instant::now();
        next(start);
        next(start + Duration::from_mins(minutes)).map(|it| it.reason.name())
    }

    #[test]
    fn creation_progresses_until_it_stalls_or_fails() {
        for (instance, minutes, expected) in [
            ("noagent", 9, "Creating"),
            ("noagent", 10, "Stalled"),
            ("noagent trouble=x reason=Unschedulable", 2, "Creating"),
            ("noagent trouble=x reason=Unschedulable", 3, "Blocked"),
            ("noagent trouble=x reason=ImagePullBackOff", 0, "Blocked"),
            ("empty job-failure=x", 0, "Blocked"),
            (
                r#"empty job="Initialise: cloning: file copy""#,
                3000,
                "Creating",
            ),
            (
                r#"empty job="Initialise: waiting for a snapshot""#,
                10,
                "Stalled",
            ),
        ] {
            let snapshot = format!("record: v=0 e=0 k=0\nshop-0: {instance} never-served");
            let reason = reason_after(minutes, &snapshot, &BackupReport::default(), None);
            assert_eq!(reason, Some(expected), "{instance}");
        }
    }

    #[test]
    fn a_missing_storage_class_blocks_the_creation_at_once() {
        for (unbound, expected) in [("", "Creating"), ("-with-missing-class", "Blocked")] {
            let snapshot = format!(
                "record: v=0 e=0 k=0\nfirst-pvcs: never-started unbound{unbound}\n\
                 shop-0: noagent trouble=x reason=Unschedulable never-served"
            );
            let reason = reason_after(0, &snapshot, &BackupReport::default(), None);
            assert_eq!(reason, Some(expected));
        }
    }

    #[test]
    fn a_stage_of_a_restore_may_take_hours() {
        for (stage, minutes, expected) in [
            ("Downloading", 300, "Creating"),
            ("Downloading", 360, "Stalled"),
            ("Starting", 10, "Stalled"),
        ] {
            let backup = BackupReport {
                restore: Some(RestoreStatus {
                    phase: RestorePhase::Running,
                    stage: Some(stage.to_owned()),
                    ..RestoreStatus::default()
                }),
                ..BackupReport::default()
            };
            let snapshot = "record: v=0 e=0 k=0\nshop-0: noagent never-served";
            assert_eq!(
                reason_after(minutes, snapshot, &backup, None),
                Some(expected)
            );
        }
    }

    #[test]
    fn losing_an_instance_that_has_joined_is_a_fault() {
        for (instance, expected) in [("silent=9s", true), ("silent=9s never-served", false)] {
            let observed = scenario::parse_snapshot(&format!("shop-1: {instance}")).unwrap();
            assert_eq!(has_fault(&observed, Duration::ZERO), expected);
        }
    }

    #[test]
    fn a_stopped_primary_is_normal_only_before_it_has_served() {
        let snapshot = "record: v=2 e=1 primary=0/a k=0\nshop-0: gated=a";
        let reason = |stored| reason_after(0, snapshot, &BackupReport::default(), stored);
        assert_eq!(reason(Some(Reason::Creating)), Some("Creating"));
        assert_eq!(reason(Some(Reason::AddingReplicas)), None);
        assert_eq!(reason(None), None);
    }
}
