//! Reconciles a cluster's Secrets, Services, ConfigMap and PodDisruptionBudget, the metadata of its
//! Pods, and the metadata and size of its PVCs. It also deletes Pods left by an adopted cluster.
//!
//! Each pass validates the spec, fetches, applies and reports. It runs separately from the HA task,
//! so it cannot delay a failover.

mod application;
mod apply;
pub(crate) mod compare;
pub(crate) mod conflict;
mod error;
mod expiries;
mod fetch;
mod game_days;
mod given;
mod leaves;
mod mend;
mod objects;
mod pods;
mod references;
mod report;
mod secrets;
mod services;
mod settings;
mod taken;
mod tidy;
mod unstable;
mod untold;
mod volumes;

use std::sync::Arc;
use std::time::Duration;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use katazuke_core::conditions::Condition;
use katazuke_core::record::Ordinal;
use kube::Resource;
use manifests::{InstancePlace, OnConflict, ValidatedCluster, validate};
use serde::Serialize;
use serde_json::Value;
use time::OffsetDateTime;
use tokio::time::Instant;
use tracing::Instrument;

pub(crate) use crate::api_error::{namespace_ends, words};
use crate::cache::Key;
use crate::context::{Caches, Context, Findings, Shared, reference};
use crate::ending::{Ending, News};
use crate::events::{Happening, Reason};
use crate::metrics::ErrorStep;
use crate::pass;
use crate::pki::Pair;
use apply::{Applied, Memory};
use conflict::Conflict;
use error::ReconcileError;
pub use expiries::Expiries;
use fetch::Fetched;
pub use game_days::GameDays;
use report::Standing;
use taken::has_begun;
pub use untold::Quotes;
use untold::Untold;
pub(crate) use volumes::grow_to;

/// Passes also run without changes, because certificates become due for renewal.
const RESYNC: Duration = Duration::from_mins(1);

/// Fallback interval during config validation. A result wakes the task immediately.
const TRIED: Duration = Duration::from_secs(1);

/// A validated spec, from which Pods and PVCs are built.
#[derive(Debug, PartialEq)]
pub struct Valid {
    cluster: ValidatedCluster,
    agent_image: String,
}

impl Valid {
    /// Builds the PVC of an instance.
    pub fn claim(&self, ordinal: Ordinal, generation: u32) -> PersistentVolumeClaim {
        manifests::volume_claim(&self.cluster, place(ordinal, generation))
    }

    /// Builds the Pod of an instance.
    pub fn pod(&self, ordinal: Ordinal, generation: u32) -> Pod {
        manifests::pod(&self.cluster, place(ordinal, generation), &self.agent_image)
    }

    /// Returns the spec hash of an up-to-date Pod.
    pub fn spec_hash(&self, ordinal: Ordinal, generation: u32) -> Option<String> {
        manifests::spec_hash(&self.pod(ordinal, generation)).map(str::to_owned)
    }
}

fn place(ordinal: Ordinal, generation: u32) -> InstancePlace {
    InstancePlace {
        ordinal: ordinal.0,
        generation,
    }
}

/// Returns the cluster's CA from the Secret cache.
pub fn authority(caches: &Caches, key: &Key, uid: &str) -> Option<Pair> {
    secrets::cached_authority(caches, key, uid)
}

/// Serializes an object for server-side apply, including the applied-hash annotation.
pub fn wire_value<K: Resource<DynamicType = ()> + Serialize>(object: &K) -> Value {
    apply::marked(object)
}

/// Reconciles the owned objects until the MySQLCluster is deleted.
pub async fn run(context: Arc<Context>, key: Key, uid: String, shared: Arc<Shared>) {
    let mut owned = Owned {
        memory: Memory::new(context.metrics.writes.clone()),
        context,
        key,
        uid,
        missing: Vec::new(),
        expiries: Expiries::default(),
        untold: Untold::default(),
        ending: Ending::default(),
        findings: Findings::default(),
        known: secrets::Known::default(),
        images: settings::Images::default(),
    };
    loop {
        let span = shared.passes.span(&owned.key, "resources");
        let Some(pause) = owned.look(&shared).instrument(span).await else {
            return;
        };
        tokio::select! {
            biased;
            () = tokio::time::sleep(pause) => {}
            () = shared.resources.notified() => {}
        }
        // Debounce bursts of changes.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

struct Owned {
    context: Arc<Context>,
    key: Key,
    uid: String,
    memory: Memory,
    missing: Vec<references::Missing>,
    expiries: Expiries,
    untold: Untold,
    ending: Ending,
    findings: Findings,
    known: secrets::Known,
    images: settings::Images,
}

impl Owned {
    /// Runs one pass. Returns the delay until the next, or `None` if the cluster was deleted.
    async fn look(&mut self, shared: &Shared) -> Option<Duration> {
        let cluster = self.context.caches.clusters.get(&self.key, &self.key.name);
        let cluster =
            cluster.filter(|cluster| cluster.metadata.uid.as_deref() == Some(&self.uid))?;
        if cluster.metadata.deletion_timestamp.is_some() {
            return Some(RESYNC);
        }
        if let Some((rest, _)) = self.ending.rest(Instant::now()) {
            return Some(rest);
        }
        pass::found_by_status(&cluster);
        let context = self.context.clone();
        let Ok(_permit) = context.reconciling.acquire().await else {
            return None;
        };
        let begun = Instant::now();
        let Some((valid, refused)) = self.validate(&cluster, shared) else {
            return Some(TRIED);
        };
        let mut errors = Vec::new();
        if let Some(valid) = &valid {
            errors = self.reconcile(&cluster, valid).await;
            match references::missing(&context.client, &valid.cluster).await {
                Ok(missing) => self.missing = missing,
                Err(error) => errors.push(error),
            }
        }
        let valid = self.readable(valid, &cluster, &mut errors).await;
        context
            .metrics
            .reconcile
            .observe(begun.elapsed().as_secs_f64());
        if errors.iter().any(ReconcileError::is_namespace_ending) {
            let note = "namespace is terminating, backing off reconciliation";
            if self.ending.refused(Instant::now(), note) == News::Yes {
                tracing::info!("{note}");
            }
            return Some(RESYNC);
        }
        for error in &errors {
            tracing::warn!(%error, "failed to reconcile an owned object");
            context.metrics.failed(ErrorStep::Resources, error.reason());
        }
        // Withhold the spec so that no Pods are created for a new cluster with a name conflict.
        let may_begin = !errors.iter().any(ReconcileError::forbids_to_begin);
        let valid = valid.filter(|_| may_begin);
        let mut findings = Findings {
            generation: cluster.metadata.generation,
            conditions: self.conditions(&cluster, valid.as_deref(), &refused, &errors),
            quotes: self.untold.quotes(),
            on_deletion: valid.as_deref().map(|valid| self.on_deletion(valid)),
            valid,
            expiries: self.expiries.clone(),
        };
        if cluster.spec.paused {
            // Pods are built from this spec, and the objects they mount were not updated.
            findings.valid.clone_from(&self.findings.valid);
        }
        self.tell(&cluster, &findings);
        if findings != self.findings {
            self.findings = findings.clone();
            shared.find(findings);
        }
        Some(self.pause(&errors))
    }

    fn pause(&self, errors: &[ReconcileError]) -> Duration {
        errors
            .iter()
            .map(ReconcileError::retry)
            .chain((!self.missing.is_empty()).then_some(references::MISSING_RESYNC))
            .chain(self.untold.pause())
            .min()
            .unwrap_or(RESYNC)
    }

    fn conditions(
        &self,
        resource: &MySQLCluster,
        valid: Option<&Valid>,
        refused: &[String],
        errors: &[ReconcileError],
    ) -> Vec<Condition> {
        let larger = valid.and_then(|valid| self.larger_volumes(valid));
        let standing = match larger {
            _ if resource.spec.paused => Standing::Paused,
            Some(sentence) => Standing::VolumesLarger(sentence),
            None => Standing::AsWanted,
        };
        let mut all = report::conditions(refused, errors, standing, self.memory.conflicts());
        all.push(unstable::condition(&self.fights()));
        all.push(references::condition(&self.missing));
        all.extend(valid.and_then(|valid| game_days::condition(valid, self.context.game_days)));
        all
    }

    /// Returns the current spec if it is valid, otherwise the last valid one, along with any
    /// validation errors. Returns `None` while mysqld validates `spec.config`.
    fn validate(
        &mut self,
        cluster: &MySQLCluster,
        shared: &Shared,
    ) -> Option<(Option<Arc<Valid>>, Vec<String>)> {
        match validate(cluster) {
            Ok(valid) => {
                let (cluster, refused) = self.tried(valid, cluster, shared)?;
                let valid = Valid {
                    cluster,
                    agent_image: self.context.agent_image.clone(),
                };
                Some((Some(Arc::new(valid)), refused))
            }
            Err(invalid) => {
                let sentences = invalid.iter().map(ToString::to_string).collect();
                Some((self.findings.valid.clone(), sentences))
            }
        }
    }

    /// Reconciles each kind independently, so that one failure does not block the others. For a
    /// paused cluster, reconciles only the Secrets.
    async fn reconcile(&mut self, resource: &MySQLCluster, valid: &Valid) -> Vec<ReconcileError> {
        let mut errors = Vec::new();
        if !self.context.caches.are_synced() {
            return errors;
        }
        let ha = resource
            .status
            .as_ref()
            .and_then(|status| status.ha.as_ref());
        let replicas = valid.cluster.replicas;
        let fetched = Fetched::of(&self.context.caches, &self.key, replicas, ha);
        self.expiries = Expiries::of(&fetched, &self.key.name);
        match self.may_own(valid, &fetched).await {
            Ok(true) => {}
            Ok(false) => return errors,
            Err(error) => return vec![error],
        }
        if !resource.spec.paused {
            errors = self.everything(resource, valid, &fetched).await;
        } else if has_begun(resource) {
            // Keep renewing certificates: instances reject each other's once they expire.
            errors = self.secrets(resource, valid, &fetched).await;
        }
        let (client, namespace) = (&self.context.client, &self.key.namespace);
        self.untold.ask(client, namespace, &fetched).await;
        errors
    }

    async fn everything(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
    ) -> Vec<ReconcileError> {
        let mut errors = Vec::new();
        let services = self.services(resource, valid, fetched).await;
        errors.extend(services.err());
        if errors.iter().any(ReconcileError::forbids_to_begin) {
            return errors;
        }
        errors.extend(self.secrets(resource, valid, fetched).await);
        let mut keep = |result: Result<(), ReconcileError>| errors.extend(result.err());
        keep(self.config(resource, valid, fetched).await);
        keep(self.budget(resource, valid, fetched).await);
        keep(self.volumes(resource, valid, fetched).await);
        keep(self.pods(resource, valid, fetched).await);
        keep(self.roles(resource, fetched).await);
        keep(self.tidy(resource, valid, fetched).await);
        errors
    }

    /// Reconciles the CA first, because the other Secrets contain its certificate. Returns all
    /// errors so that one does not hide another.
    async fn secrets(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
    ) -> Vec<ReconcileError> {
        let now = OffsetDateTime::now_utc();
        let (authority, mended) = self.authority(resource, valid, fetched, now).await;
        let Some(authority) = &authority else {
            return mended.err().into_iter().collect();
        };
        let trust = &authority.certificate;
        let application = self.application(resource, valid, fetched, trust).await;
        let signs = leaves::Signs { authority, now };
        let leaves = self.leaves(resource, valid, fetched, signs).await;
        let lasts = secrets::lasts(authority, &valid.cluster, now);
        let results = [leaves, application, lasts, mended];
        results.into_iter().filter_map(Result::err).collect()
    }

    /// Publishes an Event for each changed condition that indicates a problem.
    fn tell(&self, resource: &MySQLCluster, findings: &Findings) {
        for condition in &findings.conditions {
            let former = self
                .findings
                .conditions
                .iter()
                .find(|c| c.kind == condition.kind);
            if former == Some(condition) {
                continue;
            }
            if let Some(reason) = report::event(condition) {
                let happening = Happening::new(reason, condition.message.clone());
                self.context.voice.tell(&reference(resource), happening);
            }
        }
    }

    /// Publishes the Events for an apply outcome and counts field conflicts.
    fn applied(&self, resource: &MySQLCluster, (kind, name): (&str, &str), applied: &Applied) {
        let say = |reason: Reason, note: String| {
            let happening = Happening::new(reason, note);
            self.context.voice.tell(&reference(resource), happening);
        };
        match applied {
            Applied::AsWanted | Applied::Changed(_) => {}
            Applied::Created => say(Reason::ObjectCreated, format!("Created {kind} {name}.")),
            Applied::PutBack(put_back) => {
                say(Reason::FieldPutBack, report::put_back(kind, name, put_back));
            }
            Applied::Conflicts(conflicts) => {
                for conflict in conflicts {
                    self.count(conflict);
                    let reason = match conflict.decision {
                        OnConflict::Take => Reason::FieldTaken,
                        OnConflict::Yield => Reason::FieldConflict,
                    };
                    say(reason, conflict.sentence());
                }
            }
        }
    }

    fn count(&self, conflict: &Conflict) {
        for held in &conflict.held {
            let metrics = &self.context.metrics;
            metrics.conflict(conflict.kind, &held.field, &held.manager, conflict.decision);
        }
    }
}

#[cfg(test)]
mod baseline;
