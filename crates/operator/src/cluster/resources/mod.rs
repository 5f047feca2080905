//! Reconciles a cluster's Secrets, Services, ConfigMap, PodDisruptionBudget, archiver and proxy,
//! the metadata of its Pods, and the metadata and size of its PVCs. It also deletes Pods left by an
//! adopted cluster.
//!
//! Each pass validates the spec, fetches, applies and reports. It runs separately from the HA task,
//! so it cannot delay a failover.

mod apply;
mod archiver;
mod config_map;
mod disruption_budget;
mod error;
mod exposure;
mod game_days;
mod owned_objects;
mod pass;
mod pods;
mod proxy;
mod report;
mod rollout;
mod secrets;
mod services;
mod tls;
mod volumes;

use std::sync::Arc;
use std::time::Duration;

use ::rollout::AcceptedSpec;
use api::MySQLCluster;
use tokio::time::Instant;
use tracing::Instrument;

use crate::cluster::terminating_namespace::{RejectionOccurrence, TerminatingNamespace};
use crate::context::{CertificateExpiries, Context, ResourceReport, SharedClusterState};
use crate::k8s::cache::ClusterKey;
use crate::metrics::ErrorStep;
use crate::model::record::is_bootstrapped;
use apply::Applier;
use apply::prune::prune_objects;
use apply::repair::may_restore_owners;
use archiver::reconcile_archiver;
use config_map::{reconcile_config_map, spec_with_stored_config};
use disruption_budget::reconcile_pdb;
use error::ReconcileError;
use exposure::Exposure;
use owned_objects::OwnedObjects;
use pass::Pass;
use pods::architecture::architecture_warning;
use pods::pending_reasons::PendingReasons;
use pods::placement::placement_warnings;
use pods::reconcile_pods;
use proxy::Proxy;
use report::{Reporter, all_conditions, all_warnings};
use rollout::image_check::reconcile_image_check;
use rollout::{SpecReview, SpecReviewer};
use secrets::addresses::reconcile_addresses;
use secrets::references::{MissingSecret, find_missing_secrets};
use secrets::source::active_source;
use secrets::{Secrets, references};
use services::reconcile_services;
use tls::expiry::read_expiries;
use volumes::binding::VolumeBinding;
pub(crate) use volumes::grow_pvc_to_match;
use volumes::growth::VolumeGrowth;
use volumes::reconcile_pvcs;
use volumes::roles::reconcile_pvc_roles;
use volumes::status::deletion_summary;
use volumes::storage_class::review_storage_class;

/// Passes also run without changes, because certificates become due for renewal.
const RESYNC_INTERVAL: Duration = Duration::from_mins(1);

/// Fallback interval during config validation. A result wakes the task immediately.
const CONFIG_VALIDATION_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Reconciles the owned objects until the MySQLCluster is deleted.
pub async fn run(
    context: Arc<Context>,
    key: ClusterKey,
    uid: String,
    shared: Arc<SharedClusterState>,
) {
    let mut reconciler = ResourceReconciler::default();
    loop {
        let span = shared.passes.span(&key, "resources");
        let cached = context.caches.cluster(&key);
        let Some(resource) = cached.filter(|cluster| cluster.metadata.uid.as_ref() == Some(&uid))
        else {
            return;
        };
        let pass = Pass {
            context: &context,
            key: &key,
            uid: &uid,
            resource: &resource,
        };
        let Some(delay) = Box::pin(reconciler.run_pass(pass, &shared))
            .instrument(span)
            .await
        else {
            return;
        };
        // Do not keep an old version of the object alive while waiting.
        drop(resource);
        tokio::select! {
            biased;
            () = tokio::time::sleep(delay) => {}
            () = shared.wake_resources.notified() => {}
        }
        // Debounce bursts of changes.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Everything that is remembered between passes.
#[derive(Default)]
struct ResourceReconciler {
    reviewer: SpecReviewer,
    applier: Applier,
    secrets: Secrets,
    missing_secrets: Vec<MissingSecret>,
    expiries: CertificateExpiries,
    pending_reasons: PendingReasons,
    growth: VolumeGrowth,
    binding: VolumeBinding,
    proxy: Proxy,
    exposure: Exposure,
    terminating_namespace: TerminatingNamespace,
    reporter: Reporter,
}

impl ResourceReconciler {
    /// Returns the delay until the next pass, or `None` if the task must end.
    async fn run_pass(&mut self, pass: Pass<'_>, shared: &SharedClusterState) -> Option<Duration> {
        let Pass {
            context, resource, ..
        } = pass;
        if resource.metadata.deletion_timestamp.is_some() {
            context.fleet.release(pass.key);
            return Some(RESYNC_INTERVAL);
        }
        if let Some((backoff, _)) = self.terminating_namespace.remaining_backoff(Instant::now()) {
            return Some(backoff);
        }
        crate::pass::record_span_fields_from_status(resource);
        let _share = context
            .namespace_permits
            .acquire(&pass.key.namespace)
            .await?;
        let _permit = context.reconcile_permits.acquire().await.ok()?;
        let started_at = Instant::now();

        let (address_warnings, address_errors) = reconcile_addresses(pass).await;
        let last = self.reporter.last_report();
        let events = self.pending_reasons.messages();
        let Some(mut review) = Box::pin(self.reviewer.review(pass, last, events, shared)).await
        else {
            return Some(CONFIG_VALIDATION_POLL_INTERVAL);
        };
        let mut errors = std::mem::take(&mut review.errors);
        if !resource.spec.paused && errors.is_empty() {
            let spec = review.valid_spec.as_ref();
            let agent = spec.map_or(&context.agent_image, |it| &it.agent_image);
            let checked = reconcile_image_check(pass, review.to_check.as_ref(), agent).await;
            errors.extend(checked.err());
        }
        if let Some(valid_spec) = &review.valid_spec {
            errors.extend(self.reconcile(pass, valid_spec, shared).await);
            match find_missing_secrets(&context.client, &valid_spec.cluster).await {
                Ok(missing) => self.missing_secrets = missing,
                Err(error) => errors.push(error),
            }
        }
        let last_spec = self.reporter.last_spec().map(Arc::as_ref);
        let mut valid_spec = review.valid_spec.take();
        if let Some(spec) = &mut valid_spec {
            *spec = spec_with_stored_config(pass, spec.clone(), last_spec, &mut errors).await;
            errors.extend(review_storage_class(pass, spec).await.err());
            self.proxy.review(pass, spec);
        }
        errors.extend(address_errors);
        review.warnings.extend(address_warnings);
        context
            .metrics
            .reconcile_duration
            .observe(started_at.elapsed().as_secs_f64());

        if errors.iter().any(ReconcileError::is_namespace_terminating) {
            // A namespace can take any time to go, and the rollout cannot continue in it.
            context.fleet.release(pass.key);
            self.back_off_terminating_namespace();
            return Some(RESYNC_INTERVAL);
        }
        for error in &errors {
            tracing::warn!(%error, "failed to reconcile an owned object");
            context
                .metrics
                .count_error(ErrorStep::Resources, error.reason().name());
        }
        // Withhold the spec so that no Pods are created for a new cluster with a name conflict. A Pod
        // without its application Secret would start only after the kubelet's backoff.
        let awaits_secret = self.secrets.application.is_awaited && !is_bootstrapped(resource);
        let may_bootstrap = !awaits_secret && !errors.iter().any(ReconcileError::blocks_bootstrap);
        review.valid_spec = valid_spec.filter(|_| may_bootstrap);
        let valid_for = review.valid_for;
        let report = self.build_report(pass, review, &errors);
        self.reporter.publish(pass, report, shared);
        let delay = self.requeue_delay(resource, &errors);
        Some(valid_for.map_or(delay, |it| it.min(delay)))
    }

    /// For a paused cluster, reconciles only the Secrets.
    async fn reconcile(
        &mut self,
        pass: Pass<'_>,
        valid_spec: &AcceptedSpec,
        shared: &SharedClusterState,
    ) -> Vec<ReconcileError> {
        if !pass.context.caches.are_synced() {
            return Vec::new();
        }
        let objects = OwnedObjects::from_caches(pass, valid_spec.cluster.replicas);
        self.expiries = read_expiries(&objects, &pass.key.name);
        match may_restore_owners(pass, valid_spec, &objects).await {
            Ok(true) => {}
            Ok(false) => return Vec::new(),
            Err(error) => return vec![error],
        }
        let errors = if !pass.resource.spec.paused {
            self.reconcile_all_kinds(pass, valid_spec, &objects, shared)
                .await
        } else if is_bootstrapped(pass.resource) {
            // Keep renewing certificates: instances reject each other's once they expire.
            self.secrets
                .reconcile(pass, &mut self.applier, valid_spec, &objects)
                .await
        } else {
            Vec::new()
        };
        self.pending_reasons
            .poll_events(&pass.context.client, &pass.key.namespace, &objects)
            .await;
        errors
    }

    /// Reconciles each kind independently, so that one failure does not block the others.
    async fn reconcile_all_kinds(
        &mut self,
        pass: Pass<'_>,
        spec: &AcceptedSpec,
        objects: &OwnedObjects,
        shared: &SharedClusterState,
    ) -> Vec<ReconcileError> {
        let applier = &mut self.applier;
        let mut errors = Vec::new();
        self.exposure.observe(pass);
        let exposure = &self.exposure;
        let services = reconcile_services(pass, applier, spec, objects, exposure);
        errors.extend(services.await.err());
        if errors.iter().any(ReconcileError::blocks_bootstrap) {
            return errors;
        }
        errors.extend(self.secrets.reconcile(pass, applier, spec, objects).await);
        let events = self.pending_reasons.messages();
        let results = [
            reconcile_config_map(pass, applier, spec, objects).await,
            reconcile_pdb(pass, applier, spec, objects).await,
            reconcile_pvcs(pass, applier, spec, objects).await,
            self.growth
                .reconcile(pass, &spec.cluster.storage, objects, &shared.disk_usages)
                .await,
            Box::pin(self.binding.reconcile(pass, &spec.cluster, objects, events)).await,
            reconcile_pods(pass, spec, objects).await,
            reconcile_pvc_roles(pass, objects).await,
            reconcile_archiver(pass, applier, spec, objects).await,
            self.proxy
                .reconcile(pass, applier, spec, objects, exposure)
                .await,
            prune_objects(pass, spec, objects).await,
        ];
        errors.extend(results.into_iter().filter_map(Result::err));
        errors
    }

    fn build_report(
        &self,
        pass: Pass<'_>,
        review: SpecReview,
        errors: &[ReconcileError],
    ) -> ResourceReport {
        let mut conditions =
            all_conditions(pass, &review, errors, &self.applier, &self.missing_secrets);
        conditions.extend(self.growth.condition(&pass.resource.spec));
        let mut warnings = all_warnings(pass, review.warnings);
        warnings.extend(placement_warnings(pass, self.reporter.last_report()));
        warnings.extend(architecture_warning(pass));
        let valid_spec = review.valid_spec.as_deref();
        warnings.extend(valid_spec.and_then(AcceptedSpec::series_warning));
        warnings.extend(valid_spec.and_then(|spec| exposure::warning(pass, &spec.cluster)));
        warnings.extend(secrets::application::grace_period_warning(
            &pass.resource.spec,
        ));
        warnings.extend(self.secrets.application.original_warning.clone());
        warnings.extend(self.secrets.ca_rotation.warning.clone());
        warnings.extend(self.growth.warnings());
        warnings.extend_from_slice(self.proxy.warnings());
        ResourceReport {
            generation: pass.resource.metadata.generation,
            maintenance: review.maintenance,
            conditions,
            warnings,
            event_messages: self.pending_reasons.messages().clone(),
            on_deletion: review
                .valid_spec
                .as_deref()
                .map(|valid_spec| deletion_summary(pass, valid_spec)),
            valid_spec: review.valid_spec,
            expiries: self.expiries.clone(),
            login_problem: self.secrets.application.login_problem.clone(),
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
            || self.secrets.application.needs_polling
            || cluster.spec.config_map_ref.is_some()
            || active_source(cluster).is_some();
        errors
            .iter()
            .map(ReconcileError::retry_delay)
            .chain(polls.then_some(references::POLL_INTERVAL))
            .chain(self.pending_reasons.next_poll_delay())
            .chain(self.secrets.ca_rotation.next_poll_delay)
            .chain(self.proxy.next_poll_delay())
            .min()
            .unwrap_or(RESYNC_INTERVAL)
    }
}
