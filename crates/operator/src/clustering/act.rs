//! Executes planned actions against agents and the Kubernetes API.
//!
//! Failed actions are not retried here: the next pass observes the result and plans again.

use api::{HaRecord, MySQLCluster};
use futures::future::join_all;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use katazuke_core::observed::Role;
use katazuke_core::record::{Ordinal, Record};
use katazuke_core::{Action, Directive, Judgement, Observed, Situation};
use kube::api::{DeleteParams, Patch, PatchParams, PostParams, Preconditions};
use kube::{Api, ResourceExt};
use manifests::{FieldManager, OnConflict, names};
use serde_json::json;
use tokio::time::Instant;
use wire::{Outcome, Refusal};

use super::error::ActError;
use super::observe::write_role;
use super::order::{self, Cluster};
use super::ownership::is_ours;
use super::pvc_usage::is_of;
use super::record;
use super::volumes::{self, Which};
use crate::agents::{Agents, OrderError};
use crate::context::{Context, reference};
use crate::definition::Unknown;
use crate::endpoints::Lead;
use crate::merge::merge_patch;
use crate::metrics::{ActLabels, OrderLabels};
use crate::resources::Valid;
use crate::writes::Object;
use crate::{relabel, routing};

/// The inputs shared by all actions of one pass.
pub(super) struct Stage<'a> {
    /// Clients and metrics.
    pub context: &'a Context,
    /// The MySQLCluster as read from the API server, bypassing the cache.
    pub live: &'a MySQLCluster,
    /// The snapshot on which the plan is based.
    pub observed: &'a Observed,
    pub judgement: &'a Judgement,
    pub agents: &'a Agents,
    /// The last valid spec.
    pub valid: Option<&'a Valid>,
}

/// An action and its result.
pub(super) struct Performed<'a> {
    pub action: &'a Action,
    pub result: Result<Effect, ActError>,
    /// When the action finished.
    pub at: Instant,
}

impl Performed<'_> {
    /// Whether the CRD schema or a webhook prevents storing the HA record unchanged. An immediate
    /// retry would fail the same way.
    pub(super) fn is_unkept(&self) -> bool {
        matches!(
            self.result,
            Err(ActError::RecordNotWhole(_) | ActError::RecordRewritten(_))
        )
    }
}

/// The outcome of an action that received a response.
pub(super) enum Effect {
    /// The HA record was written. Holds the updated MySQLCluster.
    Recorded(Box<MySQLCluster>),
    /// The agent completed the command.
    Done,
    /// The agent started the command in the background.
    Started,
    /// The agent rejected the command.
    Refused {
        /// The precondition that failed.
        gate: Refusal,
        message: String,
    },
    /// The command failed on the agent.
    Failed(String),
    /// The API server applied the change.
    Applied,
    /// The role label was set.
    Labelled {
        /// The Pod's resource version after the update.
        version: Option<String>,
        /// The field managers that previously owned the label, if any.
        taken_from: String,
    },
    /// Nothing was changed, usually because the cache was stale.
    AsWanted,
}

impl std::fmt::Display for Effect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Recorded(cluster) => {
                let version = cluster.resource_version().unwrap_or_default();
                write!(f, "HA record written (resourceVersion {version})")
            }
            Self::Done => f.write_str("done"),
            Self::Started => f.write_str("started"),
            Self::Refused { gate, message } => write!(f, "rejected ({gate}): {message}"),
            Self::Failed(message) => write!(f, "failed: {message}"),
            Self::Applied => f.write_str("applied"),
            Self::Labelled {
                version,
                taken_from,
            } => {
                let version = version.as_deref().unwrap_or_default();
                write!(f, "role label set (resourceVersion {version})")?;
                if !taken_from.is_empty() {
                    write!(f, ", previously managed by {taken_from}")?;
                }
                Ok(())
            }
            Self::AsWanted => f.write_str("unchanged"),
        }
    }
}

/// Executes the actions concurrently. The actions of a plan are independent.
pub(super) async fn act<'a>(stage: &Stage<'_>, actions: &'a [Action]) -> Vec<Performed<'a>> {
    join_all(actions.iter().map(|action| async move {
        let result = perform(stage, action).await;
        Performed {
            action,
            result,
            at: Instant::now(),
        }
    }))
    .await
}

async fn perform(stage: &Stage<'_>, action: &Action) -> Result<Effect, ActError> {
    match action {
        Action::Record(record) => write_record(stage, record).await,
        Action::Order {
            to,
            uuid,
            directive,
        } => give(stage, *to, *uuid, directive).await,
        Action::Role { of, role } => set_role(stage, *of, *role).await,
        Action::LeadWriters { to } => lead_writers(stage, *to).await,
        Action::CreateInstance {
            ordinal,
            generation,
        } => create(stage, *ordinal, *generation).await,
        Action::DeletePod {
            ordinal,
            uid,
            why: _,
        } => delete(stage, *ordinal, uid).await,
        Action::KeepVolume {
            ordinal,
            generation,
            uid,
            gtids,
            why,
        } => {
            let which = which(*ordinal, *generation, uid);
            volumes::keep(stage, &which, gtids.as_ref(), why).await
        }
        Action::UseVolume {
            ordinal,
            generation,
            uid,
        } => volumes::use_again(stage, &which(*ordinal, *generation, uid)).await,
        Action::DeleteVolume(deletable) => volumes::delete(stage, deletable).await,
    }
}

fn which(ordinal: Ordinal, generation: u32, uid: &str) -> Which<'_> {
    Which {
        ordinal,
        generation,
        uid,
    }
}

/// Writes the HA record with compare-and-swap on the resource version (R1).
///
/// Field validation is strict. Otherwise an outdated CRD would silently prune unknown fields and
/// the operator would repeat the write forever.
async fn write_record(stage: &Stage<'_>, record: &Record) -> Result<Effect, ActError> {
    let api = clusters(stage);
    let name = stage.live.name_any();
    let wanted = record::write(record);
    let from = serde_json::to_value(stored_in(stage.live)).unwrap_or_default();
    let to = serde_json::to_value(&wanted).unwrap_or_default();
    let Some(patch) = merge_patch(&from, &to) else {
        return Ok(Effect::Applied);
    };
    // Full status updates are deferred during a failover. Include the situation here so that it
    // does not show the state before the failover.
    let Judgement { situation, why } = stage.judgement;
    let status = match *situation == Situation::FailingOver {
        true => json!({"ha": patch, "situation": situation.word(), "why": why}),
        false => json!({"ha": patch}),
    };
    let patch = json!({
        "metadata": {"resourceVersion": stage.live.resource_version()},
        "status": status,
    });
    let params = PatchParams {
        field_manager: Some(FieldManager::Status.name().to_owned()),
        ..PatchParams::default()
    };
    let params = params.validation_strict();
    match api.patch_status(&name, &params, &Patch::Merge(patch)).await {
        Ok(cluster) if stored_in(&cluster) == Some(&wanted) => {
            Ok(Effect::Recorded(Box::new(cluster)))
        }
        Ok(cluster) => Err(ActError::RecordRewritten(Box::new(cluster))),
        Err(kube::Error::Api(status)) if status.code == 409 => Err(ActError::RecordConflict),
        Err(kube::Error::Api(status)) => Err(match Unknown::refused(&status.message) {
            Some(unknown) => ActError::RecordNotWhole(unknown),
            None => ActError::WriteRecord(kube::Error::Api(status)),
        }),
        Err(error) => Err(ActError::WriteRecord(error)),
    }
}

fn stored_in(cluster: &MySQLCluster) -> Option<&HaRecord> {
    cluster.status.as_ref()?.ha.as_ref()
}

async fn give(
    stage: &Stage<'_>,
    to: Ordinal,
    uuid: Option<gtid::Uuid>,
    directive: &Directive,
) -> Result<Effect, ActError> {
    let cluster = Cluster {
        name: &stage.observed.cluster,
        namespace: &stage.live.namespace().unwrap_or_default(),
        uid: stage.live.metadata.uid.as_deref().unwrap_or_default(),
    };
    let order = order::order(&cluster, stage.observed, to, uuid, directive);
    let handle = stage.agents.handle(to).ok_or(OrderError::NoLink(to))?;
    let asked = Instant::now();
    let reply = handle.order(&order, order::bound(directive)).await;
    let metrics = &stage.context.metrics;
    let act = directive.name();
    let took = metrics.order.get_or_create(&ActLabels { act });
    took.observe(asked.elapsed().as_secs_f64());
    let outcome = outcome_label(reply.as_ref().ok().map(|reply| &reply.outcome));
    metrics
        .orders
        .get_or_create(&OrderLabels { act, outcome })
        .inc();
    Ok(match reply?.outcome {
        Outcome::Done => Effect::Done,
        Outcome::Started => Effect::Started,
        Outcome::Refused { refusal, message } => Effect::Refused {
            gate: refusal,
            message,
        },
        Outcome::Failed { message } => Effect::Failed(message),
    })
}

/// The `outcome` metric label; `None` means that the agent did not reply.
pub(super) fn outcome_label(outcome: Option<&Outcome>) -> &'static str {
    match outcome {
        Some(Outcome::Done) => "done",
        Some(Outcome::Started) => "started",
        Some(Outcome::Refused { .. }) => "refused",
        Some(Outcome::Failed { .. }) => "failed",
        None => "unreachable",
    }
}

/// Sets the role label. It routes client traffic, so field ownership is forced.
async fn set_role(stage: &Stage<'_>, of: Ordinal, role: Option<Role>) -> Result<Effect, ActError> {
    let api: Api<Pod> = namespaced(stage);
    let name = stage.observed.name(of);
    let pod = stage
        .observed
        .instances
        .get(&of)
        .and_then(|instance| instance.pod.present());
    let Some(pod) = pod else {
        return Err(ActError::AnotherPod);
    };
    let metrics = &stage.context.metrics;
    let seen = Object {
        resource: "pods".to_owned(),
        namespace: stage.live.namespace().unwrap_or_default(),
        name: name.clone(),
    };
    if metrics.writes.no_room_for(&seen, Instant::now()).is_some() {
        let namespace = seen.namespace;
        return Err(ActError::LabelledTooOften { namespace, name });
    }
    let labelled = routing::label(&api, (&name, &pod.uid), write_role(role)).await;
    let routing::Labelled {
        taken_from,
        version,
    } = labelled.map_err(ActError::SetRole)?;
    for manager in &taken_from {
        metrics.conflict("Pod", routing::FIELD, manager, OnConflict::Take);
    }
    Ok(Effect::Labelled {
        version,
        taken_from: taken_from.join(", "),
    })
}

async fn lead_writers(stage: &Stage<'_>, to: Option<Ordinal>) -> Result<Effect, ActError> {
    let lead = Lead {
        client: &stage.context.client,
        writes: &stage.context.metrics.writes,
        namespace: &stage.live.namespace().unwrap_or_default(),
        service: &names::primary_service(&stage.observed.cluster),
    };
    let done = match to {
        Some(to) => {
            let pod = stage.observed.instances.get(&to);
            let pod = pod.and_then(|instance| instance.pod.present());
            let pod = pod.ok_or(ActError::AnotherPod)?;
            lead.to(&stage.observed.name(to), &pod.uid).await?
        }
        None => lead.to_nobody().await?,
    };
    Ok(match done {
        true => Effect::Applied,
        false => Effect::AsWanted,
    })
}

/// Creates the PVC if it is missing, then the Pod. The names are deterministic, so the API server
/// rejects duplicates.
async fn create(stage: &Stage<'_>, ordinal: Ordinal, generation: u32) -> Result<Effect, ActError> {
    let valid = stage.valid.ok_or(ActError::NoValidSpec)?;
    let params = PostParams {
        field_manager: Some(FieldManager::Pods.name().to_owned()),
        ..PostParams::default()
    };
    ensure_claim(stage, valid, ordinal, generation).await?;
    let pod = valid.pod(ordinal, generation);
    let api: Api<Pod> = namespaced(stage);
    match api.create(&params, &pod).await {
        Ok(_) => Ok(Effect::Applied),
        Err(kube::Error::Api(status)) if status.reason == "AlreadyExists" => {
            find_again(stage, &api, &pod).await
        }
        Err(source) => Err(ActError::Create {
            object: format!("Pod {}", pod.name_any()),
            source,
        }),
    }
}

/// Handles a Pod that exists but is not cached. Either the cache is stale, or the Pod lost its
/// selector labels, which are then restored.
async fn find_again(stage: &Stage<'_>, api: &Api<Pod>, wanted: &Pod) -> Result<Effect, ActError> {
    let name = wanted.name_any();
    let failed = |source| ActError::Create {
        object: format!("Pod {name}"),
        source,
    };
    let Some(live) = api.get_opt(&name).await.map_err(failed)? else {
        return Ok(Effect::AsWanted);
    };
    let uid = stage.live.metadata.uid.as_deref().unwrap_or_default();
    if live.metadata.deletion_timestamp.is_some() {
        return Ok(Effect::AsWanted);
    }
    if !is_ours(&live, uid) {
        return Err(ActError::ForeignPod { name });
    }
    let happening = relabel::put_back(api, &live, wanted.labels()).await;
    if let Some(happening) = happening.map_err(failed)? {
        stage.context.voice.tell(&reference(stage.live), happening);
    }
    Ok(Effect::AsWanted)
}

/// Creates the PVC with server-side apply, so that the same field manager can update it later. An
/// existing PVC may hold data and is left unchanged.
async fn ensure_claim(
    stage: &Stage<'_>,
    valid: &Valid,
    ordinal: Ordinal,
    generation: u32,
) -> Result<(), ActError> {
    let claim = valid.claim(ordinal, generation);
    let name = claim.name_any();
    let failed = |source| ActError::Create {
        object: format!("PVC {name}"),
        source,
    };
    let api: Api<PersistentVolumeClaim> = namespaced(stage);
    if let Some(present) = api.get_opt(&name).await.map_err(failed)? {
        return may_be_used(stage, ordinal, &present);
    }
    let params = PatchParams::apply(FieldManager::Volumes.name());
    let claim = volumes::with_room(stage, claim).await.map_err(failed)?;
    let claim = crate::resources::wire_value(&claim);
    api.patch(&name, &params, &Patch::Apply(&claim))
        .await
        .map_err(failed)?;
    Ok(())
}

/// Rejects a terminating PVC, whose data is about to be lost, and a PVC from an earlier cluster of
/// the same name. The latter is allowed if the HA record lists the instance, so that a restored
/// status can continue with its original volumes.
fn may_be_used(
    stage: &Stage<'_>,
    ordinal: Ordinal,
    claim: &PersistentVolumeClaim,
) -> Result<(), ActError> {
    let name = claim.name_any();
    if claim.metadata.deletion_timestamp.is_some() {
        return Err(ActError::ClaimEnds { name });
    }
    let record = &stage.observed.record;
    let recorded = record.acker(ordinal).is_some() || record.primary_ordinal() == Some(ordinal);
    // Before bootstrap, any PVC may be mounted for inspection unless `spec.adopt` is set.
    let unsaid = record.primary.is_none() && stage.live.spec.adopt.is_none();
    match is_of(stage.live, claim) || recorded || unsaid {
        true => Ok(()),
        false => Err(ActError::AnotherClaim { name }),
    }
}

/// Deletes the Pod if it still has the observed UID.
async fn delete(stage: &Stage<'_>, ordinal: Ordinal, uid: &str) -> Result<Effect, ActError> {
    let api: Api<Pod> = namespaced(stage);
    let name = stage.observed.name(ordinal);
    let Some(pod) = api.get_opt(&name).await.map_err(ActError::Delete)? else {
        return Ok(Effect::Applied);
    };
    if pod.uid().as_deref() != Some(uid) {
        return Err(ActError::AnotherPod);
    }
    volumes::none_ends_unseen(stage, ordinal, &pod).await?;
    let params = DeleteParams::default().preconditions(Preconditions {
        uid: pod.uid(),
        resource_version: pod.resource_version(),
    });
    match api.delete(&name, &params).await {
        Ok(_) => Ok(Effect::Applied),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(Effect::Applied),
        // The Pod changed after it was read. The next pass retries.
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(Effect::AsWanted),
        Err(error) => Err(ActError::Delete(error)),
    }
}

fn clusters(stage: &Stage<'_>) -> Api<MySQLCluster> {
    let namespace = stage.live.namespace().unwrap_or_default();
    Api::namespaced(stage.context.client.clone(), &namespace)
}

pub(super) fn namespaced<K>(stage: &Stage<'_>) -> Api<K>
where
    K: kube::Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>,
{
    let namespace = stage.live.namespace().unwrap_or_default();
    Api::namespaced(stage.context.client.clone(), &namespace)
}
