//! Subcommand dispatch and output helpers.

use clap::CommandFactory;
use clap_complete::Shell;
use serde::Serialize;
use tokio::io::{AsyncWrite, AsyncWriteExt};

use crate::cli::{Cli, Command, Output};
use crate::exit::Exit;
use crate::problem::Problem;
use crate::text::Colour;
use crate::world::{Named, World};
use crate::{
    credential, delete, explain, fence, game_day, logs, mysql, pause, rebuild, report, status,
    switchover, tail, timeline, topology,
};

/// A parsed command line with the settings resolved from the environment.
#[derive(Debug)]
pub struct Asked<'a> {
    /// The parsed command line.
    pub cli: &'a Cli,
    /// The namespace from `--namespace` or the kubeconfig context.
    pub namespace: String,
    /// Whether to color the output.
    pub colour: Colour,
}

impl Asked<'_> {
    pub(crate) fn named<'a>(&'a self, name: &'a str) -> Named<'a> {
        Named {
            namespace: &self.namespace,
            name,
        }
    }

    pub(crate) fn is_json(&self) -> bool {
        self.cli.output == Output::Json
    }
}

/// Runs the subcommand and writes its output to `out`.
pub async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
) -> Result<Exit, Problem> {
    match &asked.cli.command {
        Command::Status {
            cluster,
            operator_namespace,
            check,
        } => status::run(asked, world, out, (cluster, operator_namespace, *check)).await,
        Command::Tail(asks) => tail::run(asked, world, out, asks).await,
        Command::Switchover { cluster, to, id } => {
            switchover::run(asked, world, out, (cluster, to.as_deref(), id)).await
        }
        Command::Explain {
            cluster,
            operator_namespace,
        } => explain::run(asked, world, out, (cluster, operator_namespace)).await,
        Command::Topology {
            cluster,
            operator_namespace,
        } => topology::run(asked, world, out, (cluster, operator_namespace)).await,
        Command::Logs(asks) => logs::run(asked, world, out, asks).await,
        Command::Mysql(asks) => mysql::run(asked, world, out, asks).await,
        Command::Credential { cluster, format } => {
            credential::run(asked, world, out, (cluster, *format)).await
        }
        Command::Report {
            cluster,
            to,
            operator_namespace,
        } => {
            report::run(
                asked,
                world,
                out,
                (cluster, to.as_deref(), operator_namespace),
            )
            .await
        }
        Command::Timeline { cluster } => timeline::run(asked, world, out, cluster).await,
        Command::Rebuild {
            cluster,
            instance,
            yes,
        } => rebuild::run(asked, world, out, (cluster, instance, *yes)).await,
        Command::Fence { cluster, instance } => {
            let wanted = fence::Wanted::Fenced;
            fence::run(asked, world, out, (cluster, instance), wanted).await
        }
        Command::Unfence { cluster, instance } => {
            let wanted = fence::Wanted::Serving;
            fence::run(asked, world, out, (cluster, instance), wanted).await
        }
        Command::Pause { cluster } => {
            pause::run(asked, world, out, cluster, pause::Wanted::Paused).await
        }
        Command::Resume { cluster } => {
            pause::run(asked, world, out, cluster, pause::Wanted::Acting).await
        }
        Command::Delete {
            cluster,
            dry_run,
            yes,
        } => {
            let wanted = delete::Wanted::of(*dry_run, *yes);
            delete::run(asked, world, out, cluster, wanted).await
        }
        Command::GameDay(asks) => game_day::run(asked, world, out, asks).await,
        Command::Completion { shell } => completion(*shell, out).await,
    }
}

pub(crate) async fn completion(
    shell: Shell,
    out: &mut (dyn AsyncWrite + Unpin),
) -> Result<Exit, Problem> {
    let mut script = Vec::new();
    let mut command = Cli::command();
    clap_complete::generate(shell, &mut command, "kubectl-katazuke", &mut script);
    write(out, &script).await?;
    Ok(Exit::Done)
}

pub(crate) async fn say(out: &mut (dyn AsyncWrite + Unpin), text: &str) -> Result<(), Problem> {
    write(out, text.as_bytes()).await
}

pub(crate) async fn say_json(
    out: &mut (dyn AsyncWrite + Unpin),
    value: &impl Serialize,
) -> Result<(), Problem> {
    let text = serde_json::to_string_pretty(value)
        .map_err(|error| Problem::failed(format!("failed to encode JSON output: {error}")))?;
    say(out, &format!("{text}\n")).await
}

async fn write(out: &mut (dyn AsyncWrite + Unpin), bytes: &[u8]) -> Result<(), Problem> {
    let failed = |error| Problem::failed(format!("failed to write output: {error}"));
    out.write_all(bytes).await.map_err(failed)?;
    out.flush().await.map_err(failed)
}
