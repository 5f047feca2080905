//! Runs the `verify` workload as a process in the client network namespace, where it reaches
//! Services like a remote application.

mod arguments;
mod error;
mod process;
mod writer;

pub use arguments::{
    AppCredentials, PASSWORD_VARIABLE, Probes, ReadArguments, RunArguments, WorkloadTarget,
};
pub use error::WorkloadError;
pub use process::{Writer, read_from_namespace, xtask_binary};
pub use verify::{
    DowntimeInterval, DurabilityCheck, HistoryLine, InvalidHistoryError, PROBE_CLIENT, PrimaryTerm,
    TableSnapshot, WriteAttempt, WriteHistory, WriteOutcome, application_downtime_ms,
    primary_terms, successful_probe_times, wall_micros, write_gap,
};
pub use writer::{read, run};

/// Subcommands of the hidden `cargo xtask workload`.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum Command {
    /// Write until standard input closes or the time limit expires.
    Run(RunArguments),
    /// Read everything back from one server.
    Read(ReadArguments),
}

/// Runs inside the client namespace, for [`Writer`] and [`read_through`].
pub fn execute(command: Command) -> Result<(), WorkloadError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .map_err(|source| WorkloadError::Runtime { source })?;
    let result = match command {
        Command::Run(arguments) => runtime.block_on(run(&arguments)),
        Command::Read(arguments) => runtime.block_on(async {
            let reading = read(&arguments).await?;
            let text = serde_json::to_string(&reading).map_err(InvalidHistoryError::from)?;
            println!("{text}");
            Ok(())
        }),
    };
    // Connections to a dead server would hold the process for minutes.
    runtime.shutdown_background();
    result
}
