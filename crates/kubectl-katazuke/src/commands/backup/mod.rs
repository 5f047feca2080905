//! `backup`: requests, lists, searches and deletes backups. The plugin itself never reads the store.

mod create;
mod former;
mod list;
mod references;
mod search;

use clap::Subcommand;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;

/// Subcommands of `backup`.
#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Take a backup now and wait for it. Exits with code 1 if it or its verification fails
    Create(create::BackupCreateArgs),
    /// List the newest backups, unfinished and failed MySQLBackups, and the restorable window
    List {
        /// Name of the MySQLCluster
        cluster: String,
    },
    /// Find transactions in the archived binary logs, and print the commands that undo them
    Search(search::BackupSearchArgs),
    /// List what deleted and replaced clusters have left in a store
    ListFormer(former::ListFormerArgs),
    /// Permanently delete the backups and binary logs of a former cluster
    DeleteFormer(former::DeleteFormerArgs),
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &BackupCommand,
) -> Result<ExitStatus, PluginError> {
    match args {
        BackupCommand::Create(args) => create::run(invocation, backend, out, args).await,
        BackupCommand::List { cluster } => list::run(invocation, backend, out, cluster).await,
        BackupCommand::ListFormer(args) => {
            Box::pin(former::list(invocation, backend, out, args)).await
        }
        BackupCommand::DeleteFormer(args) => {
            Box::pin(former::delete(invocation, backend, out, args)).await
        }
        BackupCommand::Search(args) => Box::pin(search::run(invocation, backend, out, args)).await,
    }
}
