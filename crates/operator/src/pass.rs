//! Tracing spans that add the pass id, cluster and HA record version to every log line.

use std::sync::atomic::{AtomicU64, Ordering};

use api::MySQLCluster;
use katazuke_core::{Epoch, Version};
use tracing::{Span, field};
use uuid::Uuid;

use crate::k8s::cache::ClusterKey;

/// Counts the passes of one cluster in one term.
#[derive(Debug)]
pub struct PassCounter {
    /// A random prefix, because the counter restarts with each process and term.
    id_prefix: String,
    count: AtomicU64,
}

impl Default for PassCounter {
    fn default() -> Self {
        let mut id_prefix = Uuid::new_v4().simple().to_string();
        id_prefix.truncate(6);
        Self {
            id_prefix,
            count: AtomicU64::new(0),
        }
    }
}

impl PassCounter {
    /// Creates the span of the next pass. It has level ERROR so that its fields are present even
    /// when only errors are logged.
    pub fn span(&self, key: &ClusterKey, task: &'static str) -> Span {
        let number = self.count.fetch_add(1, Ordering::Relaxed) + 1;
        tracing::error_span!(
            "pass",
            pass = %format_args!("{}-{number}", self.id_prefix),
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
pub fn record_span_fields(situation: &str, epoch: Epoch, version: Version) {
    let span = Span::current();
    span.record("situation", field::display(situation));
    span.record("epoch", epoch.0);
    span.record("version", version.0);
}

/// Records the same fields from the cluster status, for tasks that do not run `judge`.
pub fn record_span_fields_from_status(cluster: &MySQLCluster) {
    let status = cluster.status.as_ref();
    let situation = status.and_then(|status| status.situation.as_ref());
    if let (Some(situation), Some(ha)) = (situation, status.and_then(|s| s.ha.as_ref())) {
        record_span_fields(situation, Epoch(ha.epoch), Version(ha.version));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pass_span_is_unique_and_enabled_at_error_level() {
        let options = logs::LogOptions {
            log_format: logs::LogFormat::Json,
            log_level: Some("error".parse().unwrap()),
        };
        let (subscriber, _level) = logs::subscriber(&options, std::io::sink);
        let _guard = tracing::subscriber::set_default(subscriber);
        let key = ClusterKey {
            namespace: "db".to_owned(),
            name: "shop".to_owned(),
        };
        let passes = PassCounter::default();
        let others = PassCounter::default();
        assert!(!passes.span(&key, "clustering").is_disabled());
        assert_eq!(passes.count.load(Ordering::Relaxed), 1);
        assert_ne!(passes.id_prefix, others.id_prefix);
        assert_eq!(passes.id_prefix.len(), 6);
    }
}
