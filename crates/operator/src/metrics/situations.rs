//! Exports each cluster's current situation, and the count and total duration of each situation.
//!
//! The counters capture situations too brief to be scraped. Durations also advance between passes.

use std::collections::BTreeMap;
use std::fmt::Error;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use katazuke_core::Situation;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;
use tokio::time::Instant;

use super::ClusterLabels;
use super::of_clusters::Both;

/// Situation metrics for all clusters. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Situations(Arc<Mutex<BTreeMap<ClusterLabels, Past>>>);

#[derive(Debug)]
struct Past {
    now: Situation,
    since: Instant,
    /// Excludes the time elapsed after `since`.
    been: BTreeMap<Situation, Been>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct Been {
    times: u64,
    time: Duration,
}

impl Situations {
    /// Records the cluster's current situation, which may be unchanged.
    pub fn judged(&self, cluster: &ClusterLabels, situation: Situation, at: Instant) {
        let mut all = self.lock();
        let past = all.entry(cluster.clone()).or_insert_with(|| Past {
            now: situation,
            since: at,
            been: BTreeMap::new(),
        });
        if past.now != situation || past.been.is_empty() {
            past.been = past.until(at);
            past.been.entry(situation).or_default().times += 1;
            (past.now, past.since) = (situation, at);
        }
    }

    pub(super) fn forget(&self, cluster: &ClusterLabels) {
        self.lock().remove(cluster);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ClusterLabels, Past>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Past {
    fn until(&self, at: Instant) -> BTreeMap<Situation, Been> {
        let mut been = self.been.clone();
        if let Some(now) = been.get_mut(&self.now) {
            now.time += at.saturating_duration_since(self.since);
        }
        been
    }
}

impl Collector for Situations {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), Error> {
        let (all, at) = (self.lock(), Instant::now());
        let help = "1 for the current situation (phase) of a cluster";
        let mut family =
            encoder.encode_descriptor("cluster_situation", help, None, MetricType::Gauge)?;
        for (cluster, past) in all.iter() {
            let labels = [("situation", past.now.word())];
            ConstGauge::new(1_i64).encode(family.encode_family(&Both(cluster, &labels))?)?;
        }
        let help = "Number of times a cluster entered a situation";
        let mut family =
            encoder.encode_descriptor("cluster_situations", help, None, MetricType::Counter)?;
        for (cluster, past) in all.iter() {
            for (situation, been) in &past.been {
                let labels = [("situation", situation.word())];
                let times = ConstCounter::new(been.times);
                times.encode(family.encode_family(&Both(cluster, &labels))?)?;
            }
        }
        let help = "Total time a cluster spent in a situation";
        let unit = Some(&Unit::Seconds);
        let mut family =
            encoder.encode_descriptor("cluster_situation", help, unit, MetricType::Counter)?;
        for (cluster, past) in all.iter() {
            for (situation, been) in past.until(at) {
                let labels = [("situation", situation.word())];
                let time = ConstCounter::new(been.time.as_secs_f64());
                time.encode(family.encode_family(&Both(cluster, &labels))?)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_situation_of_a_millisecond_is_counted_and_time_goes_on_between_passes() {
        let (situations, begun) = (Situations::default(), Instant::now());
        let shop = ClusterLabels {
            namespace: "db".into(),
            cluster: "shop".into(),
        };
        for (milliseconds, situation) in [
            (0, Situation::Healthy),
            (4_000, Situation::Healthy),
            (10_000, Situation::FailingOver),
            (10_001, Situation::Promoting),
            (12_000, Situation::Healthy),
        ] {
            situations.judged(
                &shop,
                situation,
                begun + Duration::from_millis(milliseconds),
            );
        }
        let all = situations.lock();
        let been = all[&shop].until(begun + Duration::from_secs(15));
        let told: Vec<_> = been
            .iter()
            .map(|(situation, been)| (*situation, been.times, been.time.as_millis()))
            .collect();
        let wanted = [
            (Situation::FailingOver, 1, 1),
            (Situation::Promoting, 1, 1_999),
            (Situation::Healthy, 2, 13_000),
        ];
        assert_eq!(told, wanted);
    }
}
