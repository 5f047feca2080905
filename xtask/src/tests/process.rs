//! Runs a command with a time limit.

use std::collections::BTreeMap;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::StepError;
use testbed::host::{format_command, start};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs `command` with inherited output. At the limit, kills it and its descendants.
pub(super) fn run_with_timeout(command: &mut Command, minutes: u64) -> Result<(), StepError> {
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
