//! `restore`: creates a MySQLCluster from another cluster's backups and follows it.
//!
//! Only the restore Job reads the store, so it decides whether the target can be reached.

mod image;
mod manifest;
mod replace;
mod target;

use api::{MySQLCluster, RESTORED, RestorePhase};
use kube::ResourceExt;
use manifests::names::conflicting_clusters;
use serde_json::{Value, json};
pub(crate) use target::NAME_LENGTH_MAX;
use tokio::io::AsyncWrite;

use crate::PluginError;
use crate::backend::{Backend, NamespacedName};
use crate::cli::RestoreArgs;
use crate::command::{Invocation, print_json, print_text};
use crate::exit::ExitStatus;
use crate::progress::{Operation, Progress, follow, print_progress};
use crate::status::{find_condition, is_ready};

/// The operator retries indefinitely. The plugin stops waiting after this many failed Jobs.
const FAILED_JOBS_MAX: u32 = 3;

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &RestoreArgs,
) -> Result<ExitStatus, PluginError> {
    let restore_target = target::parse(args, backend.now())?;
    let from = target::parse_source(args)?;
    if args.replace {
        let request = replace::Request::new(args, from, restore_target)?;
        return Box::pin(replace::run(invocation, backend, out, args, request)).await;
    }
    let Some(source) = find_cluster(backend, invocation.object_ref(from.name)).await? else {
        return Err(PluginError::not_found(format!(
            "MySQLCluster {} not found in namespace {}; to restore a deleted cluster, apply a \
             manifest with spec.restore (docs/guide/restore.md)",
            from.name, invocation.namespace
        )));
    };
    let image = match &args.image {
        Some(image) => image.clone(),
        // The status describes only the current cluster's backups.
        None if from
            .uid
            .is_some_and(|uid| source.uid().as_deref() != Some(uid)) =>
        {
            source.spec.image.clone()
        }
        None => image::select(backend, &source, &restore_target).await?,
    };
    let restore = target::with_source(restore_target, &source, from.uid)?;
    let (mut cluster, mut notes) = manifest::build(&source, args, restore);
    notes.extend(image::apply(&mut cluster.spec, &source, image));
    if args.dry_run {
        print_manifest(invocation, out, &cluster).await?;
        for note in &notes {
            backend.warn(note);
        }
        return Ok(ExitStatus::Success);
    }
    let target = invocation.object_ref(&args.name);
    check_name_is_free(backend, target).await?;
    let created = backend.create_cluster(&cluster).await?;
    let name = target.name;
    let options = invocation.target_options();
    let message = format!(
        "Created MySQLCluster {name}. Check progress: kubectl katazuke status {name} \
         {options}"
    );
    for line in std::iter::once(&message).chain(&notes) {
        print_progress(invocation, backend, out, line).await?;
    }
    if args.no_wait {
        if invocation.is_json() {
            print_json(out, &created.to_json()).await?;
        }
        return Ok(ExitStatus::Success);
    }
    let read = async || backend.get_cluster(target).await;
    follow(invocation, backend, out, &created, read).await
}

async fn print_manifest(
    invocation: &Invocation<'_>,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &MySQLCluster,
) -> Result<(), PluginError> {
    if invocation.is_json() {
        return print_json(out, cluster).await;
    }
    let text = serde_yaml_ng::to_string(cluster).map_err(|error| {
        PluginError::failed(format!("failed to serialize the MySQLCluster: {error}"))
    })?;
    print_text(out, &text).await
}

async fn find_cluster(
    backend: &impl Backend,
    target: NamespacedName<'_>,
) -> Result<Option<MySQLCluster>, PluginError> {
    match backend.get_cluster(target).await {
        Ok(cluster) => Ok(Some(cluster)),
        Err(error) if error.exit_status() == ExitStatus::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Refuses a name under which the restore could not start. The create request itself also fails
/// if the cluster exists.
pub(crate) async fn check_name_is_free(
    backend: &impl Backend,
    target: NamespacedName<'_>,
) -> Result<(), PluginError> {
    let name = target.name;
    if find_cluster(backend, target).await?.is_some() {
        return Err(PluginError::refused(format!(
            "MySQLCluster {name} already exists; choose another name, or add --replace to replace \
             its data"
        )));
    }
    for (other, service) in conflicting_clusters(name) {
        let other_ref = NamespacedName::new(target.namespace, &other);
        if find_cluster(backend, other_ref).await?.is_some() {
            return Err(PluginError::refused(format!(
                "{name} needs the Service {service}, which belongs to MySQLCluster {other}; \
                 choose another name"
            )));
        }
    }
    let pvcs = backend.list_pvcs(target).await?;
    if pvcs.is_empty() {
        return Ok(());
    }
    let pvcs: Vec<String> = pvcs.iter().map(ResourceExt::name_any).collect();
    Err(PluginError::refused(format!(
        "a deleted cluster named {name} left PVCs ({}), and a restore never overwrites them; \
         choose another name, or delete them if you no longer need their data",
        pvcs.join(", ")
    )))
}

impl Operation for MySQLCluster {
    fn progress(&self) -> Progress {
        let name = self.name_any();
        let status = self.status.as_ref();
        let why = status
            .and_then(|status| status.why.as_deref())
            .unwrap_or("Waiting for the operator.");
        let Some(restore) = status.and_then(|status| status.restore.as_ref()) else {
            return match (is_ready(self), &self.spec.restore) {
                (false, _) => Progress::Running(why.to_owned()),
                // spec.restore can only be removed after the restore has succeeded.
                (true, None) => Progress::Succeeded(format!("{name} is Ready.")),
                (true, Some(_)) => Progress::Failed(format!(
                    "The operator ignored spec.restore, so {name} is empty. Upgrade the operator, \
                     then restore under another name."
                )),
            };
        };
        let condition = find_condition(self, RESTORED);
        let message = condition.map_or(why, |it| it.message.as_str()).to_owned();
        let is_false = condition.is_some_and(|it| it.status == "False");
        let is_archive_stopped =
            condition.is_some_and(|it| it.reason == wire::backup::ARCHIVE_STOPPED);
        let failures = restore.failures.unwrap_or(0);
        match restore.phase {
            RestorePhase::Succeeded if is_ready(self) => {
                Progress::Succeeded(format!("{name} is Ready. {message}"))
            }
            RestorePhase::Succeeded => Progress::Running(format!("The data is restored. {why}")),
            RestorePhase::Failed if restore.retry_at.is_none() => Progress::Failed(message),
            RestorePhase::Failed if is_archive_stopped => Progress::Failed(message),
            RestorePhase::Failed if failures >= FAILED_JOBS_MAX => Progress::Failed(format!(
                "{message} {failures} attempts have failed. Correct the cause, or delete \
                 MySQLCluster {name} to cancel the restore."
            )),
            // The restored volume is gone, and the operator does not restore it again.
            RestorePhase::Initializing if is_false => Progress::Failed(message),
            RestorePhase::Pending
            | RestorePhase::Running
            | RestorePhase::Failed
            | RestorePhase::Initializing => Progress::Running(message),
        }
    }

    fn to_json(&self) -> Value {
        json!({"name": self.name_any(), "spec": self.spec, "status": self.status})
    }
}
