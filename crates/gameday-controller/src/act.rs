//! Executes planned actions. Status updates, deletions and injections carry a resource version or
//! UID precondition, so a delayed or repeated action has no effect.

use api::{GameDay, GameDayRun, GameDayRunSpec, GameDayRunStatus, GameDayStatus};
use gameday::Action;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::api::{DeleteParams, ObjectMeta, Patch, PatchParams, PostParams, Preconditions};
use kube::core::Status;
use kube::{Api, Resource, ResourceExt};
use manifests::names;
use serde_json::json;
use verify::Account;
use wire::layout::TLS_CA;
use wire::{FaultRequest, Outcome};

use crate::agents::text;
use crate::context::Context;
use crate::error::{ActError, ApiError};
use crate::events::{Happening, Reason};
use crate::observe::{FINALIZER, World};
use crate::operator;
use crate::report;
use crate::writers::Target;

/// The field manager name in `managedFields`.
pub(crate) const MANAGER: &str = "katazuke-gameday";

/// The resource that an action was planned for.
#[derive(Clone, Copy)]
pub(crate) enum Whose<'w> {
    Day(&'w GameDay),
    Run(&'w World),
}

impl<'w> Whose<'w> {
    fn day(self, step: &'static str) -> Result<&'w GameDay, ActError> {
        match self {
            Self::Day(day) => Ok(day),
            Self::Run(_) => Err(ActError::Misplaced(step)),
        }
    }

    fn run(self, step: &'static str) -> Result<&'w World, ActError> {
        match self {
            Self::Run(world) => Ok(world),
            Self::Day(_) => Err(ActError::Misplaced(step)),
        }
    }
}

/// Executes an action and returns the events to publish.
pub(crate) async fn act(
    context: &Context,
    whose: Whose<'_>,
    action: &Action,
) -> Result<Vec<Happening>, ActError> {
    context.term.check()?;
    match action {
        Action::CreateRun { name, spec } => {
            create_run(context, whose.day("CreateRun")?, name, spec).await
        }
        Action::DeleteRun { name, uid } => {
            delete_run(context, whose.day("DeleteRun")?, name, uid).await
        }
        Action::RecordDay(status) => record_day(context, whose.day("RecordDay")?, status).await,
        Action::Record(status) => record(context, whose.run("Record")?, status).await,
        Action::Hold => hold(context, whose.run("Hold")?, Held::Yes).await,
        Action::LetGo => let_go(context, whose.run("LetGo")?).await,
        Action::StartWriter => start_writer(context, whose.run("StartWriter")?).await,
        Action::Compare => compare(context, whose.run("Compare")?).await,
        Action::DeletePod { instance, uid } => {
            delete_pod(context, whose.run("DeletePod")?, instance, uid).await
        }
        Action::EvictPod { instance, uid } => {
            evict_pod(context, whose.run("EvictPod")?, instance, uid).await
        }
        Action::Inject {
            instance,
            injection,
        } => {
            let request = FaultRequest::Inject(injection.clone());
            tell_agent(whose.run("Inject")?, instance, request).await
        }
        Action::Undo { instance } => {
            tell_agent(whose.run("Undo")?, instance, FaultRequest::Undo).await
        }
        Action::AskOperator(injection) => {
            operator::ask(context, Some(injection)).await?;
            Ok(Vec::new())
        }
        // If the ConfigMap was deleted, there is no request to withdraw.
        Action::ReleaseOperator => {
            unless_gone(operator::ask(context, None).await)?;
            Ok(Vec::new())
        }
    }
}

type Done = Result<Vec<Happening>, ActError>;

/// Request parameters with the controller's field manager.
pub(crate) fn by_us() -> PostParams {
    PostParams {
        field_manager: Some(MANAGER.to_owned()),
        ..PostParams::default()
    }
}

fn of_uid(uid: &str) -> DeleteParams {
    DeleteParams::default().preconditions(Preconditions {
        uid: Some(uid.to_owned()),
        resource_version: None,
    })
}

/// Treats an object that was already deleted or replaced as success.
fn unless_gone(deleted: Result<(), ApiError>) -> Result<(), ApiError> {
    match deleted {
        Err(error) if error.is_gone() || error.is_conflict() => Ok(()),
        deleted => deleted,
    }
}

async fn create_run(context: &Context, day: &GameDay, name: &str, spec: &GameDayRunSpec) -> Done {
    let runs: Api<GameDayRun> = in_namespace_of(context, day);
    let mut run = GameDayRun::new(name, spec.clone());
    run.metadata = ObjectMeta {
        name: Some(name.to_owned()),
        owner_references: day.controller_owner_ref(&()).map(|owner| vec![owner]),
        ..ObjectMeta::default()
    };
    let created = runs.create(&by_us(), &run).await;
    match created.map_err(ApiError::of("create", "GameDayRun", name)) {
        Ok(_) => {
            let note = format!("Created scheduled run {name}.");
            Ok(vec![Happening::new(Reason::RunCreated, note)])
        }
        // An earlier attempt created the run, but its response was lost.
        Err(error) if error.is_conflict() => Ok(Vec::new()),
        Err(error) => Err(error.into()),
    }
}

async fn delete_run(context: &Context, day: &GameDay, name: &str, uid: &str) -> Done {
    let runs: Api<GameDayRun> = in_namespace_of(context, day);
    let deleted = runs.delete(name, &of_uid(uid)).await.map(drop);
    unless_gone(deleted.map_err(ApiError::of("delete", "GameDayRun", name)))?;
    let note = format!("Deleted run {name} and its report to stay within spec.historyLimit.");
    Ok(vec![Happening::new(Reason::RunDeleted, note)])
}

async fn record_day(context: &Context, day: &GameDay, status: &GameDayStatus) -> Done {
    let days: Api<GameDay> = in_namespace_of(context, day);
    let mut next = day.clone();
    next.status = Some(status.clone());
    let name = day.name_any();
    let written = days.replace_status(&name, &by_us(), &next).await;
    written.map_err(ApiError::of("update the status of", "GameDay", &name))?;
    Ok(Vec::new())
}

/// Updates the status only if the observed resource version is still current.
async fn record(context: &Context, world: &World, status: &GameDayRunStatus) -> Done {
    let runs: Api<GameDayRun> = in_namespace_of(context, &world.run);
    let mut next = world.run.clone();
    next.status = Some(status.clone());
    let name = world.run.name_any();
    let written = runs.replace_status(&name, &by_us(), &next).await;
    written.map_err(ApiError::of("update the status of", "GameDayRun", &name))?;
    Ok(Vec::new())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Held {
    Yes,
    No,
}

async fn hold(context: &Context, world: &World, held: Held) -> Done {
    let run = &world.run;
    let others = run.finalizers().iter().filter(|one| *one != FINALIZER);
    let mut finalizers: Vec<&str> = others.map(String::as_str).collect();
    if held == Held::Yes {
        finalizers.push(FINALIZER);
    }
    let name = run.name_any();
    let patch = json!({"metadata": {
        "uid": run.uid(),
        "resourceVersion": run.resource_version(),
        "finalizers": finalizers,
    }});
    let runs: Api<GameDayRun> = in_namespace_of(context, run);
    let by_us = PatchParams {
        field_manager: Some(MANAGER.to_owned()),
        ..PatchParams::default()
    };
    let patched = runs.patch(&name, &by_us, &Patch::Merge(patch)).await;
    patched.map_err(ApiError::of(
        "update the finalizers of",
        "GameDayRun",
        &name,
    ))?;
    Ok(Vec::new())
}

/// Stores the report, drops the test tables and removes the finalizer. A rejected report or a
/// failed drop does not block the run; the next run drops any leftover tables.
async fn let_go(context: &Context, world: &World) -> Done {
    let mut news = Vec::new();
    match report::keep(context, &world.run).await {
        Err(error) if error.is_refused() => {
            let note = format!("The report is available only in the run's status: {error}");
            news.push(Happening::new(Reason::ReportNotKept, note));
        }
        kept => kept?,
    }
    let uid = &world.seen.run.uid;
    let target = target(context, world).await;
    context.writers.forget(uid);
    let left = match target {
        Ok(target) => context.writers.remove_tables(target).await,
        // A missing Secret means that the cluster and its tables were deleted.
        Err(ActError::Api(error)) if error.is_gone() => Ok(()),
        Err(error) => Err(error.to_string()),
    };
    hold(context, world, Held::No).await?;
    if let Err(why) = left {
        let cluster = &world.run.spec.run.cluster;
        let note = format!(
            "Failed to drop the katazuke_gameday_* tables in cluster {cluster}, so they remain \
             until its next game day: {why}"
        );
        news.push(Happening::new(Reason::TablesLeft, note));
    }
    Ok(news)
}

/// Epochs start at 1. Returns `None` if the cluster is unreadable or has no HA record yet.
fn epoch(world: &World) -> Option<u64> {
    let cluster = world.seen.cluster.as_ref()?;
    (cluster.epoch > 0).then_some(cluster.epoch)
}

async fn start_writer(context: &Context, world: &World) -> Done {
    let target = target(context, world).await?;
    let epoch = epoch(world);
    context.writers.start(&world.seen.run.uid, target, epoch);
    Ok(Vec::new())
}

async fn compare(context: &Context, world: &World) -> Done {
    let uid = &world.seen.run.uid;
    let target = match target(context, world).await {
        Ok(target) => Some(target),
        Err(ActError::Api(error)) if !error.is_gone() && !error.is_forbidden() => {
            return Err(error.into());
        }
        Err(error) => {
            tracing::warn!(%error, "failed to read the application credentials");
            None
        }
    };
    let epoch = epoch(world);
    // The instance count of an unreadable cluster is unknown, so keep the previous target.
    let now = target.as_ref().filter(|_| epoch.is_some());
    if context.writers.compare(uid, epoch, now) {
        return Ok(Vec::new());
    }
    if let Some(target) = target {
        context.writers.recall(uid, target);
    } else {
        tracing::warn!(
            run = uid,
            "no credentials; discarding the write history unverified"
        );
        context.writers.forget(uid);
    }
    Ok(Vec::new())
}

/// Reads the test writer's connection settings. It connects as the application user.
async fn target(context: &Context, world: &World) -> Result<Target, ActError> {
    let cluster = &world.run.spec.run.cluster;
    let name = names::app_secret(cluster);
    let secrets: Api<Secret> = in_namespace_of(context, &world.run);
    let secret = secrets.get(&name).await;
    let secret = secret.map_err(ApiError::of("read", "Secret", &name))?;
    // A user-provided application Secret may have no CA certificate, or a different one.
    let trust = names::game_day_secret(cluster);
    let trusted = secrets.get_opt(&trust).await;
    let trusted = trusted.map_err(ApiError::of("read", "Secret", &trust))?;
    let part = |part: &'static str| match text(&secret, part) {
        missing if missing.is_empty() => Err(ActError::Account {
            secret: name.clone(),
            part,
        }),
        text => Ok(text),
    };
    let instances = world.seen.cluster.as_ref();
    let instances = instances.map_or(0, |cluster| cluster.instances.len());
    Ok(Target {
        namespace: world.run.namespace().unwrap_or_default(),
        cluster: cluster.clone(),
        instances: u32::try_from(instances).unwrap_or_default(),
        account: Account {
            user: part("user")?,
            password: part("password")?,
        },
        database: part("database")?,
        authority: match trusted {
            Some(trusted) => text(&trusted, TLS_CA),
            None => part(TLS_CA)?,
        },
    })
}

async fn delete_pod(context: &Context, world: &World, instance: &str, uid: &str) -> Done {
    let pods: Api<Pod> = in_namespace_of(context, &world.run);
    let deleted = pods.delete(instance, &of_uid(uid)).await.map(drop);
    unless_gone(deleted.map_err(ApiError::of("delete", "Pod", instance)))?;
    Ok(Vec::new())
}

/// Evicts a Pod as a node drain does. A PodDisruptionBudget rejection is retried until the
/// injection times out.
///
/// Avoids kube's `evict`: version 5 sends `delete_options` instead of `deleteOptions`, so the API
/// server would ignore the UID precondition.
async fn evict_pod(context: &Context, world: &World, instance: &str, uid: &str) -> Done {
    let pods: Api<Pod> = in_namespace_of(context, &world.run);
    let eviction = json!({
        "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": instance},
        "deleteOptions": {"preconditions": {"uid": uid}},
    });
    let by_us = by_us();
    let evicted = pods.create_subresource("eviction", instance, &by_us, &eviction);
    let evicted = evicted.await.map(|_: Status| ());
    match evicted.map_err(ApiError::of("evict", "Pod", instance)) {
        Err(error) if error.is_put_off() => Ok(vec![Happening::new(
            Reason::FaultRefused,
            format!("The eviction was rejected and will be retried: {error}"),
        )]),
        evicted => {
            unless_gone(evicted)?;
            Ok(Vec::new())
        }
    }
}

async fn tell_agent(world: &World, instance: &str, request: FaultRequest) -> Done {
    let told = world.agents.tell(instance, &request).await;
    let reply = told.map_err(|source| ActError::Agent {
        instance: instance.to_owned(),
        source,
    })?;
    let why = match reply.outcome {
        Outcome::Done | Outcome::Started => return Ok(Vec::new()),
        Outcome::Refused { message, .. } | Outcome::Failed { message } => message,
    };
    let note = format!("The agent of {instance} failed to inject or revert a fault: {why}");
    Ok(vec![Happening::new(Reason::FaultRefused, note)])
}

fn in_namespace_of<K, O>(context: &Context, object: &O) -> Api<K>
where
    K: Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()>,
    O: ResourceExt,
{
    let namespace = object.namespace().unwrap_or_default();
    Api::namespaced(context.client.clone(), &namespace)
}
