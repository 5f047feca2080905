//! Publishes the status and events of a pass, and limits the rate of status writes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use api::MySQLCluster;
use katazuke_core::record::TransitionType;
use katazuke_core::requests::annotations;
use katazuke_core::requests::approval::{AnnotationKind, RejectedAnnotation};
use katazuke_core::{Judgement, Observed, Plan, conditions};
use tokio::time::Instant;

use crate::cluster::explain::PassExplanation;
use crate::cluster::ha::act::results::{ActionResults, PendingReport};
use crate::cluster::ha::error::PassError;
use crate::cluster::ha::notices::PublishedNotices;
use crate::cluster::ha::status;
use crate::cluster::ha::{HaReconciler, PassDecision, events, now_seconds};
use crate::cluster::record::RecordParseError;
use crate::context::{ResourceReport, object_reference};
use crate::events::{ClusterEvent, EventReason};

/// The longest that a status write is deferred, for message-only changes or a change of primary.
pub(in crate::cluster::ha) const MAX_STATUS_DELAY: Duration = Duration::from_secs(2);

impl HaReconciler {
    pub(crate) async fn publish_status_and_events(
        &mut self,
        decision: &PassDecision,
        findings: &ResourceReport,
        results: ActionResults,
    ) -> Result<(), PassError> {
        let ActionResults {
            base,
            record_written,
            needs_retry_delay: _,
            mut pending,
        } = results;
        let PassDecision {
            observed,
            judgement,
            plan,
            archives,
            notices: _,
        } = decision;
        if self.is_starting_up() && pending.is_empty() && !record_written {
            return Ok(());
        }
        // The last agent may have connected during this pass, after metrics were skipped. Update
        // them so that they match the status.
        self.update_cluster_metrics(observed, judgement, findings);
        self.add_change_events(decision, findings, &base, &mut pending.events);
        self.publish_events(&base, observed, &pending.events);
        // After an HA record update, the next pass runs immediately and writes the status.
        if record_written && pending.switchover.is_none() && pending.failover.is_none() {
            return Ok(());
        }
        if self.should_defer_status(observed, plan, &pending) {
            return Ok(());
        }
        let inputs = status::StatusInputs {
            observed,
            judgement,
            plan,
            archives,
            findings,
            backup: &self.shared.backup.report(base.status.as_ref()),
            notices: &self.published_notices,
            switchover: pending.switchover,
            failover: pending.failover,
            failure_message: pending.failure_message,
        };
        let previous = base.status.clone().unwrap_or_default();
        let desired = status::build_status(&inputs, &previous, &status::now());
        self.update_condition_metrics(&desired);
        let recently_written = self
            .status_written_at
            .is_some_and(|at| at.elapsed() < MAX_STATUS_DELAY);
        if recently_written && status::only_messages_differ(&previous, &desired) {
            return Ok(());
        }
        if let Some(written) = status::patch_status(&self.client, &base, &desired).await? {
            self.last_written = Some(Arc::new(written));
            self.status_written_at = Some(Instant::now());
        }
        Ok(())
    }

    /// Adds events for changes since the previous pass and updates the instance metrics.
    fn add_change_events(
        &mut self,
        decision: &PassDecision,
        findings: &ResourceReport,
        base: &MySQLCluster,
        events: &mut Vec<events::HaEvent>,
    ) {
        let PassDecision {
            observed,
            judgement,
            plan: _,
            archives,
            notices,
        } = decision;
        let reports = conditions::instance_reports(observed);
        let stored = |base: &MySQLCluster| base.status.as_ref()?.situation.clone();
        let previous = match self.situation {
            Some(previous) => Some(previous.as_str().to_owned()),
            None => stored(base),
        };
        events.extend(events::situation_change_event(
            previous.as_deref(),
            observed,
            judgement,
        ));
        let before = base.status.as_ref();
        let instances = before.map_or(&[][..], |status| status.instances.as_slice());
        if self.situation.is_none() {
            self.previous_instances =
                events::fenced_instances_from_status(&self.key.name, instances);
            self.published_notices = before
                .map(PublishedNotices::from_status)
                .unwrap_or_default();
        }
        events.extend(events::instance_change_events(
            observed,
            &reports,
            &mut self.previous_instances,
        ));
        let reported = &mut self.reported_source_difference;
        events.extend(events::source_difference_event(observed, reported));
        events.extend(self.rejected_annotation_events(base, observed, judgement));
        let archive_context = events::rollback_archives::ArchiveEventContext {
            observed,
            namespace: &self.key.namespace,
            now_seconds: now_seconds(),
            previous_instances: instances,
        };
        let changes = events::rollback_archives::archive_change_events(
            &archive_context,
            archives,
            &mut self.reported_archive_changes,
        );
        events.extend(changes);
        let published = &mut self.published_notices;
        events.extend(published.update_warnings(observed, notices, findings));
        events.extend(published.update_repairs(observed, notices));
        self.situation = Some(judgement.situation);
        self.update_instance_metrics(observed, &reports);
    }

    /// Counts and reports each rejected annotation once. A new leader skips those already mentioned
    /// in `status.why`.
    fn rejected_annotation_events(
        &mut self,
        base: &MySQLCluster,
        observed: &Observed,
        judgement: &Judgement,
    ) -> Vec<events::HaEvent> {
        let refused: BTreeSet<RejectedAnnotation> =
            annotations::rejected_annotations(observed, judgement.situation)
                .into_iter()
                .collect();
        let previous = base.status.as_ref().and_then(|status| status.why.as_ref());
        let stored = previous.filter(|_| self.situation.is_none());
        let is_new = |rejection: &&RejectedAnnotation| {
            !self.rejected_annotations.contains(*rejection)
                && stored.is_none_or(|stored| !stored.contains(&rejection.reason))
        };
        let new: Vec<RejectedAnnotation> = refused.iter().filter(is_new).cloned().collect();
        for rejection in &new {
            self.count_refusal(
                rejection.kind.as_str(),
                annotation_refusal_label(rejection.kind),
            );
        }
        self.rejected_annotations = refused;
        new.iter().map(events::rejected_annotation_event).collect()
    }

    /// Reports an invalid HA record in the status and as an event.
    pub(crate) async fn publish_invalid_record(&mut self, parse_error: &RecordParseError) {
        let Some(base) = self.latest_cluster() else {
            return;
        };
        let previous = base.status.clone().unwrap_or_default();
        let desired = status::invalid_record_status(&previous, parse_error, &status::now());
        self.update_condition_metrics(&desired);
        if previous.situation != desired.situation {
            let message = desired.why.clone().unwrap_or_default();
            let event = ClusterEvent::new(EventReason::RecordUnreadable, message);
            self.context
                .events
                .publish(&object_reference(&*base), event);
        }
        match status::patch_status(&self.client, &base, &desired).await {
            Ok(Some(written)) => self.last_written = Some(Arc::new(written)),
            Ok(None) => {}
            Err(error) => tracing::warn!(%error, "failed to report the invalid HA record"),
        }
    }

    /// Whether to skip the status write to speed up a failover or switchover, for as long as one
    /// normally takes. Events and the HA record show the progress in the meantime.
    fn should_defer_status(
        &mut self,
        observed: &Observed,
        plan: &Plan,
        pending: &PendingReport,
    ) -> bool {
        let changes = observed
            .record
            .transition
            .as_ref()
            .is_some_and(|transition| {
                matches!(
                    transition.kind,
                    TransitionType::Failover | TransitionType::Switchover
                )
            });
        let ended = pending.switchover.is_some() || pending.failover.is_some();
        if !changes || ended || !matches!(plan, Plan::Do(_)) {
            if !changes {
                self.status_deferred_since = None;
            }
            return false;
        }
        self.status_deferred_since
            .get_or_insert_with(Instant::now)
            .elapsed()
            < MAX_STATUS_DELAY
    }

    fn publish_events(&self, base: &MySQLCluster, observed: &Observed, events: &[events::HaEvent]) {
        let cluster = object_reference(base);
        for ha_event in events {
            self.context
                .events
                .publish(&cluster, ha_event.event.clone());
            let pod = ha_event.instance.and_then(|ordinal| {
                self.context
                    .caches
                    .pods
                    .get(&self.key, &observed.name(ordinal))
            });
            if let Some(pod) = pod {
                self.context
                    .events
                    .publish(&object_reference(&*pod), ha_event.event.clone());
            }
        }
    }

    /// Stores the decision for `katazuke explain`.
    pub(crate) fn store_explanation(&self, decision: &PassDecision, findings: &ResourceReport) {
        let explanation = PassExplanation {
            at: status::now().0,
            observed: decision.observed.clone(),
            judgement: decision.judgement.clone(),
            plan: decision.plan.clone(),
            abnormal_conditions: findings.abnormal_conditions().cloned().collect(),
        };
        self.context.explanations.store(&self.key, explanation);
    }

    /// Removes the metrics and explanation of a cluster that this task no longer manages.
    pub(crate) fn remove_metrics_and_explanation(&self) {
        // Both are keyed by name, so a recreated cluster may already be using them.
        let successor = self.context.caches.clusters.get(&self.key, &self.key.name);
        let is_another = |uid: &String| *uid != self.uid;
        let successor = successor.and_then(|successor| successor.metadata.uid.clone());
        if self.context.term.check().is_ok() && successor.as_ref().is_some_and(is_another) {
            return;
        }
        self.context.metrics.remove_cluster(&self.labels);
        self.context.explanations.remove(&self.key);
    }
}

/// The `gate` metric label for a refused annotation.
pub(crate) fn annotation_refusal_label(annotation: AnnotationKind) -> &'static str {
    match annotation {
        AnnotationKind::Approval(_) => "Consent",
        AnnotationKind::Fence => "Fence",
        AnnotationKind::Switchover => "Switchover",
        AnnotationKind::AdoptVolumes | AnnotationKind::Unknown => "Annotation",
    }
}
