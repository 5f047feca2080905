//! act: performs what was planned. One match over everything Katazuke can do
//! to a cluster, no wildcard. Never decides, never retries: what did not work
//! is seen and planned again by the next pass.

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

use super::addresses::is_ours;
use super::error::ActError;
use super::observe::write_role;
use super::order::{self, Cluster};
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

/// What the actions of one pass rest on.
pub(super) struct Stage<'a> {
    /// Clients and metrics.
    pub context: &'a Context,
    /// The resource as read live.
    pub live: &'a MySQLCluster,
    /// The picture that was planned on.
    pub observed: &'a Observed,
    /// What it was judged to be.
    pub judgement: &'a Judgement,
    /// The agents.
    pub agents: &'a Agents,
    /// The last valid spec.
    pub valid: Option<&'a Valid>,
}

/// What became of one action.
pub(super) struct Performed<'a> {
    /// Which.
    pub action: &'a Action,
    /// What became of it.
    pub result: Result<Effect, ActError>,
    /// When it was answered.
    pub at: Instant,
}

impl Performed<'_> {
    /// The record was not stored as it was written, and will not be the next time.
    pub(super) fn is_unkept(&self) -> bool {
        matches!(
            self.result,
            Err(ActError::RecordNotWhole(_) | ActError::RecordRewritten(_))
        )
    }
}

/// The effect of an action that was answered.
pub(super) enum Effect {
    /// The record was written; this is the resource now.
    Recorded(Box<MySQLCluster>),
    /// The order was done.
    Done,
    /// The order was accepted.
    Started,
    /// The agent refused.
    Refused {
        /// Which precondition.
        gate: Refusal,
        /// Its sentence.
        message: String,
    },
    /// The agent tried and failed.
    Failed(String),
    /// The API server did it.
    Applied,
    /// The role label is as it should be.
    Labelled {
        /// The Pod's version with it.
        version: Option<String>,
        /// Other managers that held it; empty where none did.
        taken_from: String,
    },
    /// It was there already: the watch is behind.
    AsWanted,
}

/// In the log; the record itself is in the action.
impl std::fmt::Debug for Effect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Recorded(cluster) => write!(f, "Recorded({:?})", cluster.resource_version()),
            Self::Done => f.write_str("Done"),
            Self::Started => f.write_str("Started"),
            Self::Refused { gate, message } => write!(f, "Refused({gate:?}: {message})"),
            Self::Failed(message) => write!(f, "Failed({message})"),
            Self::Applied => f.write_str("Applied"),
            Self::Labelled {
                version,
                taken_from,
            } => write!(f, "Labelled({version:?} {taken_from})"),
            Self::AsWanted => f.write_str("AsWanted"),
        }
    }
}

/// Performs all actions at once; they are independent of each other.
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

/// R1: only over the very resource that was read. And whole: what a definition does not
/// know the API server would take out without a word, and the same would be written again
/// and again.
async fn write_record(stage: &Stage<'_>, record: &Record) -> Result<Effect, ActError> {
    let api = clusters(stage);
    let name = stage.live.name_any();
    let wanted = record::write(record);
    let from = serde_json::to_value(stored_in(stage.live)).unwrap_or_default();
    let to = serde_json::to_value(&wanted).unwrap_or_default();
    let Some(patch) = merge_patch(&from, &to) else {
        return Ok(Effect::Applied);
    };
    // The rest of the status is written when clients wait no longer. Until then it
    // would say what was before the failover.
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

/// The role label is a safety field: taken if another manager holds it.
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

/// The claim where it is missing, then the Pod. Both names are fixed, so that
/// the API server itself refuses a second one.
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
            what: format!("Pod {}", pod.name_any()),
            source,
        }),
    }
}

/// The Pod of that name that no watch shows: the watch is behind, or the Pod lost
/// the labels by which it is found, which are put back.
async fn find_again(stage: &Stage<'_>, api: &Api<Pod>, wanted: &Pod) -> Result<Effect, ActError> {
    let name = wanted.name_any();
    let failed = |source| ActError::Create {
        what: format!("Pod {name}"),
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

/// Applied, so that the same manager may change it later; one that exists is
/// left as it is, whoever made it: it may hold data.
async fn ensure_claim(
    stage: &Stage<'_>,
    valid: &Valid,
    ordinal: Ordinal,
    generation: u32,
) -> Result<(), ActError> {
    let claim = valid.claim(ordinal, generation);
    let name = claim.name_any();
    let failed = |source| ActError::Create {
        what: format!("claim {name}"),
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

/// One that is on its way out takes its data along. What another resource of
/// this name left joins no cluster that serves, unless the record names the
/// instance: a status that was restored goes on with the volumes that it is about.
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
    // Data that is in nobody's way is looked at, but not in place of what is adopted.
    let unsaid = record.primary.is_none() && stage.live.spec.adopt.is_none();
    match volumes::is_of(stage.live, claim) || recorded || unsaid {
        true => Ok(()),
        false => Err(ActError::AnotherClaim { name }),
    }
}

/// Only the very Pod that was observed, as it is now.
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
        // It changed since it was read: the next pass reads it again.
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
