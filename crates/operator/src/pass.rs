//! Tracing spans that add the pass id, cluster and HA record version to every log line.

use std::sync::atomic::{AtomicU64, Ordering};

use api::MySQLCluster;
use tracing::{Span, field};
use uuid::Uuid;

use crate::cache::Key;

/// Counts the passes of one cluster in one term.
#[derive(Debug)]
pub struct Passes {
    /// A random prefix, because the counter restarts with each process and term.
    marker: String,
    begun: AtomicU64,
}

impl Default for Passes {
    fn default() -> Self {
        let mut marker = Uuid::new_v4().simple().to_string();
        marker.truncate(6);
        Self {
            marker,
            begun: AtomicU64::new(0),
        }
    }
}

impl Passes {
    /// Creates the span of the next pass. It has level ERROR so that its fields are present even
    /// when only errors are logged.
    pub fn span(&self, key: &Key, task: &'static str) -> Span {
        let number = self.begun.fetch_add(1, Ordering::Relaxed) + 1;
        tracing::error_span!(
            "pass",
            pass = %format_args!("{}-{number}", self.marker),
            namespace = key.namespace,
            cluster = key.name,
            task,
            situation = field::Empty,
            epoch = field::Empty,
            version = field::Empty,
        )
    }
}

/// Records the situation and the HA record's epoch and version in the current span.
pub fn found(situation: &str, epoch: u64, version: u64) {
    let span = Span::current();
    span.record("situation", field::display(situation));
    span.record("epoch", epoch);
    span.record("version", version);
}

/// Records the same fields from the cluster status, for tasks that do not run `judge`.
pub fn found_by_status(cluster: &MySQLCluster) {
    let status = cluster.status.as_ref();
    let situation = status.and_then(|status| status.situation.as_ref());
    if let (Some(situation), Some(ha)) = (situation, status.and_then(|s| s.ha.as_ref())) {
        found(situation, ha.epoch, ha.version);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_has_a_name_of_its_own_and_is_known_also_when_only_errors_are_logged() {
        let options = logs::Options {
            log_format: logs::Format::Json,
            log_level: Some("error".parse().unwrap()),
        };
        let (subscriber, _level) = logs::subscriber(&options, std::io::sink);
        let _guard = tracing::subscriber::set_default(subscriber);
        let key = Key {
            namespace: "db".to_owned(),
            name: "shop".to_owned(),
        };
        let (passes, others) = (Passes::default(), Passes::default());
        assert!(!passes.span(&key, "clustering").is_disabled());
        assert_eq!(passes.begun.load(Ordering::Relaxed), 1);
        assert_ne!(passes.marker, others.marker);
        assert_eq!(passes.marker.len(), 6);
    }
}
