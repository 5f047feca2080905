//! `backup create`: creates a MySQLBackup and follows it.

use api::{BackupPhase, MySQLBackup, MySQLBackupSpec, MySQLCluster, VerificationResult};
use clap::Args;
use kube::core::ObjectMeta;
use kube::{Resource, ResourceExt};
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::backups::backup_spec;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::{print_json, spec_and_status};
use crate::shared::progress::{Progress, follow, print_progress};

/// Arguments of `backup create`.
#[derive(Debug, Args)]
pub struct BackupCreateArgs {
    /// Name of the MySQLCluster
    pub cluster: String,
    /// Name of the MySQLBackup (default: the cluster's name and a random suffix)
    #[arg(long)]
    pub name: Option<String>,
    /// Exit once the MySQLBackup is created
    #[arg(long)]
    pub no_wait: bool,
}

pub(super) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &BackupCreateArgs,
) -> Result<ExitStatus, PluginError> {
    let objects = invocation.objects(backend);
    let cluster = objects.require_cluster(&args.cluster).await?;
    let request = build_request(&cluster, args.name.as_deref())?;
    let created = objects.create_new(&request).await?;
    let name = created.name_any();
    let message = format!(
        "Created MySQLBackup {name}. Check progress: kubectl katazuke backup list {} \
         {}",
        args.cluster,
        invocation.target_options()
    );
    print_progress(invocation, backend, out, &message).await?;
    if args.no_wait {
        if invocation.is_json() {
            print_json(out, &spec_and_status(&created)).await?;
        }
        return Ok(ExitStatus::Success);
    }
    follow(invocation, backend, out, &created, progress).await
}

/// Refuses a backup that would stay Pending until someone edits the cluster.
fn build_request(cluster: &MySQLCluster, name: Option<&str>) -> Result<MySQLBackup, PluginError> {
    backup_spec(cluster)?;
    let cluster_name = cluster.name_any();
    for (field, is_set) in [
        ("paused", cluster.spec.paused),
        ("offline", cluster.spec.offline),
    ] {
        if is_set {
            return Err(PluginError::refused(format!(
                "cannot back up {cluster_name} while it is {field}; set spec.{field} to false"
            )));
        }
    }
    Ok(MySQLBackup {
        metadata: ObjectMeta {
            name: name.map(str::to_owned),
            generate_name: name.is_none().then(|| format!("{cluster_name}-")),
            namespace: cluster.namespace(),
            // A request must not outlive its cluster and back up a later one with the same name.
            owner_references: cluster.owner_ref(&()).map(|owner| vec![owner]),
            ..ObjectMeta::default()
        },
        spec: MySQLBackupSpec {
            cluster: cluster_name,
        },
        status: None,
    })
}

fn progress(backup: &MySQLBackup) -> Progress {
    let Some(status) = &backup.status else {
        return Progress::Running("Waiting for the operator.".to_owned());
    };
    let name = backup.name_any();
    let message = status
        .message
        .clone()
        .unwrap_or_else(|| format!("The phase is {}.", status.phase));
    let verification = status.verification.as_ref().map(|it| it.result);
    match status.phase {
        BackupPhase::Pending | BackupPhase::Running => Progress::Running(message),
        BackupPhase::Succeeded if verification == Some(VerificationResult::Failed) => {
            Progress::Failed(format!(
                "MySQLBackup {name} may not be restorable. {message}"
            ))
        }
        BackupPhase::Succeeded => Progress::Succeeded(message),
        BackupPhase::Failed => Progress::Failed(format!("MySQLBackup {name} failed. {message}")),
    }
}
