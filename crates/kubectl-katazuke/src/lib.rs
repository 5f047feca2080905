//! The kubectl plugin for inspecting and operating MySQL clusters.
//!
//! It connects only to the API server and reaches agents, the operator and MySQL through exec, so
//! Kubernetes RBAC governs all access. It does not write `status`, and subcommands that delete data
//! require `--yes`.
//!
//! Formatting is pure ([`text`]) and I/O goes through the `Backend` trait, which lets the
//! transcripts in docs/kubectl-plugin.md run as tests.

pub mod cli;
mod command;
mod connect;
mod credential;
mod delete;
pub mod exit;
mod explain;
mod fence;
mod game_day;
mod instance;
mod logs;
mod mysql;
mod pause;
mod picture;
mod problem;
mod rebuild;
mod report;
mod status;
mod switchover;
mod tail;
pub mod text;
mod timeline;
mod topology;
pub mod world;

use std::io::IsTerminal;
use std::process::ExitCode;

use clap::Parser;

pub use command::{Asked, run};
pub use problem::Problem;

use cli::Cli;
use exit::Exit;

/// Runs the plugin with the process's arguments.
pub fn main() -> ExitCode {
    // kube needs a process-wide crypto provider. An error means that it is already installed.
    let _same = rustls::crypto::ring::default_provider().install_default();
    let cli = Cli::parse();
    let done = match tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
    {
        Ok(runtime) => {
            let done = runtime.block_on(connected(&cli));
            // Do not wait for a thread that is blocked reading standard input.
            runtime.shutdown_background();
            done
        }
        Err(error) => Err(Problem::failed(format!(
            "failed to start the async runtime: {error}"
        ))),
    };
    match done {
        Ok(exit) => exit.into(),
        Err(problem) => {
            let sentence = problem.to_string();
            if !sentence.is_empty() {
                eprintln!("{sentence}");
            }
            problem.exit().into()
        }
    }
}

async fn connected(cli: &Cli) -> Result<Exit, Problem> {
    let mut stdout = tokio::io::stdout();
    if let cli::Command::Completion { shell } = cli.command {
        return command::completion(shell, &mut stdout).await;
    }
    let (world, namespace) = connect::connect(cli.context.as_deref()).await?;
    let asked = command::Asked {
        cli,
        namespace: cli.namespace.clone().unwrap_or(namespace),
        colour: text::Colour::of(
            std::io::stdout().is_terminal(),
            std::env::var_os("NO_COLOR").as_deref(),
        ),
    };
    run(&asked, &world, &mut stdout).await
}
