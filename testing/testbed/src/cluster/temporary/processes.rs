//! Child processes and their directory, which do not outlive this process.
//!
//! A destructor does not run for a static value or after a signal. A watchdog process therefore does
//! the cleanup when its standard input closes, which happens however this process ends.

use std::fs::File;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::host::start;

use super::{ClusterError, failed_to};

const WATCHDOG_SCRIPT: &str = r#"kill -KILL $(cat) 2>/dev/null; rm -rf "$1""#;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(super) struct Processes {
    watchdog: Child,
    children: Vec<(&'static str, Child)>,
}

impl Processes {
    pub(super) fn owning(directory: &Path) -> Result<Self, ClusterError> {
        let mut shell = Command::new("sh");
        shell.args(["-c", WATCHDOG_SCRIPT, "sh"]).arg(directory);
        // In its own process group, the watchdog survives Ctrl-C.
        shell.stdin(Stdio::piped()).process_group(0);
        Ok(Self {
            watchdog: start(&mut shell)?,
            children: Vec::new(),
        })
    }

    pub(super) fn spawn(
        &mut self,
        name: &'static str,
        command: &mut Command,
        log: &Path,
    ) -> Result<(), ClusterError> {
        let log = File::create(log).map_err(failed_to("open a log file"))?;
        let child = start(
            command
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(log),
        )?;
        if let Some(pids) = &mut self.watchdog.stdin {
            writeln!(pids, "{}", child.id()).map_err(failed_to("register a process"))?;
        }
        self.children.push((name, child));
        Ok(())
    }

    /// Waits until a child exits, and returns its name.
    pub(super) async fn first_exit(&mut self) -> &'static str {
        loop {
            for (name, child) in &mut self.children {
                if !matches!(child.try_wait(), Ok(None)) {
                    return name;
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        // `wait` first closes the watchdog's standard input.
        let _ = self.watchdog.wait();
        for (_, child) in &mut self.children {
            let _ = child.wait();
        }
    }
}
