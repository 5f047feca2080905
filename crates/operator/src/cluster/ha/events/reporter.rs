//! Publishes the Events of a pass, and remembers what was reported so that nothing is repeated.

use std::collections::{BTreeMap, BTreeSet};

use api::{Level, MySQLCluster, MySQLClusterStatus};
use katazuke_core::conditions::{self, InstanceReport};
use katazuke_core::message::RejectedAnnotation;
use katazuke_core::message::rejected_annotations;
use katazuke_core::record::Ordinal;
use katazuke_core::{Observed, Situation};

use super::approvals::rejected_annotation_event;
use super::manual_fence::fenced_instances_from_status;
use super::rollback_archives::{ArchiveEventContext, RollbackArchiveChange, archive_change_events};
use super::situations::{resume_event, situation_change_event};
use super::{
    HaEvent, InstanceEventState, fallback_pin_event, instance_change_events,
    source_difference_event,
};
use crate::cluster::ha::decision::PassDecision;
use crate::cluster::ha::managed_cluster::ManagedCluster;
use crate::cluster::ha::metrics::ClusterMetrics;
use crate::cluster::ha::notices::PublishedNotices;
use crate::cluster::ha::status::{is_being_created, now_seconds};
use crate::context::ResourceReport;
use crate::events::ClusterEvent;

/// What was last reported. A new leader starts from the stored status.
#[derive(Default)]
pub(in crate::cluster::ha) struct EventReporter {
    situation: Option<Situation>,
    instances: BTreeMap<Ordinal, InstanceEventState>,
    rejected_annotations: BTreeSet<RejectedAnnotation>,
    /// Rollback archive changes that have an event but are not in the status yet.
    archive_changes: BTreeSet<RollbackArchiveChange>,
    source_difference: Option<String>,
    fallback_pin: Option<Ordinal>,
    are_logins_failing: bool,
    notices: PublishedNotices,
}

impl EventReporter {
    pub(crate) fn has_reported(&self) -> bool {
        self.situation.is_some()
    }

    pub(crate) fn notices(&self) -> &PublishedNotices {
        &self.notices
    }

    /// Publishes the events for changes since the previous pass.
    pub(crate) fn publish(
        &mut self,
        cluster: &ManagedCluster,
        metrics: &ClusterMetrics,
        decision: &PassDecision,
        resources: &ResourceReport,
        base: &MySQLCluster,
    ) {
        let observed = &decision.observed;
        let reports = conditions::instance_reports(observed);
        let stored = base.status.as_ref();
        let changes = self.change_events(cluster, metrics, decision, resources, stored, &reports);
        metrics.update_instances(observed, &reports);
        publish_events(cluster, observed, base, &changes);
    }

    fn change_events(
        &mut self,
        cluster: &ManagedCluster,
        metrics: &ClusterMetrics,
        decision: &PassDecision,
        resources: &ResourceReport,
        stored: Option<&MySQLClusterStatus>,
        reports: &[InstanceReport],
    ) -> Vec<HaEvent> {
        let PassDecision {
            observed,
            judgement,
            archives,
            notices,
            ..
        } = decision;
        let instances = stored.map_or(&[][..], |status| &status.instances);
        let previous = if let Some(previous) = self.situation {
            Some(previous.as_str())
        } else {
            self.instances = fenced_instances_from_status(&cluster.key.name, instances);
            self.notices = stored.map_or_default(PublishedNotices::from_status);
            stored.and_then(|status| status.situation.as_deref())
        };
        let mut events = Vec::from_iter(resume_event(previous, observed));
        events.extend(situation_change_event(previous, observed, judgement));
        events.extend(instance_change_events(
            observed,
            reports,
            &mut self.instances,
        ));
        events.extend(source_difference_event(
            observed,
            &mut self.source_difference,
        ));
        events.extend(fallback_pin_event(observed, &mut self.fallback_pin));
        for rejection in self.new_rejected_annotations(decision, stored) {
            metrics.count_rejected_annotation(rejection.kind);
            events.push(rejected_annotation_event(&rejection));
        }
        let archive_context = ArchiveEventContext {
            observed,
            namespace: &cluster.key.namespace,
            now_seconds: now_seconds(),
            previous_instances: instances,
        };
        events.extend(archive_change_events(
            &archive_context,
            archives,
            &mut self.archive_changes,
        ));
        let backup = cluster.shared.backup.report(stored);
        events.extend(self.notices.update_warnings(
            &decision.base,
            observed,
            notices,
            resources,
            &backup,
        ));
        events.extend(self.notices.update_repairs(observed, notices));
        events.extend(self.login_failure_event(decision, stored));
        self.situation = Some(judgement.situation);
        events
    }

    /// Returns an Event when logins begin to fail, which outlasts the condition.
    fn login_failure_event(
        &mut self,
        decision: &PassDecision,
        stored: Option<&MySQLClusterStatus>,
    ) -> Option<HaEvent> {
        let failure = decision.application.failure();
        let were_failing = std::mem::replace(&mut self.are_logins_failing, failure.is_some());
        let failure = failure?;
        let mut conditions = stored.iter().flat_map(|status| &status.conditions);
        let is_known = were_failing || conditions.any(|it| it.reason == failure.reason);
        (!is_known).then(|| HaEvent {
            instance: None,
            event: ClusterEvent::new(failure.reason, failure.message),
        })
    }

    /// Returns each rejected annotation once. A new leader skips those that `status.why` mentions.
    fn new_rejected_annotations(
        &mut self,
        decision: &PassDecision,
        stored: Option<&MySQLClusterStatus>,
    ) -> Vec<RejectedAnnotation> {
        let rejected: BTreeSet<RejectedAnnotation> =
            rejected_annotations(&decision.observed, decision.judgement.situation)
                .into_iter()
                .collect();
        let stored_why = stored
            .filter(|_| !self.has_reported())
            .and_then(|status| status.why.as_ref());
        let new = rejected
            .difference(&self.rejected_annotations)
            .filter(|rejection| stored_why.is_none_or(|why| !why.contains(&rejection.reason)))
            .cloned()
            .collect();
        self.rejected_annotations = rejected;
        new
    }
}

/// Publishes each Event on the MySQLCluster, and on the Pod that it concerns.
pub(in crate::cluster::ha) fn publish_events(
    cluster: &ManagedCluster,
    observed: &Observed,
    base: &MySQLCluster,
    events: &[HaEvent],
) {
    let context = &cluster.context;
    let is_new = base.status.as_ref().is_none_or(is_being_created);
    for HaEvent { instance, event } in events {
        context.publish(base, event.clone());
        // The routine steps of a creation are reported only on the MySQLCluster.
        if is_new && event.reason.level() == Level::Ok {
            continue;
        }
        let pod = instance.and_then(|it| context.caches.pods.get(&cluster.key, &observed.name(it)));
        if let Some(pod) = pod {
            context.publish(&*pod, event.clone());
        }
    }
}
