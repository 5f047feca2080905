//! Reconciles a cluster's Secrets, Services, ConfigMap, PodDisruptionBudget and archiver, the
//! metadata of its Pods, and the metadata and size of its PVCs. It also deletes Pods left by an
//! adopted cluster.
//!
//! Each pass validates the spec, fetches, applies and reports. It runs separately from the HA task,
//! so it cannot delay a failover.

mod apply;
mod archiver;
mod certificate_expiry;
mod certificates;
mod config;
mod error;
mod fetch;
mod game_days;
mod identity;
mod image_check;
mod image_history;
mod instance_images;
mod name_conflicts;
mod objects;
mod oom_kills;
mod option_file;
mod pending_reasons;
mod pod_review;
mod pods;
mod prune;
mod pvcs;
mod references;
mod repair;
mod report;
mod secrets;
mod server_certificate;
mod services;
mod sidecars;
mod source;
mod spec_review;
mod update_loops;
mod upgrade_hold;
mod validated_spec;

use std::sync::Arc;
use std::time::Duration;

use api::MySQLCluster;
use katazuke_core::conditions::Condition;
use kube::Resource;
use manifests::ConflictPolicy;
use serde::Serialize;
use serde_json::Value;
use time::OffsetDateTime;
use tokio::time::Instant;
use tracing::Instrument;

use crate::cluster::terminating_namespace::{RejectionOccurrence, TerminatingNamespace};
use crate::context::{Caches, Context, ResourceReport, SharedClusterState, object_reference};
use crate::events::{ClusterEvent, EventReason};
use crate::k8s::cache::ClusterKey;
use crate::k8s::conflict::ApplyConflict;
use crate::metrics::ErrorStep;
use crate::pass;
use crate::pki::CertificateAndKey;
use apply::{ApplyHistory, ApplyOutcome};
pub use certificate_expiry::CertificateExpiries;
use error::ReconcileError;
use fetch::OwnedObjects;
pub use game_days::GameDayMode;
pub(crate) use name_conflicts::is_bootstrapped;
pub use pending_reasons::EventMessages;
use pending_reasons::PendingReasons;
pub(crate) use pvcs::grow_pvc_to_match;
use report::ReconciledState;
use spec_review::SpecReview;
pub use validated_spec::ValidatedSpec;
use validated_spec::instance_identity;

/// Passes also run without changes, because certificates become due for renewal.
const RESYNC_INTERVAL: Duration = Duration::from_mins(1);

/// Fallback interval during config validation. A result wakes the task immediately.
const CONFIG_VALIDATION_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Returns the cluster's CA from the Secret cache.
pub fn cached_ca(caches: &Caches, key: &ClusterKey, uid: &str) -> Option<CertificateAndKey> {
    secrets::cached_ca(caches, key, uid)
}

/// Serializes an object for server-side apply, including the applied-hash annotation.
pub fn to_apply_patch<K: Resource<DynamicType = ()> + Serialize>(object: &K) -> Value {
    apply::to_annotated_manifest(object)
}

/// Reconciles the owned objects until the MySQLCluster is deleted.
pub async fn run(
    context: Arc<Context>,
    key: ClusterKey,
    uid: String,
    shared: Arc<SharedClusterState>,
) {
    let mut reconciler = ResourceReconciler {
        apply_history: ApplyHistory::new(context.metrics.writes.clone()),
        context,
        key,
        uid,
        missing_secrets: Vec::new(),
        expiries: CertificateExpiries::default(),
        pending_reasons: PendingReasons::default(),
        terminating_namespace: TerminatingNamespace::default(),
        last_report: ResourceReport::default(),
        last_known_secrets: secrets::LastKnownSecrets::default(),
        image_aliases: instance_images::ImageAliases::default(),
        admitted_pod: None,
    };
    loop {
        let span = shared.passes.span(&reconciler.key, "resources");
        let pass = Box::pin(reconciler.run_pass(&shared));
        let Some(delay) = pass.instrument(span).await else {
            return;
        };
        tokio::select! {
            biased;
            () = tokio::time::sleep(delay) => {}
            () = shared.wake_resources.notified() => {}
        }
        // Debounce bursts of changes.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

struct ResourceReconciler {
    context: Arc<Context>,
    key: ClusterKey,
    uid: String,
    apply_history: ApplyHistory,
    missing_secrets: Vec<references::MissingSecret>,
    expiries: CertificateExpiries,
    pending_reasons: PendingReasons,
    terminating_namespace: TerminatingNamespace,
    last_report: ResourceReport,
    last_known_secrets: secrets::LastKnownSecrets,
    image_aliases: instance_images::ImageAliases,
    admitted_pod: Option<pod_review::AdmittedPod>,
}

impl ResourceReconciler {
    /// Runs one pass. Returns the delay until the next, or `None` if the cluster was deleted.
    async fn run_pass(&mut self, shared: &SharedClusterState) -> Option<Duration> {
        let cluster = self
            .context
            .caches
            .clusters
            .get(&self.key, &self.key.name)
            .filter(|cluster| cluster.metadata.uid.as_deref() == Some(&self.uid))?;
        if cluster.metadata.deletion_timestamp.is_some() {
            return Some(RESYNC_INTERVAL);
        }
        if let Some((backoff, _)) = self.terminating_namespace.remaining_backoff(Instant::now()) {
            return Some(backoff);
        }
        pass::record_span_fields_from_status(&cluster);
        let context = self.context.clone();
        let Ok(_permit) = context.reconcile_permits.acquire().await else {
            return None;
        };
        let started_at = Instant::now();
        let Some(mut review) = self.review_spec(&cluster, shared).await else {
            return Some(CONFIG_VALIDATION_POLL_INTERVAL);
        };
        let mut errors = std::mem::take(&mut review.errors);
        if !cluster.spec.paused && errors.is_empty() {
            let to_check = review.to_check.as_ref();
            errors.extend(self.reconcile_image_check(to_check).await.err());
        }
        if let Some(valid_spec) = &review.valid_spec {
            errors.extend(self.reconcile(&cluster, valid_spec).await);
            match references::find_missing_secrets(&context.client, &valid_spec.cluster).await {
                Ok(missing) => self.missing_secrets = missing,
                Err(error) => errors.push(error),
            }
        }
        let valid_spec = self
            .spec_with_stored_config(review.valid_spec.take(), &cluster, &mut errors)
            .await;
        context
            .metrics
            .reconcile_duration
            .observe(started_at.elapsed().as_secs_f64());
        if errors.iter().any(ReconcileError::is_namespace_terminating) {
            self.back_off_terminating_namespace();
            return Some(RESYNC_INTERVAL);
        }
        for error in &errors {
            tracing::warn!(%error, "failed to reconcile an owned object");
            context
                .metrics
                .count_error(ErrorStep::Resources, error.reason());
        }
        // Withhold the spec so that no Pods are created for a new cluster with a name conflict.
        let may_bootstrap = !errors.iter().any(ReconcileError::blocks_bootstrap);
        review.valid_spec = valid_spec.filter(|_| may_bootstrap);
        self.publish_report(&cluster, review, &errors, shared);
        Some(self.requeue_delay(&cluster, &errors))
    }

    fn publish_report(
        &mut self,
        cluster: &MySQLCluster,
        review: SpecReview,
        errors: &[ReconcileError],
        shared: &SharedClusterState,
    ) {
        let conditions = self.conditions(cluster, &review, errors);
        let valid_spec = review.valid_spec;
        let mut warnings = review.warnings;
        for (_, pod) in self.instance_pods() {
            warnings.extend(oom_kills::warning(&pod, jiff::Timestamp::now()));
            warnings.extend(sidecars::warning(&pod, jiff::Timestamp::now()));
        }
        warnings.extend(self.server_certificate_warning());
        let mut resource_report = ResourceReport {
            generation: cluster.metadata.generation,
            conditions,
            warnings,
            event_messages: self.pending_reasons.messages(),
            on_deletion: valid_spec
                .as_deref()
                .map(|valid_spec| self.deletion_summary(valid_spec)),
            valid_spec,
            expiries: self.expiries.clone(),
        };
        if cluster.spec.paused {
            // Pods are built from this spec, and the objects they mount were not updated.
            resource_report
                .valid_spec
                .clone_from(&self.last_report.valid_spec);
        }
        self.publish_condition_events(cluster, &resource_report);
        if resource_report != self.last_report {
            self.last_report = resource_report.clone();
            shared.set_resource_report(resource_report);
        }
    }

    fn back_off_terminating_namespace(&mut self) {
        let note = "namespace is terminating, backing off reconciliation";
        if self
            .terminating_namespace
            .record_rejection(Instant::now(), note)
            == RejectionOccurrence::First
        {
            tracing::info!("{note}");
        }
    }

    fn requeue_delay(&self, cluster: &MySQLCluster, errors: &[ReconcileError]) -> Duration {
        let polls = !self.missing_secrets.is_empty()
            || cluster.spec.config_map_ref.is_some()
            || source::active_source(cluster).is_some();
        errors
            .iter()
            .map(ReconcileError::retry_delay)
            .chain(polls.then_some(references::POLL_INTERVAL))
            .chain(self.pending_reasons.next_poll_delay())
            .min()
            .unwrap_or(RESYNC_INTERVAL)
    }

    fn conditions(
        &self,
        resource: &MySQLCluster,
        review: &SpecReview,
        errors: &[ReconcileError],
    ) -> Vec<Condition> {
        let valid_spec = review.valid_spec.as_deref();
        let mismatch = valid_spec.and_then(|valid_spec| self.pvc_mismatch(valid_spec));
        let state = match (&review.pending, mismatch) {
            _ if resource.spec.paused => ReconciledState::Paused,
            (Some(pending), _) => pending.clone(),
            (None, Some(mismatch)) => mismatch,
            (None, None) => ReconciledState::AsWanted,
        };
        let mut all = report::conditions(
            &review.refusals,
            errors,
            state,
            self.apply_history.conflicts(),
        );
        all.push(update_loops::condition(&self.update_loops()));
        all.push(references::condition(&self.missing_secrets));
        all.extend(
            valid_spec
                .and_then(|valid_spec| game_days::condition(valid_spec, self.context.game_days)),
        );
        all
    }

    /// Reconciles each kind independently, so that one failure does not block the others. For a
    /// paused cluster, reconciles only the Secrets.
    async fn reconcile(
        &mut self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
    ) -> Vec<ReconcileError> {
        let mut errors = Vec::new();
        if !self.context.caches.are_synced() {
            return errors;
        }
        let ha = resource
            .status
            .as_ref()
            .and_then(|status| status.ha.as_ref());
        let replicas = valid_spec.cluster.replicas;
        let objects = OwnedObjects::from_caches(&self.context.caches, &self.key, replicas, ha);
        self.expiries = CertificateExpiries::from_secrets(&objects, &self.key.name);
        match self.may_restore_owners(valid_spec, &objects).await {
            Ok(true) => {}
            Ok(false) => return errors,
            Err(error) => return vec![error],
        }
        if !resource.spec.paused {
            errors = self
                .reconcile_all_kinds(resource, valid_spec, &objects)
                .await;
        } else if is_bootstrapped(resource) {
            // Keep renewing certificates: instances reject each other's once they expire.
            errors = self.reconcile_secrets(resource, valid_spec, &objects).await;
        }
        let client = &self.context.client;
        let namespace = &self.key.namespace;
        self.pending_reasons
            .poll_events(client, namespace, &objects)
            .await;
        errors
    }

    async fn reconcile_all_kinds(
        &mut self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
        objects: &OwnedObjects,
    ) -> Vec<ReconcileError> {
        let mut errors = Vec::new();
        let services = self.reconcile_services(resource, valid_spec, objects).await;
        errors.extend(services.err());
        if errors.iter().any(ReconcileError::blocks_bootstrap) {
            return errors;
        }
        errors.extend(self.reconcile_secrets(resource, valid_spec, objects).await);
        let mut collect_error = |result: Result<(), ReconcileError>| errors.extend(result.err());
        collect_error(
            self.reconcile_config_map(resource, valid_spec, objects)
                .await,
        );
        collect_error(self.reconcile_pdb(resource, valid_spec, objects).await);
        collect_error(self.reconcile_pvcs(resource, valid_spec, objects).await);
        collect_error(self.reconcile_pods(resource, valid_spec, objects).await);
        collect_error(self.reconcile_pvc_roles(resource, objects).await);
        collect_error(self.reconcile_archiver(resource, valid_spec, objects).await);
        collect_error(self.prune_objects(resource, valid_spec, objects).await);
        errors
    }

    /// Reconciles the CA first, because the other Secrets contain its certificate. Returns all
    /// errors so that one does not hide another.
    async fn reconcile_secrets(
        &mut self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
        objects: &OwnedObjects,
    ) -> Vec<ReconcileError> {
        let now = OffsetDateTime::now_utc();
        let (ca, repaired) = self.reconcile_ca(resource, valid_spec, objects, now).await;
        let Some(ca) = &ca else {
            return repaired.err().into_iter().collect();
        };
        let (server, server_result) = self
            .plan_server_tls(&valid_spec.cluster, objects, now)
            .await;
        let application = self
            .reconcile_app_secret(resource, valid_spec, objects, &server.trust_bundle(ca))
            .await;
        let (source, source_result) = self
            .plan_source_files(resource, &valid_spec.cluster, objects)
            .await;
        let issuer = certificates::Issuer {
            ca,
            server: &server,
            source: &source,
            now,
        };
        let certificates_result = self
            .reconcile_certificates(resource, valid_spec, objects, issuer)
            .await;
        let ca_validity = secrets::check_ca_expiry(ca, &valid_spec.cluster, now);
        let results = [
            certificates_result,
            application,
            ca_validity,
            repaired,
            server_result,
            source_result,
        ];
        results.into_iter().filter_map(Result::err).collect()
    }

    /// Publishes an Event for each changed condition that indicates a problem.
    fn publish_condition_events(&self, resource: &MySQLCluster, resource_report: &ResourceReport) {
        for condition in &resource_report.conditions {
            let previous = self
                .last_report
                .conditions
                .iter()
                .find(|c| c.kind == condition.kind);
            if previous == Some(condition) {
                continue;
            }
            if let Some(reason) = report::event_reason(condition) {
                let event = ClusterEvent::new(reason, condition.message.clone());
                self.context
                    .events
                    .publish(&object_reference(resource), event);
            }
        }
    }

    /// Publishes the Events for an apply outcome and counts field conflicts.
    fn report_apply_outcome(
        &self,
        resource: &MySQLCluster,
        (kind, name): (&str, &str),
        applied: &ApplyOutcome,
    ) {
        let emit = |reason: EventReason, note: String| {
            let event = ClusterEvent::new(reason, note);
            self.context
                .events
                .publish(&object_reference(resource), event);
        };
        match applied {
            ApplyOutcome::Unchanged | ApplyOutcome::Updated(_) => {}
            ApplyOutcome::Created => emit(
                EventReason::ObjectCreated,
                format!("Created {kind} {name}."),
            ),
            ApplyOutcome::Reverted(drift) => {
                emit(
                    EventReason::FieldPutBack,
                    report::revert_message(kind, name, drift),
                );
            }
            ApplyOutcome::Conflicts(conflicts) => {
                for conflict in conflicts {
                    self.count_conflict(conflict);
                    let reason = match conflict.decision {
                        ConflictPolicy::Take => EventReason::FieldTaken,
                        ConflictPolicy::Yield => EventReason::FieldConflict,
                    };
                    emit(reason, conflict.message());
                }
            }
        }
    }

    fn count_conflict(&self, conflict: &ApplyConflict) {
        for conflicting in &conflict.fields {
            let metrics = &self.context.metrics;
            metrics.count_field_conflict(
                conflict.kind,
                &conflicting.field,
                &conflicting.manager,
                conflict.decision,
            );
        }
    }
}

#[cfg(test)]
mod baseline;
