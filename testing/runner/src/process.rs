//! Builds the commands of test steps and benchmarks, and runs them with a time limit.

use std::collections::BTreeMap;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use host::{
    HostError, cargo_command, current_executable, format_command, project_root, run, start,
};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const BUILD_TIMEOUT_MINUTES: u64 = 60;

/// Why a step failed.
#[derive(Debug, thiserror::Error)]
pub enum StepError {
    #[error("`{command}` failed ({status})")]
    Failed { command: String, status: ExitStatus },
    #[error("`{command}` did not finish within {minutes} minutes and was killed")]
    TimedOut { command: String, minutes: u64 },
    #[error("no test matches `{0}`; update testing/runner/src/plan.rs")]
    UnmatchedFilter(&'static str),
    #[error("failed to run the step")]
    Process(#[from] std::io::Error),
    #[error(
        "these tests need root to build and use a MySQL image; {}",
        host::advice_to_run_as_root()
    )]
    NotRoot,
    #[error("failed to list the test targets")]
    Metadata(#[from] cargo_metadata::Error),
    #[error(transparent)]
    Host(#[from] HostError),
}

pub fn cargo(arguments: &str) -> Command {
    in_project(cargo_command(), arguments)
}

/// The program that has the task which `arguments` begin with.
pub fn program_of(arguments: &str) -> &'static str {
    match arguments.split(' ').next() {
        Some("tidy" | "sim" | "mutants") => "checks",
        _ => "xtask",
    }
}

/// Builds the task first, so that the time limit of the command need not allow for that.
pub(crate) fn xtask(arguments: &str) -> Result<Command, StepError> {
    let mut build = cargo("build --bin");
    run_with_timeout(build.arg(program_of(arguments)), BUILD_TIMEOUT_MINUTES)?;
    built_xtask(arguments)
}

/// The most recent build, which Cargo puts beside the launcher.
pub(crate) fn built_xtask(arguments: &str) -> Result<Command, StepError> {
    let program = current_executable()?.with_file_name(program_of(arguments));
    let mut command = in_project(Command::new(program), arguments);
    command.env("PATH", host::search_path());
    Ok(command)
}

fn in_project(mut command: Command, arguments: &str) -> Command {
    command
        .current_dir(project_root())
        .args(arguments.split(' '));
    command
}

pub(crate) fn with_mysqld<'a>(
    command: &'a mut Command,
    series: &str,
) -> Result<&'a mut Command, StepError> {
    Ok(command.env("KATAZUKE_MYSQL_ROOT", mysql_root(series)?))
}

/// The root file system of a MySQL image.
pub(crate) fn mysql_root(series: &str) -> Result<String, StepError> {
    let mut unpack = built_xtask("image mysql --root")?;
    let path = run(unpack.arg(series).stderr(Stdio::inherit()))?;
    Ok(path.trim_end().to_owned())
}

/// Runs `command` with inherited output. At the limit, kills it and its descendants.
pub fn run_with_timeout(command: &mut Command, minutes: u64) -> Result<(), StepError> {
    let mut child = start(command)?;
    let command = format_command(command);
    let deadline = Instant::now() + Duration::from_secs(60 * minutes);
    loop {
        match child.try_wait()? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => return Err(StepError::Failed { command, status }),
            None if Instant::now() > deadline => {
                kill_tree(&mut child);
                return Err(StepError::TimedOut { command, minutes });
            }
            None => std::thread::sleep(POLL_INTERVAL),
        }
    }
}

/// Killing only cargo would leave its test binary running.
fn kill_tree(child: &mut Child) {
    let parents = parents();
    let root = i32::try_from(child.id()).unwrap_or(i32::MAX);
    for pid in descendants(root, &parents) {
        // The process may already have exited.
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
    let _ = child.kill();
    let _ = child.wait();
}

fn parents() -> BTreeMap<i32, i32> {
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = processes.filter_map(|entry| entry.file_name().to_string_lossy().parse().ok());
    pids.filter_map(|pid: i32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        // "pid (name) state parent": a name may hold spaces and parentheses.
        let parent = stat.rsplit_once(") ")?.1.split(' ').nth(1)?;
        Some((pid, parent.parse().ok()?))
    })
    .collect()
}

fn descendants(root: i32, parents: &BTreeMap<i32, i32>) -> Vec<i32> {
    let mut found = vec![root];
    let mut next = 0;
    while let Some(parent) = found.get(next).copied() {
        found.extend(
            parents
                .iter()
                .filter(|(_, of)| **of == parent)
                .map(|(pid, _)| *pid),
        );
        next += 1;
    }
    found.split_off(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn children_of_children_are_found() {
        let parents = BTreeMap::from([(2, 1), (3, 2), (4, 1), (5, 9)]);
        assert_eq!(descendants(1, &parents), [2, 4, 3]);
    }

    #[test]
    fn a_failing_missing_or_hanging_program_is_an_error() {
        let run = |program: &str| run_with_timeout(&mut Command::new(program), 1);
        assert!(run("true").is_ok());
        assert!(matches!(run("false"), Err(StepError::Failed { .. })));
        assert!(matches!(run("/no/such"), Err(StepError::Host(_))));
        let hangs = run_with_timeout(Command::new("sleep").arg("600"), 0);
        assert!(matches!(hangs, Err(StepError::TimedOut { .. })));
    }
}
