//! Registers metrics. The `cluster_` methods also arrange for the removal of a cluster's series.

use prometheus_client::collector::Collector;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::{Metric, Registry, Unit};

use super::{ClusterLabels, PerClusterFamily};

type RemoveCluster = Box<dyn Fn(&ClusterLabels) + Send + Sync>;

pub(super) struct MetricRegistry {
    registry: Registry,
    removals: Vec<RemoveCluster>,
}

impl MetricRegistry {
    pub(super) fn new() -> Self {
        Self {
            registry: Registry::with_prefix("katazuke"),
            removals: Vec::new(),
        }
    }

    pub(super) fn global_metric<M: Metric + Clone + Default>(
        &mut self,
        name: &str,
        help: &str,
    ) -> M {
        let metric = M::default();
        self.registry.register(name, help, metric.clone());
        metric
    }

    pub(super) fn global_seconds<M: Metric + Clone>(
        &mut self,
        name: &str,
        help: &str,
        metric: M,
    ) -> M {
        self.registry
            .register_with_unit(name, help, Unit::Seconds, metric.clone());
        metric
    }

    /// A collector encodes its own names and help texts.
    pub(super) fn global_collector<C: Collector + Clone>(&mut self, collector: C) -> C {
        self.registry
            .register_collector(Box::new(collector.clone()));
        collector
    }

    pub(super) fn cluster_metric<M: Default>(
        &mut self,
        name: &str,
        help: &str,
    ) -> Family<ClusterLabels, M>
    where
        Family<ClusterLabels, M>: Metric,
    {
        let family = self.global_metric(name, help);
        self.removable(family, remove_series)
    }

    pub(super) fn cluster_seconds<M>(
        &mut self,
        name: &str,
        help: &str,
        constructor: fn() -> M,
    ) -> Family<ClusterLabels, M>
    where
        Family<ClusterLabels, M>: Metric,
    {
        let family = self.global_seconds(name, help, Family::new_with_constructor(constructor));
        self.removable(family, remove_series)
    }

    /// A metric with several series per cluster.
    pub(super) fn cluster_family<L: Ord, M: Clone>(
        &mut self,
        name: &'static str,
        help: &'static str,
        constructor: fn() -> M,
    ) -> PerClusterFamily<L, M>
    where
        PerClusterFamily<L, M>: Collector + Clone,
    {
        let family = PerClusterFamily::new(name, help, constructor);
        self.cluster_collector(family, PerClusterFamily::remove_cluster)
    }

    pub(super) fn cluster_collector<C: Collector + Clone>(
        &mut self,
        collector: C,
        remove: fn(&C, &ClusterLabels),
    ) -> C {
        let collector = self.global_collector(collector);
        self.removable(collector, remove)
    }

    fn removable<M: Clone + Send + Sync + 'static>(
        &mut self,
        metric: M,
        remove: fn(&M, &ClusterLabels),
    ) -> M {
        let shared = metric.clone();
        self.removals
            .push(Box::new(move |cluster| remove(&shared, cluster)));
        metric
    }

    pub(super) fn remove_cluster(&self, cluster: &ClusterLabels) {
        for remove in &self.removals {
            remove(cluster);
        }
    }

    pub(super) fn encode(&self) -> String {
        let mut text = String::new();
        match prometheus_client::encoding::text::encode(&mut text, &self.registry) {
            Ok(()) => text,
            Err(error) => format!("# failed to encode metrics: {error}\n"),
        }
    }
}

fn remove_series<M>(family: &Family<ClusterLabels, M>, cluster: &ClusterLabels) {
    family.remove(cluster);
}
