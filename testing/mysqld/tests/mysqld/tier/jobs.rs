//! Runs a backup or restore Job with the program in `KATAZUKE_BINARY`, or else in this process.

use std::{fs, process::Stdio};

use backup::{Command, Progress};
use wire::backup::JobResult;

use super::backup::parse;

pub async fn run_job(arguments: &[String]) -> JobResult {
    if let Ok(binary) = std::env::var("KATAZUKE_BINARY") {
        let result = tempfile::NamedTempFile::new().unwrap();
        let mut command = tokio::process::Command::new(binary);
        command.arg("backup").args(arguments).stdout(Stdio::null());
        command.args(["--listen=127.0.0.1:0", "--termination-log"]);
        command.arg(result.path()).status().await.unwrap();
        return serde_json::from_slice(&fs::read(result).unwrap()).unwrap();
    }
    let progress = Progress::default();
    let command = parse(arguments);
    let result = if let Command::Create(options) = &command {
        let job = Box::pin(backup::create(options, &progress));
        job.await.map(JobResult::BackedUp)
    } else if let Command::Restore(options) = &command {
        let job = Box::pin(backup::restore(options, &progress));
        job.await.map(JobResult::Restored)
    } else {
        panic!("{arguments:?} is not a Job")
    };
    result.unwrap_or_else(|error| JobResult::Failed(error.to_problem()))
}
