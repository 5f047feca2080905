//! A metric family grouped by cluster, so that all series of a cluster can be removed at once.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeLabelSet, EncodeMetric, LabelSetEncoder,
};
use prometheus_client::metrics::gauge::Gauge;

use super::ClusterLabels;

type Series<L, M> = BTreeMap<ClusterLabels, BTreeMap<L, M>>;

/// A metric family with the cluster labels and additional labels `L`. Cheap to clone.
#[derive(Debug, Clone)]
pub struct OfClusters<L, M> {
    name: &'static str,
    help: &'static str,
    make: fn() -> M,
    series: Arc<Mutex<Series<L, M>>>,
}

impl<L: Ord, M: Clone> OfClusters<L, M> {
    pub(super) fn new(name: &'static str, help: &'static str, make: fn() -> M) -> Self {
        let series = Arc::default();
        Self {
            name,
            help,
            make,
            series,
        }
    }

    /// Returns the series with these labels, creating it if necessary.
    pub fn of(&self, cluster: &ClusterLabels, labels: L) -> M {
        let mut series = self.lock();
        let of = series.entry(cluster.clone()).or_default();
        of.entry(labels).or_insert_with(self.make).clone()
    }

    pub(super) fn forget(&self, cluster: &ClusterLabels) {
        self.lock().remove(cluster);
    }

    fn lock(&self) -> MutexGuard<'_, Series<L, M>> {
        self.series.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<L: Ord> OfClusters<L, Gauge> {
    /// Sets the given series of a cluster and removes its other series.
    pub fn set_all(&self, cluster: &ClusterLabels, values: BTreeMap<L, i64>) {
        let mut series = self.lock();
        let of = series.entry(cluster.clone()).or_default();
        of.retain(|labels, _| values.contains_key(labels));
        for (labels, value) in values {
            of.entry(labels).or_insert_with(self.make).set(value);
        }
    }
}

impl<L, M> Collector for OfClusters<L, M>
where
    L: EncodeLabelSet + Ord + Debug + Send + Sync + 'static,
    M: EncodeMetric + Clone + Debug + Send + Sync + 'static,
{
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let kind = (self.make)().metric_type();
        let mut family = encoder.encode_descriptor(self.name, self.help, None, kind)?;
        for (cluster, of) in self.lock().iter() {
            for (labels, metric) in of {
                metric.encode(family.encode_family(&Both(cluster, labels))?)?;
            }
        }
        Ok(())
    }
}

/// Encodes the cluster labels followed by the additional labels.
pub(super) struct Both<'a, L>(pub(super) &'a ClusterLabels, pub(super) &'a L);

impl<L: EncodeLabelSet> EncodeLabelSet for Both<'_, L> {
    fn encode(&self, encoder: &mut LabelSetEncoder<'_>) -> Result<(), std::fmt::Error> {
        let Self(cluster, others) = self;
        cluster.encode(encoder)?;
        others.encode(encoder)
    }
}
