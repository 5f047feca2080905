//! `backup`: requests and lists backups. It reads only resources, never the store.

mod create;
mod list;

use api::{BackupSpec, MySQLCluster};
use kube::ResourceExt;
pub(crate) use list::format_summary;
use tokio::io::AsyncWrite;

use crate::PluginError;
use crate::backend::Backend;
use crate::cli::BackupCommand;
use crate::command::Invocation;
use crate::exit::ExitStatus;

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &BackupCommand,
) -> Result<ExitStatus, PluginError> {
    match args {
        BackupCommand::Create(args) => create::run(invocation, backend, out, args).await,
        BackupCommand::List { cluster } => list::run(invocation, backend, out, cluster).await,
    }
}

/// Returns `spec.backup`, or refuses a cluster without it.
pub(crate) fn backup_spec(cluster: &MySQLCluster) -> Result<&BackupSpec, PluginError> {
    cluster.spec.backup.as_ref().ok_or_else(|| {
        PluginError::refused(format!(
            "MySQLCluster {} has no backup store; set spec.backup.store (docs/guide/backup.md)",
            cluster.name_any()
        ))
    })
}
