//! `gameday`: creates, stops and reports on game day runs. The game day controller injects the
//! faults, and only if both the cluster and its namespace have opted in.

mod allow;
mod report;
mod run;
mod stop;

use api::{GameDayRun, RunPhase};
use clap::Subcommand;
use kube::ResourceExt;
use manifests::OPERATOR_NAMESPACE;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::objects::{Kind, Objects};

/// Subcommands of `gameday`.
#[derive(Debug, Subcommand)]
pub enum GameDayCommand {
    /// Run a GameDay now, regardless of its schedule. This injects real faults into the cluster
    Run {
        /// Name of the GameDay
        game_day: String,
        /// Run only this drill
        #[arg(long)]
        drill: Option<String>,
        /// Random seed for choosing replicas; reuse a run's seed to target the same ones
        #[arg(long, allow_negative_numbers = true)]
        seed: Option<i64>,
    },
    /// Stop active runs, revert their faults and keep their reports
    Stop {
        /// Name of a GameDayRun or GameDay (default: all runs in the namespace)
        name: Option<String>,
    },
    /// Print the results of a run as Markdown
    Report {
        /// Name of a GameDayRun, or of a GameDay to select its latest run
        name: String,
        /// Write a self-contained HTML report with plots to this file instead
        #[arg(long, value_name = "FILE")]
        html: Option<String>,
    },
    /// Print the RBAC objects that allow game days on a cluster, for kubectl apply
    Allow {
        /// Name of the MySQLCluster
        cluster: String,
        /// Namespace of the operator and the game day controller
        #[arg(long, default_value = OPERATOR_NAMESPACE)]
        operator_namespace: String,
    },
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &GameDayCommand,
) -> Result<ExitStatus, PluginError> {
    match args {
        GameDayCommand::Run {
            game_day,
            drill,
            seed,
        } => run::run(invocation, backend, out, game_day, drill.as_deref(), *seed).await,
        GameDayCommand::Stop { name } => stop::run(invocation, backend, out, name.as_deref()).await,
        GameDayCommand::Report { name, html } => {
            report::run(invocation, backend, out, name, html.as_deref()).await
        }
        GameDayCommand::Allow {
            cluster,
            operator_namespace,
        } => allow::run(invocation, backend, out, cluster, operator_namespace).await,
    }
}

/// Whether `name` identifies this run or its GameDay.
fn matches_name(run: &GameDayRun, name: &str) -> bool {
    run.name_any() == name || run.spec.game_day.as_deref() == Some(name)
}

fn run_not_found(namespace: &str, name: &str) -> PluginError {
    PluginError::not_found(format!(
        "no GameDayRun in namespace {namespace} is named {name} or belongs to GameDay {name}"
    ))
}

fn is_active(run: &GameDayRun) -> bool {
    let phase = run.status.as_ref().map(|status| status.phase);
    phase != Some(RunPhase::Finished)
}

/// A 404 response to a list request means that the CRD is not installed.
async fn list<K: Kind>(objects: &Objects) -> Result<Vec<K>, PluginError> {
    match objects.list("").await.map_err(PluginError::from) {
        Err(error) if error.exit_status() == ExitStatus::NotFound => Err(PluginError::not_found(
            "the game day CRDs are not installed; see docs/guide/game-days-install.md",
        )),
        result => result,
    }
}

/// Oldest first.
async fn list_runs(objects: &Objects) -> Result<Vec<GameDayRun>, PluginError> {
    let mut runs = list::<GameDayRun>(objects).await?;
    runs.sort_by_key(|run| (run.creation_timestamp(), run.name_any()));
    Ok(runs)
}
