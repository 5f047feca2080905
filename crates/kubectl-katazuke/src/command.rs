//! Subcommand dispatch and output helpers.

use clap::CommandFactory;
use clap_complete::Shell;
use serde::Serialize;
use tokio::io::{AsyncWrite, AsyncWriteExt};

use crate::backend::{Backend, NamespacedName};
use crate::cli::{Cli, Command, OutputFormat};
use crate::error::PluginError;
use crate::exit::ExitStatus;
use crate::fence::FenceState::{Fenced, Unfenced};
use crate::pause::PauseState::{Active, Paused};
use crate::text::{ColorMode, context_reminder, shell_word};
use crate::{
    adopt, backup, compare, credential, dashboard, delete, explain, fence, fleet, game_day, import,
    logs, maintenance, move_writes, mysql, pause, promote, rebuild, report, restart, restore,
    rolled_back, status, switchover, timeline, top, topology,
};

/// A parsed command line with the settings resolved from the environment.
#[derive(Debug)]
pub struct Invocation<'a> {
    pub cli: &'a Cli,
    /// The namespace from `--namespace` or the kubeconfig context.
    pub namespace: String,
    pub color: ColorMode,
}

impl Invocation<'_> {
    /// Keeps a suggested command in this context. It is empty or starts with a space.
    pub(crate) fn context_option(&self) -> String {
        self.option_for_context(self.cli.context.as_deref())
    }

    pub(crate) fn option_for_context(&self, context: Option<&str>) -> String {
        let file = self.cli.kubeconfig.as_deref();
        let file = file.map(|it| format!(" --kubeconfig {}", shell_word(&it.to_string_lossy())));
        let context = context.map(|it| format!(" --context {}", shell_word(it)));
        file.into_iter().chain(context).collect()
    }

    /// Keeps a suggested command in this namespace and context. Without the context, it could change
    /// a cluster of the same name elsewhere.
    pub(crate) fn target_options(&self) -> String {
        format!("--namespace {}{}", self.namespace, self.context_option())
    }

    pub(crate) fn object_ref<'a>(&'a self, name: &'a str) -> NamespacedName<'a> {
        NamespacedName::new(&self.namespace, name)
    }

    pub(crate) fn is_json(&self) -> bool {
        self.cli.output == OutputFormat::Json
    }
}

pub async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
) -> Result<ExitStatus, PluginError> {
    match &invocation.cli.command {
        Command::Status {
            cluster: Some(cluster),
            watch: false,
            operator_namespace,
            check,
            ..
        } => {
            status::run(
                invocation,
                backend,
                out,
                cluster,
                operator_namespace,
                *check,
            )
            .await
        }
        Command::Status {
            cluster,
            all_namespaces,
            watch,
            operator_namespace,
            check,
        } => {
            let scope = fleet::Scope {
                namespace: (!all_namespaces).then(|| invocation.namespace.clone()),
                name: cluster.clone(),
                operator_namespace: operator_namespace.clone(),
            };
            if *watch {
                Box::pin(fleet::watch(invocation, backend, out, &scope)).await
            } else {
                Box::pin(fleet::list(invocation, backend, out, &scope, *check)).await
            }
        }
        Command::Dashboard(args) => Box::pin(dashboard::run(invocation, backend, out, args)).await,
        Command::RolledBack(args) => rolled_back::run(invocation, backend, out, args).await,
        Command::Switchover(args) => switchover::run(invocation, backend, out, args).await,
        Command::Explain {
            cluster,
            operator_namespace,
        } => explain::run(invocation, backend, out, cluster, operator_namespace).await,
        Command::Topology {
            cluster,
            operator_namespace,
        } => topology::run(invocation, backend, out, cluster, operator_namespace).await,
        Command::Top(args) => top::run(invocation, backend, out, args).await,
        Command::Logs(args) => logs::run(invocation, backend, out, args).await,
        Command::Mysql(args) => mysql::run(invocation, backend, out, args).await,
        Command::Import(args) => import::run(invocation, backend, out, args).await,
        Command::Credential { cluster, format } => {
            credential::run(invocation, backend, out, cluster, *format).await
        }
        Command::Report {
            cluster,
            to,
            operator_namespace,
        } => {
            report::run(
                invocation,
                backend,
                out,
                cluster,
                to.as_deref(),
                operator_namespace,
            )
            .await
        }
        Command::Timeline { cluster } => timeline::run(invocation, backend, out, cluster).await,
        Command::Rebuild {
            cluster,
            instance,
            yes,
        } => rebuild::run(invocation, backend, out, cluster, instance, *yes).await,
        Command::Fence { cluster, instance } => {
            fence::run(invocation, backend, out, cluster, instance, Fenced).await
        }
        Command::Unfence { cluster, instance } => {
            fence::run(invocation, backend, out, cluster, instance, Unfenced).await
        }
        Command::Compare(args) => compare::run(invocation, backend, out, args).await,
        Command::Promote(args) => Box::pin(promote::run(invocation, backend, out, args)).await,
        Command::Move(args) => Box::pin(move_writes::run(invocation, backend, out, args)).await,
        Command::Restart { cluster } => restart::run(invocation, backend, out, cluster).await,
        Command::Maintenance(args) => maintenance::run(invocation, backend, out, args).await,
        Command::Pause { cluster } => pause::run(invocation, backend, out, cluster, Paused).await,
        Command::Resume { cluster } => pause::run(invocation, backend, out, cluster, Active).await,
        Command::Delete {
            cluster,
            dry_run,
            yes,
        } => {
            let desired = delete::DeleteMode::from_flags(*dry_run, *yes);
            delete::run(invocation, backend, out, cluster, desired).await
        }
        Command::Adopt(args) => adopt::run(invocation, backend, out, args).await,
        Command::Backup(args) => backup::run(invocation, backend, out, args).await,
        Command::Recover(args) => {
            Box::pin(crate::recover::run(invocation, backend, out, args)).await
        }
        Command::Restore(args) => restore::run(invocation, backend, out, args).await,
        Command::GameDay(args) => game_day::run(invocation, backend, out, args).await,
        Command::Completion { shell } => print_completion(*shell, out).await,
    }
}

pub(crate) async fn print_completion(
    shell: Shell,
    out: &mut (dyn AsyncWrite + Unpin),
) -> Result<ExitStatus, PluginError> {
    let mut script = Vec::new();
    let mut command = Cli::command();
    clap_complete::generate(shell, &mut command, "kubectl-katazuke", &mut script);
    write_and_flush(out, &script).await?;
    Ok(ExitStatus::Success)
}

pub(crate) async fn print_text(
    out: &mut (dyn AsyncWrite + Unpin),
    text: &str,
) -> Result<(), PluginError> {
    write_and_flush(out, text.as_bytes()).await
}

/// Prints text from the operator, whose suggested commands name no context.
pub(crate) async fn print_operator_text(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    text: &str,
) -> Result<(), PluginError> {
    print_text(out, text).await?;
    if let Some(reminder) = context_reminder(text, &invocation.context_option()) {
        backend.warn(&reminder);
    }
    Ok(())
}

pub(crate) async fn print_json(
    out: &mut (dyn AsyncWrite + Unpin),
    value: &impl Serialize,
) -> Result<(), PluginError> {
    let text = serde_json::to_string_pretty(value)
        .map_err(|error| PluginError::failed(format!("failed to encode JSON output: {error}")))?;
    print_text(out, &format!("{text}\n")).await
}

async fn write_and_flush(
    out: &mut (dyn AsyncWrite + Unpin),
    bytes: &[u8],
) -> Result<(), PluginError> {
    let failed = |error| PluginError::failed(format!("failed to write output: {error}"));
    out.write_all(bytes).await.map_err(failed)?;
    out.flush().await.map_err(failed)
}
