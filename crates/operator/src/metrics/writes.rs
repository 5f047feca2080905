//! Counts the operator's API writes, for the metrics and the write rate limits.

use http::Method;
use leader::WriteObserver;
use tokio::time::Instant;

use super::{Metrics, WriteLabels};
use crate::k8s::write_limits::ObjectPath;

/// Leases are renewed every few seconds, and an Event series updates one object repeatedly.
const UNCOUNTED_RESOURCES: [&str; 2] = ["leases", "events"];

impl WriteObserver for Metrics {
    fn on_write_request(&self, verb: &Method, resource: &str) {
        let labels = WriteLabels {
            verb: verb.as_str().to_owned(),
            resource: resource.to_owned(),
        };
        self.api_writes.get_or_create(&labels).inc();
    }

    fn on_object_written(&self, resource: &str, namespace: &str, name: &str) {
        if UNCOUNTED_RESOURCES.contains(&resource) {
            return;
        }
        let object = ObjectPath {
            namespace: namespace.to_owned(),
            resource: resource.to_owned(),
            name: name.to_owned(),
        };
        self.writes.record_write(object, Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_and_events_are_not_counted() {
        let metrics = Metrics::new();
        for resource in ["leases", "events", "services"] {
            metrics.on_object_written(resource, "db", "shop");
        }
        let counted = metrics.writes.recent_counts(Instant::now());
        let service = ObjectPath {
            namespace: "db".to_owned(),
            resource: "services".to_owned(),
            name: "shop".to_owned(),
        };
        assert_eq!(counted, [(service, 1)]);
    }
}
