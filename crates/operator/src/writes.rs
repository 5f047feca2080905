//! Per-object write rate limits, which slow down update loops with other controllers.
//!
//! The client layer counts every write, and the counts are exported as a metric. Writers check the
//! limit before writing. Counts are kept in memory and start from zero on a new leader.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http::Method;
use kube::{Resource, ResourceExt};
use leader::Witness;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use tokio::time::Instant;

use crate::metrics::{Metrics, WriteLabels};

/// The sliding window for all limits.
const WINDOW: Duration = Duration::from_mins(1);
/// An owned object is written only after a spec change or drift. More writes than this indicate an
/// update loop.
const OBJECT_MAX: usize = 6;
/// A missing object has a higher limit because a Pod may be waiting for it. Only repeated deletions
/// reach it.
const MISSING_MAX: usize = 30;
/// Role labels on Pods and PVCs, and EndpointSlices, change with every new primary. Delaying them
/// would misroute clients.
const ROLE_MAX: usize = 30;
/// The status is written at every step of a failover. This limit is reported but not enforced.
const STATUS_MAX: usize = 240;

/// Identifies an object by the parts of its API path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Object {
    /// The first field, so that objects sort by namespace.
    pub namespace: String,
    /// Plural, lower case: `services`.
    pub resource: String,
    /// Name.
    pub name: String,
}

impl Object {
    /// Returns the path of `object`.
    pub fn of<K: Resource<DynamicType = ()>>(object: &K) -> Self {
        Self {
            namespace: object.namespace().unwrap_or_default(),
            resource: K::plural(&()).into_owned(),
            name: object.name_any(),
        }
    }

    /// Returns the maximum number of writes per window.
    fn writes_max(&self) -> usize {
        match self.resource.as_str() {
            "pods" | "persistentvolumeclaims" | "endpointslices" => ROLE_MAX,
            "mysqlclusters" => STATUS_MAX,
            _ => OBJECT_MAX,
        }
    }
}

/// The recent write times of each object. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Writes(Arc<Mutex<BTreeMap<Object, VecDeque<Instant>>>>);

impl Writes {
    /// Records a write.
    pub fn note(&self, object: Object, now: Instant) {
        let mut all = self.lock();
        let written = all.entry(object).or_default();
        forget_old(written, now);
        written.push_back(now);
    }

    /// Returns the delay until `object` may be written, or `None` if it may be written now.
    pub fn no_room_for(&self, object: &Object, now: Instant) -> Option<Duration> {
        self.no_room(object, object.writes_max(), now)
    }

    /// Like [`Self::write_delay`], with the higher limit for a missing object.
    pub fn no_room_for_missing(&self, object: &Object, now: Instant) -> Option<Duration> {
        self.no_room(object, object.writes_max().max(MISSING_MAX), now)
    }

    fn no_room(&self, object: &Object, most: usize, now: Instant) -> Option<Duration> {
        let mut all = self.lock();
        let written = all.get_mut(object)?;
        forget_old(written, now);
        let first_that_counts = written.len().checked_sub(most)?;
        let ends = *written.get(first_that_counts)? + WINDOW;
        Some(ends.saturating_duration_since(now))
    }

    /// Returns the objects in `namespace` that have reached their limit.
    pub fn too_often(&self, namespace: &str, now: Instant) -> Vec<Object> {
        let first = Object {
            namespace: namespace.to_owned(),
            resource: String::new(),
            name: String::new(),
        };
        let mut all = self.lock();
        let of = all.range_mut(first..);
        let of = of.take_while(|(object, _)| object.namespace == namespace);
        of.filter_map(|(object, written)| {
            forget_old(written, now);
            (written.len() >= object.writes_max()).then(|| object.clone())
        })
        .collect()
    }

    /// Returns the write counts within the window and evicts objects that have none.
    fn recent(&self, now: Instant) -> Vec<(Object, usize)> {
        let mut all = self.lock();
        all.retain(|_, written| {
            forget_old(written, now);
            !written.is_empty()
        });
        let counts = all
            .iter()
            .map(|(object, written)| (object.clone(), written.len()));
        counts.collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Object, VecDeque<Instant>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Requires the timestamps to be in ascending order.
fn forget_old(written: &mut VecDeque<Instant>, now: Instant) {
    let is_old = |at: &Instant| now.saturating_duration_since(*at) >= WINDOW;
    while written.front().is_some_and(is_old) {
        written.pop_front();
    }
}

/// Leases are renewed every few seconds, and an Event series updates one object repeatedly.
const UNCOUNTED: [&str; 2] = ["leases", "events"];

impl Witness for Metrics {
    fn asked(&self, verb: &Method, resource: &str) {
        let labels = WriteLabels {
            verb: verb.as_str().to_owned(),
            resource: resource.to_owned(),
        };
        self.api_writes.get_or_create(&labels).inc();
    }

    fn written(&self, resource: &str, namespace: &str, name: &str) {
        if UNCOUNTED.contains(&resource) {
            return;
        }
        let object = Object {
            namespace: namespace.to_owned(),
            resource: resource.to_owned(),
            name: name.to_owned(),
        };
        self.writes.note(object, Instant::now());
    }
}

impl Collector for Writes {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let help =
            "Number of writes to the object in the last minute. Objects without writes are omitted";
        let mut family =
            encoder.encode_descriptor("object_writes_per_minute", help, None, MetricType::Gauge)?;
        for (object, count) in self.recent(Instant::now()) {
            let labels = [
                ("resource", object.resource.as_str()),
                ("namespace", object.namespace.as_str()),
                ("name", object.name.as_str()),
            ];
            let count = ConstGauge::new(i64::try_from(count).unwrap_or(i64::MAX));
            count.encode(family.encode_family(&labels)?)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(resource: &str) -> Object {
        Object {
            resource: resource.into(),
            namespace: "db".into(),
            name: "shop".into(),
        }
    }

    #[test]
    fn an_object_that_was_written_too_often_has_room_again_after_a_minute() {
        let (writes, begun) = (Writes::default(), Instant::now());
        let after = |seconds| begun + Duration::from_secs(seconds);
        let service = object("services");
        for second in 0..6 {
            assert_eq!(writes.no_room_for(&service, after(second)), None);
            writes.note(service.clone(), after(second));
        }
        assert_eq!(writes.too_often("db", after(6)).len(), 1);
        assert_eq!(writes.too_often("other", after(6)), []);
        let wait = Duration::from_secs(54);
        assert_eq!(writes.no_room_for(&service, after(6)), Some(wait));
        assert_eq!(writes.no_room_for_missing(&service, after(6)), None);
        assert_eq!(writes.no_room_for(&service, after(60)), None);
        assert_eq!(writes.too_often("db", after(60)), []);
    }

    /// A PVC has its Pod's role label. Five failovers in a minute are not an update loop.
    #[test]
    fn what_carries_a_role_may_be_written_more_often() {
        for resource in ["pods", "persistentvolumeclaims"] {
            let (writes, now) = (Writes::default(), Instant::now());
            for _ in 0..29 {
                writes.note(object(resource), now);
            }
            assert_eq!(writes.no_room_for(&object(resource), now), None);
            assert_eq!(writes.too_often("db", now), []);
            writes.note(object(resource), now);
            assert_eq!(writes.no_room_for(&object(resource), now), Some(WINDOW));
        }
    }

    #[test]
    fn neither_the_lease_nor_events_count_as_objects() {
        let metrics = Metrics::new();
        for resource in ["leases", "events", "services"] {
            metrics.written(resource, "db", "shop");
        }
        let counted = metrics.writes.recent(Instant::now());
        assert_eq!(counted, [(object("services"), 1)]);
    }
}
