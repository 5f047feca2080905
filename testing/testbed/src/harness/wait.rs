//! Polls for a condition with a timeout.

use std::time::{Duration, Instant};

use super::{Environment, HarnessError, MysqlClusterName, StatusSnapshot, TestHarness};
use crate::terminal::Terminal;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The progress line needs its own request, which takes CPU time from the Pods under test.
const SUMMARY_INTERVAL: Duration = Duration::from_secs(1);

/// The description and timeout of a wait.
#[derive(Debug)]
pub struct WaitOptions<'a> {
    /// A sentence: "shop to be Ready".
    pub what: &'a str,
    /// The deadline.
    pub seconds_max: u64,
}

impl<C: Environment> TestHarness<C> {
    /// Polls until `found` returns a value, retrying API errors. A timeout includes diagnostics for
    /// the cluster `about`.
    pub fn wait<T>(
        &self,
        wait: &WaitOptions<'_>,
        terminal: &mut Terminal,
        about: &MysqlClusterName,
        mut found: impl FnMut(&Self) -> Result<Option<T>, HarnessError>,
    ) -> Result<T, HarnessError> {
        let deadline = Instant::now() + Duration::from_secs(wait.seconds_max);
        let (mut summary, mut next_summary) = (String::new(), Instant::now());
        loop {
            if self.cluster.is_interrupted() {
                return Err(HarnessError::Interrupted);
            }
            let trouble = match found(self) {
                Ok(Some(value)) => return Ok(value),
                Ok(None) => None,
                Err(error @ HarnessError::Api { .. }) => Some(error),
                Err(other) => return Err(other),
            };
            if Instant::now() > deadline {
                return Err(trouble.unwrap_or_else(|| HarnessError::Timeout {
                    what: wait.what.to_owned(),
                    seconds: wait.seconds_max,
                    diagnostics: self.describe_cluster(about),
                }));
            }
            if Instant::now() >= next_summary {
                summary = trouble.map_or_else(|| self.status_summary(about), |it| it.to_string());
                next_summary = Instant::now() + SUMMARY_INTERVAL;
            }
            terminal.show_waiting(&format!("{} ({summary})", wait.what));
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn status_summary(&self, about: &MysqlClusterName) -> String {
        match self.snapshot(about) {
            Ok(Some(snapshot)) => snapshot.summary(),
            Ok(None) => format!("{about} does not exist"),
            Err(error) => error.to_string(),
        }
    }

    /// Waits until the cluster's status satisfies the predicate.
    pub fn wait_until(
        &self,
        wait: &WaitOptions<'_>,
        terminal: &mut Terminal,
        about: &MysqlClusterName,
        mut predicate: impl FnMut(&StatusSnapshot) -> bool,
    ) -> Result<StatusSnapshot, HarnessError> {
        self.wait(wait, terminal, about, |harness| {
            Ok(harness
                .snapshot(about)?
                .filter(|snapshot| predicate(snapshot)))
        })
    }
}
