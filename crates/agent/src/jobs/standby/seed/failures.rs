//! Counts failed copies on the volume, so that a restart does not load the source again.

use std::{collections::BTreeMap, fs, path::PathBuf};

use serde::{Deserialize, Serialize};

use crate::volume::durable;

const SAME_FAILURES_MAX: u32 = 3;
/// A parallel copy can fail for one cause in a different table each time.
const FAILURES_MAX: u32 = 10;
const INTERRUPTED: &str = "the agent stopped during the copy, for example because the Pod was \
     evicted or ran out of memory";

/// The attempts with one set of settings.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Record {
    settings: String,
    /// By [`signature`].
    counts: BTreeMap<String, u32>,
    last_error: String,
    is_copying: bool,
}

pub(super) struct Failures {
    path: PathBuf,
    record: Record,
}

impl Failures {
    /// A missing or damaged file only allows more attempts.
    pub(super) fn read(path: PathBuf) -> Self {
        let json = fs::read(&path).unwrap_or_default();
        let record = serde_json::from_slice(&json).unwrap_or_default();
        let mut failures = Self { path, record };
        if failures.record.is_copying {
            failures.record_failure(INTERRUPTED);
        }
        failures
    }

    pub(super) fn stop_message(&self, settings: &str) -> Option<String> {
        let record = Some(&self.record).filter(|it| it.settings == settings)?;
        let counts = || record.counts.values().copied();
        let how = if counts().any(|count| count >= SAME_FAILURES_MAX) {
            format!("the same way {SAME_FAILURES_MAX} times")
        } else if counts().sum::<u32>() >= FAILURES_MAX {
            format!("{FAILURES_MAX} times")
        } else {
            return None;
        };
        Some(format!(
            "the copy failed {how} and is not repeated, to spare the source. Correct the cause. \
             To try again, change spec.source (for example maxMiBPerSecond), its Secret or \
             spec.config. The last error: {}",
            record.last_error
        ))
    }

    pub(super) fn record_start(&mut self, settings: &str) {
        if self.record.settings != settings {
            self.record = Record::default();
            settings.clone_into(&mut self.record.settings);
        }
        self.record.is_copying = true;
        self.write();
    }

    pub(super) fn record_failure(&mut self, error: &str) {
        *self.record.counts.entry(signature(error)).or_default() += 1;
        error.clone_into(&mut self.record.last_error);
        self.record.is_copying = false;
        self.write();
    }

    pub(super) fn record_success(self) {
        if let Err(error) = durable::remove_file(&self.path) {
            tracing::warn!(%error, "failed to remove the record of failed copies");
        }
    }

    /// On a full volume, the counts last only until the agent restarts.
    fn write(&self) {
        let json = serde_json::to_vec(&self.record).map_err(Into::into);
        if let Err(error) = json.and_then(|json| durable::write(&self.path, &json)) {
            tracing::warn!(%error, "failed to record an attempt to copy the source");
        }
    }
}

/// Omits connection IDs, times, UUIDs and other words with digits.
fn signature(error: &str) -> String {
    let words = error
        .split_whitespace()
        .filter(|word| !word.contains(|it: char| it.is_ascii_digit()));
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Restarts after each attempt, and returns whether the copy has stopped after each.
    fn stops(attempts: &[(&str, Option<&str>)]) -> Vec<bool> {
        let directory = tempfile::tempdir().unwrap();
        let read = || Failures::read(directory.path().join("failures"));
        let attempt = |(settings, error): &(&str, Option<&str>)| {
            let mut failures = read();
            failures.record_start(settings);
            if let Some(error) = error {
                failures.record_failure(error);
            }
            read().stop_message(settings).is_some()
        };
        attempts.iter().map(attempt).collect()
    }

    #[test]
    fn stops_at_the_third_failure_that_differs_only_in_numbers() {
        let attempts = [
            ("a", Some("connection 9 was killed")),
            ("a", Some("connection 10 was killed")),
            ("a", Some("the volume is full")),
            ("a", Some("connection 3f-ab was killed")),
            ("b", Some("connection 11 was killed")),
        ];
        assert_eq!(stops(&attempts), [false, false, false, true, false]);
    }

    #[test]
    fn counts_crashes_and_limits_different_failures() {
        assert_eq!(stops(&[("a", None); 3]), [false, false, true]);
        let errors = "a b c d e f g h i j".split(' ');
        let attempts: Vec<_> = errors.map(|it| ("a", Some(it))).collect();
        assert_eq!(stops(&attempts).iter().position(|it| *it), Some(9));
    }

    #[test]
    fn format_matches_baseline() {
        compat::assert_round_trip::<Record>("stored/copy-failures.yaml");
    }
}
