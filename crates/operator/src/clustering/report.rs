//! Builds the MySQLCluster status and patches the fields that changed.
//!
//! The status has no continuously changing values, so a stable cluster causes no writes.
//! `status.ha` is left unchanged; only `act` writes it.

use std::collections::BTreeMap;

use api::{Change, InstanceStatus, MySQLCluster, MySQLClusterStatus, RetainedVolume};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition as KubeCondition, Time};
use k8s_openapi::jiff::Timestamp;
use katazuke_core::conditions::{self, Condition, InstanceReport};
use katazuke_core::observed::{Access, LeftVolume, Role, Seen};
use katazuke_core::record::Ordinal;
use katazuke_core::{Judgement, Observed, Plan, kept_for_seconds, waits_to_leave};
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use manifests::FieldManager;
use serde_json::json;

use super::error::PassError;
use super::record::Unreadable;
use super::story::archived;
use crate::context::Findings;
use crate::merge::merge_patch;

/// The situation reported for an invalid HA record. It is not a `Situation` variant, because
/// `judge` only receives valid records.
pub(super) const RECORD_UNREADABLE: &str = "RecordUnreadable";

/// The inputs from which the status is built.
pub(super) struct Report<'a> {
    pub observed: &'a Observed,
    pub judgement: &'a Judgement,
    pub plan: &'a Plan,
    /// The rollback archives of reachable instances with a readable volume.
    pub archives: &'a BTreeMap<Ordinal, Vec<wire::Archive>>,
    /// The results of the resources task.
    pub findings: &'a Findings,
    /// The switchover completed in this pass, if any.
    pub switchover: Option<Change>,
    /// The failover completed in this pass, if any.
    pub failover: Option<Change>,
    /// The first rejected or failed action, which explains a lack of progress.
    pub hindrance: Option<String>,
}

/// Builds the desired status from this pass and the previous status.
pub(super) fn status(
    report: &Report<'_>,
    former: &MySQLClusterStatus,
    now: &Time,
) -> MySQLClusterStatus {
    let Report {
        observed,
        judgement,
        archives,
        findings,
        switchover,
        failover,
        plan: _,
        hindrance: _,
    } = report;
    let instances = conditions::instances(observed);
    let serving = instances
        .iter()
        .filter(|instance| instance.role.is_some())
        .count();
    let mut all = conditions::conditions(observed, judgement);
    unready(&mut all, &findings.conditions);
    all.extend(findings.conditions.iter().cloned());
    let observed_generation = findings.generation.or(former.observed_generation);
    MySQLClusterStatus {
        observed_generation,
        conditions: all
            .iter()
            .map(|condition| timed(condition, &former.conditions, observed_generation, now))
            .collect(),
        situation: Some(judgement.situation.word().to_owned()),
        why: Some(why(report)),
        primary: serving_primary(observed),
        replicas: i32::try_from(with_a_pod(observed)).ok(),
        selector: Some(manifests::labels::pods_of(&observed.cluster)),
        ready_instances: i32::try_from(serving).ok(),
        ha: former.ha.clone(),
        instances: instances
            .iter()
            .map(|instance| {
                let kept = archives.get(&instance.ordinal).map(Vec::as_slice);
                let status = line(observed, instance);
                let told = archived::former(&former.instances, &status.name);
                InstanceStatus {
                    archives: archived::status(told, kept),
                    ..status
                }
            })
            .collect(),
        last_switchover: switchover
            .clone()
            .or_else(|| former.last_switchover.clone()),
        last_failover: failover.clone().or_else(|| former.last_failover.clone()),
        retained_volumes: match &observed.left {
            Seen::Present(left) => left.iter().map(|left| retained(observed, left)).collect(),
            Seen::Absent | Seen::Unknown(_) => former.retained_volumes.clone(),
        },
        on_deletion: findings
            .on_deletion
            .clone()
            .or_else(|| former.on_deletion.clone()),
    }
}

/// Builds the status for an invalid HA record. Conditions become false or unknown, and the record
/// is preserved.
pub(super) fn unreadable(
    former: &MySQLClusterStatus,
    damage: &Unreadable,
    now: &Time,
) -> MySQLClusterStatus {
    let why = format!(
        "The HA record is invalid, so automatic failover and recovery are suspended. MySQL \
         servers are left as they are. Cause: {damage}. Restore the field from a backup with \
         kubectl edit --subresource=status."
    );
    let mut status = former.clone();
    let condition = |kind, status| Condition {
        kind,
        status,
        reason: RECORD_UNREADABLE,
        message: why.clone(),
    };
    let lost = [
        condition("Ready", Some(false)),
        condition("Available", None),
        condition("Healthy", Some(false)),
        condition("Durable", None),
        condition("FailoverPossible", Some(false)),
    ];
    for condition in &lost {
        let told = timed(
            condition,
            &former.conditions,
            former.observed_generation,
            now,
        );
        match status
            .conditions
            .iter_mut()
            .find(|former| former.type_ == condition.kind)
        {
            Some(former) => *former = told,
            None => status.conditions.push(told),
        }
    }
    status.situation = Some(RECORD_UNREADABLE.to_owned());
    status.why = Some(why);
    status
}

/// Patches the status if it differs from `base`, and returns the updated MySQLCluster.
pub(super) async fn write(
    client: &Client,
    base: &MySQLCluster,
    wanted: &MySQLClusterStatus,
) -> Result<Option<MySQLCluster>, PassError> {
    let empty = MySQLClusterStatus::default();
    let from = serde_json::to_value(base.status.as_ref().unwrap_or(&empty)).unwrap_or_default();
    let to = serde_json::to_value(wanted).unwrap_or_default();
    let Some(patch) = merge_patch(&from, &to) else {
        return Ok(None);
    };
    let patch = json!({
        "metadata": {"resourceVersion": base.resource_version()},
        "status": patch,
    });
    let api: Api<MySQLCluster> =
        Api::namespaced(client.clone(), &base.namespace().unwrap_or_default());
    let params = PatchParams {
        field_manager: Some(FieldManager::Status.name().to_owned()),
        ..PatchParams::default()
    };
    match api
        .patch_status(&base.name_any(), &params, &Patch::Merge(patch))
        .await
    {
        Ok(cluster) => Ok(Some(cluster)),
        // The cluster was modified or deleted. The watch triggers another pass.
        Err(kube::Error::Api(status)) if status.code == 409 || status.code == 404 => Ok(None),
        Err(error) => Err(PassError::WriteStatus(error)),
    }
}

/// Whether the statuses are equal except for messages, which may contain elapsed times.
pub(super) fn only_words_differ(former: &MySQLClusterStatus, wanted: &MySQLClusterStatus) -> bool {
    let without_words = |status: &MySQLClusterStatus| {
        let mut status = status.clone();
        status.why = None;
        for condition in &mut status.conditions {
            condition.message.clear();
        }
        for instance in &mut status.instances {
            instance.message = None;
        }
        status
    };
    without_words(former) == without_words(wanted)
}

/// Sets `Ready` to false while `Reconciled` is false.
fn unready(all: &mut [Condition], found: &[Condition]) {
    let Some(bad) = found
        .iter()
        .find(|c| c.kind == "Reconciled" && c.status == Some(false))
    else {
        return;
    };
    for ready in all
        .iter_mut()
        .filter(|c| c.kind == "Ready" && c.status == Some(true))
    {
        ready.status = Some(false);
        ready.reason = bad.reason;
        ready.message.clone_from(&bad.message);
    }
}

/// Builds `status.why` from the judgement, any blocking reason and the resource problems.
fn why(report: &Report<'_>) -> String {
    let Report {
        observed,
        judgement,
        plan,
        findings,
        hindrance,
        ..
    } = report;
    let mut why = judgement.why.clone();
    let gate = match plan {
        Plan::Wait(gate) | Plan::NeedsHuman(gate) => Some(gate.as_str()),
        Plan::Settled | Plan::Do(_) => hindrance.as_deref(),
    };
    let gate = gate.filter(|gate| *gate != why).map(str::to_owned);
    let found = findings.troubles().map(|found| found.message.clone());
    let leaves = waits_to_leave(observed, judgement);
    for more in gate.into_iter().chain(leaves).chain(found) {
        if !why.is_empty() {
            why.push_str(" · ");
        }
        why.push_str(&more);
    }
    why
}

/// Returns the name of the primary if it accepts writes.
fn serving_primary(observed: &Observed) -> Option<String> {
    let primary = observed.record.primary_ordinal()?;
    let server = observed.primary_server()?;
    (server.access == Access::Writes).then(|| observed.name(primary))
}

fn retained(observed: &Observed, left: &LeftVolume) -> RetainedVolume {
    let LeftVolume {
        ordinal,
        generation,
        uid,
        kept,
    } = left;
    let reason = match (observed.record.given_up(uid), kept) {
        (Some(_), _) => "it is pending deletion".to_owned(),
        (None, Some(kept)) => kept.why.to_string(),
        (None, None) => "no instance uses it".to_owned(),
    };
    let since: Option<Timestamp> = kept.as_ref().and_then(|kept| kept.since.parse().ok());
    let kept_for = kept_for_seconds(observed, left).and_then(|it| i64::try_from(it).ok());
    let until = since.zip(kept_for).and_then(|(since, seconds)| {
        let until = since.as_second().checked_add(seconds)?;
        Timestamp::from_second(until).ok()
    });
    RetainedVolume {
        name: manifests::names::volume_claim(&observed.cluster, ordinal.0, *generation),
        reason,
        since: since.map(Time),
        delete_after: until.map(Time),
    }
}

/// Counts replicas for the scale subresource, including Pods whose state is unknown.
fn with_a_pod(observed: &Observed) -> usize {
    let instances = observed.instances.values();
    instances
        .filter(|instance| !instance.pod.is_absent())
        .count()
}

fn line(observed: &Observed, instance: &InstanceReport) -> InstanceStatus {
    let InstanceReport {
        ordinal,
        role,
        situation,
        errant,
        message,
    } = instance;
    let errant = errant.as_ref().filter(|errant| !errant.is_empty());
    let name = observed.name(*ordinal);
    InstanceStatus {
        role: role.map(|role| match role {
            Role::Primary | Role::Promoted => api::Role::Primary,
            Role::Replica => api::Role::Replica,
        }),
        situation: (*situation).to_owned(),
        volume: Some(format!(
            "data-{name}-{}",
            observed.record.generation(*ordinal)
        )),
        errant_gtids: errant.map(ToString::to_string),
        archives: None,
        message: Some(message.clone()).filter(|message| !message.is_empty()),
        name,
    }
}

/// Converts a condition, preserving `lastTransitionTime` if its status is unchanged.
fn timed(
    condition: &Condition,
    former: &[KubeCondition],
    generation: Option<i64>,
    now: &Time,
) -> KubeCondition {
    let status = condition.status_word();
    let since = former
        .iter()
        .find(|former| former.type_ == condition.kind && former.status == status)
        .map_or_else(|| now.clone(), |former| former.last_transition_time.clone());
    KubeCondition {
        type_: condition.kind.to_owned(),
        status: status.to_owned(),
        reason: condition.reason.to_owned(),
        message: condition.message.clone(),
        last_transition_time: since,
        observed_generation: generation,
    }
}

/// Returns the current time truncated to seconds, so that it compares equal to the value that
/// Kubernetes stores.
pub(super) fn now() -> Time {
    let seconds = Timestamp::now().as_second();
    Time(Timestamp::from_second(seconds).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn condition(status: Option<bool>) -> Condition {
        Condition {
            kind: "Ready",
            status,
            reason: "R",
            message: "m".into(),
        }
    }

    #[test]
    fn a_condition_keeps_its_time_while_its_status_stays() {
        let early = Time(Timestamp::from_second(100).unwrap());
        let late = Time(Timestamp::from_second(200).unwrap());
        let first = timed(&condition(Some(true)), &[], Some(1), &early);
        assert_eq!(first.last_transition_time, early);
        let same = timed(
            &condition(Some(true)),
            std::slice::from_ref(&first),
            Some(1),
            &late,
        );
        assert_eq!(same, first);
        let other = timed(&condition(None), &[first], Some(1), &late);
        assert_eq!(
            (other.last_transition_time, other.status.as_str()),
            (late, "Unknown")
        );
    }

    #[test]
    fn a_sentence_alone_is_told_from_a_change() {
        let status = |why: &str, situation: &str| MySQLClusterStatus {
            why: Some(why.into()),
            situation: Some(situation.into()),
            ..MySQLClusterStatus::default()
        };
        let former = status("unreachable for 250 ms", "PrimaryUnclear");
        assert!(only_words_differ(
            &former,
            &status("unreachable for 500 ms", "PrimaryUnclear")
        ));
        assert!(!only_words_differ(
            &former,
            &status("unreachable for 500 ms", "FailingOver")
        ));
    }

    #[test]
    fn ready_is_false_while_the_spec_is_not_brought_about() {
        let mut all = [condition(Some(true))];
        let bad = Condition {
            kind: "Reconciled",
            status: Some(false),
            reason: "SpecRefused",
            message: "x".into(),
        };
        unready(&mut all, &[bad]);
        assert_eq!((all[0].status, all[0].reason), (Some(false), "SpecRefused"));
    }
}
