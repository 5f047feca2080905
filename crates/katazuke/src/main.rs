//! The one server program: which part of Katazuke this process is. No logic.

use std::{path::PathBuf, process::ExitCode};

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "katazuke", version, about = "A Kubernetes operator for MySQL")]
enum Command {
    /// Look after the MySQLCluster resources of a Kubernetes cluster.
    Operator(Box<operator::Options>),
    /// What the operator of this Pod sees of a cluster and makes of it: for people,
    /// by kubectl exec.
    Explain(operator::explain::Question),
    /// What the operator or agent of this Pod logs, and how to have it log more for
    /// a while: for people, by kubectl exec.
    LogLevel(logs::Question),
    /// The parent of mysqld, in its container.
    #[command(subcommand)]
    Agent(Agent),
    /// Break clusters on purpose, on a schedule, and report what came of it.
    Gameday(Box<gameday_controller::Options>),
    /// Write to any MySQL endpoint while you break it, and find what was lost.
    Verify(Box<verify::Options>),
}

#[derive(Subcommand)]
enum Agent {
    /// Be the parent of mysqld.
    Run(Box<agent::Options>),
    /// What was archived before it was undone: for people, by kubectl exec.
    Archive(agent::ArchiveCommand),
    /// MySQL's client as the application: for people, by kubectl exec.
    Mysql(agent::ClientCommand),
    /// Copy this program, for an init container.
    Install {
        /// Directory, or file name.
        destination: PathBuf,
    },
}

fn main() -> ExitCode {
    if let Err(error) = nss::use_builtin_services() {
        eprintln!("katazuke: {error}");
        return ExitCode::FAILURE;
    }
    match Command::parse() {
        Command::Operator(options) => operator::main(*options),
        Command::Explain(question) => operator::explain::ask(&question),
        Command::LogLevel(question) => logs::ask(&question),
        Command::Gameday(options) => gameday_controller::main(*options),
        Command::Verify(options) => verify::main(&options),
        Command::Agent(Agent::Run(options)) => agent::main(*options),
        Command::Agent(Agent::Archive(asked)) => agent::archive(&asked),
        Command::Agent(Agent::Mysql(asked)) => agent::client(&asked),
        Command::Agent(Agent::Install { destination }) => agent::install(&destination),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_consistent() {
        super::Command::command().debug_assert();
    }

    #[test]
    fn command_line_matches_baseline() {
        let current = compat::describe::command_line(super::Command::command());
        compat::assert_lines("cli/katazuke.txt", current);
    }
}
