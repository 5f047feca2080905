//! `katazuke agent compare`: asks the agent of a standby primary to compare it with its source,
//! and prints the progress and the result.

use std::{
    io::{self, BufRead, BufReader, Write},
    os::unix::net::UnixStream,
    path::PathBuf,
    process::ExitCode,
};

use clap::Args;
use wire::{
    layout,
    source::{COMPARE_EXIT_DIFFERENT, Comparison},
};

use crate::jobs::standby::comparison::SOCKET_FILE;

/// Arguments of `agent compare`.
#[derive(Debug, Args)]
pub struct CompareCommand {
    /// Directory that holds the agent's sockets.
    #[arg(long, default_value = layout::RUN_DIR)]
    run_dir: PathBuf,
    /// Print only the result, as JSON.
    #[arg(long)]
    json: bool,
}

/// Runs `agent compare`. The comparison continues if this process ends.
pub fn run_compare_command(command: &CompareCommand) -> ExitCode {
    follow(command).unwrap_or_else(|error| {
        eprintln!("{error}");
        ExitCode::FAILURE
    })
}

fn follow(command: &CompareCommand) -> io::Result<ExitCode> {
    let stream = UnixStream::connect(command.run_dir.join(SOCKET_FILE)).map_err(|error| {
        io::Error::other(format!(
            "failed to request a comparison, which only the running primary of a standby cluster \
             accepts: {error}"
        ))
    })?;
    for line in BufReader::new(stream).lines() {
        let line = line?;
        let (message, code) = match serde_json::from_str(&line)? {
            Comparison::Pending { .. } if command.json => continue,
            Comparison::Pending { message } => (message, None),
            Comparison::Equal { message } => (message, Some(0)),
            Comparison::Different { message } => (message, Some(COMPARE_EXIT_DIFFERENT)),
        };
        let text = if command.json { line } else { message };
        writeln!(io::stdout(), "{text}")?;
        if let Some(code) = code {
            return Ok(ExitCode::from(code));
        }
    }
    Err(io::Error::other(
        "the comparison ended without a result, because this instance is no longer the running \
         primary of a standby cluster",
    ))
}
