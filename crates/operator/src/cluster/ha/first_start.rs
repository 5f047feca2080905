//! Applies a corrected spec to a cluster that has never started. Rolling restarts, scale-downs and
//! volume replacement otherwise wait for a primary, which the mistake may prevent.
//!
//! No PVC is deleted here. An instance with an unsuitable volume moves to a new generation, and its
//! old PVC is retained like any other that was replaced.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::{MySQLCluster, RESTORED};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use katazuke_core::observed::{Pod, Volume};
use katazuke_core::reason::PodDeletionCause;
use katazuke_core::{Action, Instance, Judgement, Observed, Ordinal, Plan, Record, Situation};
use kube::ResourceExt;
use manifests::backup::predecessor::effective_restore;
use manifests::names;

use super::managed_cluster::ManagedCluster;
use crate::backup::awaits_restore;
use crate::context::ResourceReport;
use crate::model::first_volumes::{
    Expansion, VOLUME_CANNOT_GROW, class_of, has_never_started, has_scheduling_changed,
    has_unsuitable_volume, is_replaceable, was_never_bound,
};
use crate::model::pvc_usage::is_cluster_pvc;

/// Replaces the bootstrap plan while a correction is in progress.
pub(super) fn apply_corrections(
    managed: &ManagedCluster,
    cluster: &MySQLCluster,
    resources: &ResourceReport,
    observed: &Observed,
    judgement: &mut Judgement,
    plan: &mut Plan,
) {
    let caches = &managed.context.caches;
    if judgement.situation != Situation::Bootstrapping || !caches.pvcs.is_synced() {
        return;
    }
    let pvcs = caches.pvcs.for_cluster(&managed.key);
    if !has_never_started(cluster, pvcs.values().map(Arc::as_ref)) {
        return;
    }
    let backup = managed.shared.backup.report(cluster.status.as_ref());
    let start = FirstStart {
        cluster,
        resources,
        observed,
        pvcs,
        is_restore_failing: backup
            .condition(RESTORED)
            .is_some_and(|it| it.status == "False"),
    };
    if let Some(advice) = start.unbound_pvc_advice() {
        judgement.why = format!("{} {advice}", judgement.why);
    }
    let deletions = start.pod_deletions();
    if let Some(record) = start.record_with_new_volume() {
        *plan = Plan::Do(vec![Action::WriteRecord(Box::new(record))]);
    } else if !deletions.is_empty() {
        *plan = Plan::Do(deletions);
    } else if start.is_leaving_a_volume() {
        // The old Pod's agent may still respond, but its volume must not be initialized.
        *plan = Plan::Wait(judgement.why.clone());
    }
}

struct FirstStart<'a> {
    cluster: &'a MySQLCluster,
    resources: &'a ResourceReport,
    observed: &'a Observed,
    pvcs: BTreeMap<String, Arc<PersistentVolumeClaim>>,
    is_restore_failing: bool,
}

impl FirstStart<'_> {
    fn unbound_pvc_advice(&self) -> Option<&'static str> {
        let events = &self.resources.event_messages;
        let stuck = self.pvcs.values().find(|pvc| {
            was_never_bound(pvc) && pvc.uid().is_some_and(|uid| events.contains_key(&uid))
        })?;
        Some(if class_of(stuck).is_some() {
            "If spec.storage is wrong, correct it and apply the manifest again. The operator then \
             recreates the unbound PVCs."
        } else {
            "There is no default StorageClass. Set spec.storage.storageClassName to a class from \
             `kubectl get storageclass`, and apply the manifest again."
        })
    }

    /// Also cancels the initialization of the old volume. The record is written by compare-and-swap,
    /// so that volume cannot have become the primary's in the meantime.
    fn record_with_new_volume(&self) -> Option<Record> {
        let ordinal = (0..self.observed.spec.replicas)
            .map(Ordinal)
            .find(|it| self.has_other_origin(*it) || self.needs_other_volume(*it))?;
        let mut record = self.observed.record_with_new_volume(ordinal)?;
        if self.is_initializing(ordinal) {
            record.bootstrap = None;
            record.standby = false;
        }
        Some(record)
    }

    fn is_initializing(&self, ordinal: Ordinal) -> bool {
        let bootstrap = self.observed.record.bootstrap.as_ref();
        bootstrap.is_some_and(|it| it.instance == ordinal)
    }

    fn receives_restore(&self, ordinal: Ordinal) -> bool {
        ordinal == Ordinal(0) && effective_restore(self.cluster).is_some()
    }

    /// Whether `spec.source` was added or removed after the initialization began.
    fn has_other_origin(&self, ordinal: Ordinal) -> bool {
        self.is_initializing(ordinal)
            && !self.receives_restore(ordinal)
            && self.observed.record.standby != self.observed.spec.source.is_some()
    }

    fn needs_other_volume(&self, ordinal: Ordinal) -> bool {
        let generation = self.observed.record.generation(ordinal);
        let name = names::pvc(&self.observed.cluster, ordinal.0, generation);
        let (Some(spec), Some(pvc)) = (&self.resources.valid_spec, self.pvcs.get(&name)) else {
            return false;
        };
        let conditions = &self.resources.conditions;
        let is_rejected = conditions.iter().any(|it| it.reason == VOLUME_CANNOT_GROW);
        // The PVC that an earlier cluster has left is never expanded.
        let expansion = if is_rejected || !is_cluster_pvc(self.cluster, pvc) {
            Expansion::Impossible
        } else {
            Expansion::Possible
        };
        let is_misplaced =
            has_scheduling_changed(&spec.cluster, pvc) && self.is_unschedulable(ordinal);
        is_replaceable(pvc)
            && (is_misplaced || has_unsuitable_volume(&spec.cluster, pvc, expansion))
            && self.may_leave_volume(ordinal, pvc)
    }

    /// Whether the Pod fits no node, although no outdated or terminating Pod is in its way.
    fn is_unschedulable(&self, ordinal: Ordinal) -> bool {
        let instances = &self.observed.instances;
        let mut pods = instances.values().filter_map(|it| it.pod.present());
        let pod = instances.get(&ordinal).and_then(|it| it.pod.present());
        pods.all(|it| !it.outdated && !it.deleting)
            && pod.is_some_and(|it| it.problem_reason.as_deref() == Some("Unschedulable"))
    }

    /// A volume is kept if it has data, or if a restore or copy is making progress on it.
    fn may_leave_volume(&self, ordinal: Ordinal, pvc: &PersistentVolumeClaim) -> bool {
        let is_own = is_cluster_pvc(self.cluster, pvc);
        if self.receives_restore(ordinal) {
            return is_own && awaits_restore(self.cluster) && self.is_restore_failing;
        }
        if let Some(agent) = self.observed.agent(ordinal) {
            let is_empty = matches!(
                agent.volume,
                Volume::Empty | Volume::PartialInitialize | Volume::PartialClone
            );
            return is_empty && (agent.job.is_none() || agent.job_failure.is_some());
        }
        let instance = self.observed.instances.get(&ordinal);
        let pod = instance.and_then(|it| it.pod.present());
        is_own && pod.is_some_and(|pod| pod.problem.is_some())
    }

    fn is_leaving_a_volume(&self) -> bool {
        let mut instances = self.observed.instances.iter();
        instances.any(|(ordinal, instance)| self.mounts_old_volume(*ordinal, instance))
    }

    fn mounts_old_volume(&self, ordinal: Ordinal, instance: &Instance) -> bool {
        let newest = self.observed.record.generation(ordinal);
        instance
            .pvc
            .present()
            .is_some_and(|pvc| pvc.generation < newest)
    }

    fn pod_deletions(&self) -> Vec<Action> {
        let mut actions = Vec::new();
        for (&ordinal, instance) in &self.observed.instances {
            if let Some(pod) = instance.pod.present().filter(|pod| !pod.deleting)
                && let Some(reason) = self.deletion_reason(ordinal, instance, pod)
            {
                let uid = pod.uid.clone();
                actions.push(Action::DeletePod {
                    ordinal,
                    uid,
                    reason,
                });
            }
        }
        actions
    }

    /// A running Pod that is surplus or outdated may hold the node or quota that another one needs.
    fn deletion_reason(&self, ordinal: Ordinal, instance: &Instance, pod: &Pod) -> Option<String> {
        let observed = self.observed;
        if instance.pvc.is_absent() || instance.pvc.present().is_some_and(|pvc| pvc.deleting) {
            let is_stuck = pod.problem.is_some() && observed.agent(ordinal).is_none();
            return is_stuck.then(|| "its PVC was deleted".to_owned());
        }
        let cause = if self.mounts_old_volume(ordinal, instance) {
            PodDeletionCause::Rebuild {
                generation: observed.record.generation(ordinal),
                deletes_pvc: false,
            }
        } else if observed.record.bootstrap.is_some() || observed.is_fence_requested(ordinal) {
            return None;
        } else if observed.is_surplus(ordinal) {
            PodDeletionCause::ScaleDown {
                replicas: observed.spec.replicas,
            }
        } else if pod.outdated {
            PodDeletionCause::Outdated
        } else {
            return None;
        };
        Some(cause.to_string())
    }
}
