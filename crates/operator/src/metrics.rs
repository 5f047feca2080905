//! The operator's Prometheus metrics, documented in docs/metrics.md.
//!
//! The only user-controlled label values are names of clusters, namespaces and field managers.

mod conditions;
mod labels;
mod of_clusters;
mod situations;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use manifests::OnConflict;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

use crate::writes::Writes;
pub(crate) use labels::ErrorStep;
use labels::quoted;
pub use labels::{
    ActLabels, ClusterLabels, ConditionLabels, ConflictLabels, ErrorLabels, InstanceLabels,
    OrderLabels, RefusalLabels, RoleLabel, RoleLabels, StepLabels, WriteLabels,
};
pub use of_clusters::OfClusters;
pub use situations::Situations;

type Seconds = Gauge<f64, AtomicU64>;

/// All operator metrics and their registry.
pub struct Metrics {
    registry: Registry,
    /// The current situation and the totals for past ones.
    pub situations: Situations,
    /// 1 for a condition's current status, 0 for the other two.
    pub condition: OfClusters<ConditionLabels, Gauge>,
    /// 1 for an instance's verified role.
    pub role: OfClusters<RoleLabels, Gauge>,
    /// Transactions that an instance has and the primary lacks.
    pub errant_transactions: OfClusters<InstanceLabels, Gauge>,
    /// Increases with every change of primary.
    pub epoch: Family<ClusterLabels, Gauge>,
    /// Verified instances that serve traffic.
    pub instances_ready: Family<ClusterLabels, Gauge>,
    /// Semi-sync replicas in the HA record.
    pub ackers: Family<ClusterLabels, Gauge>,
    /// Required acknowledgements per commit.
    pub acknowledgements: Family<ClusterLabels, Gauge>,
    /// Enforced MySQL variables that were changed at run time.
    pub settings_drifted: Family<ClusterLabels, Gauge>,
    /// Instances awaiting removal by a scale-down.
    pub instances_leaving: Family<ClusterLabels, Gauge>,
    /// PVCs that no instance uses.
    pub volumes_left: Family<ClusterLabels, Gauge>,
    /// Removals of semi-sync replicas from the HA record (R5).
    pub ackers_removed: Family<ClusterLabels, Counter>,
    /// Completed failovers.
    pub failovers: Family<ClusterLabels, Counter>,
    /// Completed switchovers.
    pub switchovers: Family<ClusterLabels, Counter>,
    /// Write downtime per failover or switchover.
    pub write_gap: Family<ClusterLabels, Histogram>,
    /// The most recent write downtime.
    pub write_gap_last: Family<ClusterLabels, Seconds>,
    /// How long each step of a transition took.
    pub step: OfClusters<StepLabels, Histogram>,
    /// The CA's expiry as Unix time.
    pub authority_expiry: Family<ClusterLabels, Gauge>,
    /// Each instance certificate's expiry as Unix time.
    pub certificate_expiry: OfClusters<InstanceLabels, Gauge>,
    /// Field ownership conflicts by resolution.
    pub field_conflicts: Family<ConflictLabels, Counter>,
    /// How often each object was written.
    pub writes: Writes,
    /// Writes to the API server.
    pub api_writes: Family<WriteLabels, Counter>,
    /// How long a pass took.
    pub pass: Histogram,
    /// How long a reconciliation of owned objects took.
    pub reconcile: Histogram,
    /// Agent command latency.
    pub order: Family<ActLabels, Histogram>,
    /// Agent commands by outcome.
    pub orders: Family<OrderLabels, Counter>,
    /// Rejected commands and annotations.
    pub refusals: OfClusters<RefusalLabels, Counter>,
    /// Errors by step and reason.
    pub errors: Family<ErrorLabels, Counter>,
    /// Cluster tasks restarted after a panic.
    pub panics: Counter,
    /// 1 while this operator Pod is the leader.
    pub leading: Gauge,
    /// 1 while a game day injects a fault into this process.
    pub broken_on_purpose: Gauge,
    /// Agents whose stream is connected.
    pub agents_connected: Gauge,
}

const QUICK: [f64; 10] = [0.001, 0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0];
const GAPS: [f64; 12] = [
    0.1, 0.25, 0.5, 1.0, 1.5, 2.0, 3.0, 5.0, 10.0, 30.0, 60.0, 300.0,
];
const STEPS: [f64; 12] = [
    0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.0, 5.0, 10.0, 30.0, 60.0, 300.0,
];

impl Metrics {
    /// Counts a field ownership conflict.
    pub(crate) fn conflict(
        &self,
        kind: &'static str,
        field: &str,
        manager: &str,
        decision: OnConflict,
    ) {
        let labels = ConflictLabels {
            kind,
            field: quoted(field),
            manager: quoted(manager),
            decision: match decision {
                OnConflict::Take => "taken",
                OnConflict::Yield => "left",
            },
        };
        self.field_conflicts.get_or_create(&labels).inc();
    }

    /// Counts an error.
    pub(crate) fn failed(&self, step: ErrorStep, reason: &'static str) {
        let step = step.name();
        let labels = ErrorLabels { step, reason };
        self.errors.get_or_create(&labels).inc();
    }

    /// Creates and registers all metrics.
    pub fn new() -> Arc<Self> {
        let mut metrics = Self::unregistered();
        metrics.register_clusters();
        metrics.register_changes();
        metrics.register_operator();
        metrics.register_collectors();
        Arc::new(metrics)
    }

    fn unregistered() -> Self {
        Self {
            registry: Registry::with_prefix("katazuke"),
            situations: Situations::default(),
            condition: OfClusters::new(
                "cluster_condition",
                "1 for the current status of a MySQLCluster condition, 0 for the other two",
                Gauge::default,
            ),
            role: OfClusters::new(
                "cluster_role",
                "1 for the verified role of an instance",
                Gauge::default,
            ),
            errant_transactions: OfClusters::new(
                "cluster_errant_transactions",
                "Number of transactions that an instance has and the primary lacks",
                Gauge::default,
            ),
            epoch: Family::default(),
            instances_ready: Family::default(),
            ackers: Family::default(),
            acknowledgements: Family::default(),
            settings_drifted: Family::default(),
            instances_leaving: Family::default(),
            volumes_left: Family::default(),
            ackers_removed: Family::default(),
            failovers: Family::default(),
            switchovers: Family::default(),
            write_gap: Family::new_with_constructor(|| Histogram::new(GAPS)),
            write_gap_last: Family::default(),
            step: OfClusters::new(
                "cluster_step_duration_seconds",
                "Duration of each step of a failover, switchover or semi-sync reconfiguration",
                || Histogram::new(STEPS),
            ),
            authority_expiry: Family::default(),
            certificate_expiry: OfClusters::new(
                "cluster_certificate_expiry_time_seconds",
                "Expiry of the certificate in an instance's Secret, as Unix time",
                Gauge::default,
            ),
            field_conflicts: Family::default(),
            writes: Writes::default(),
            api_writes: Family::default(),
            pass: Histogram::new(QUICK),
            reconcile: Histogram::new(QUICK),
            order: Family::new_with_constructor(|| Histogram::new(QUICK)),
            orders: Family::default(),
            refusals: OfClusters::new(
                "cluster_refusals",
                "Rejected agent commands and annotations, by name (act) and failed check (gate)",
                Counter::default,
            ),
            errors: Family::default(),
            panics: Counter::default(),
            leading: Gauge::default(),
            broken_on_purpose: Gauge::default(),
            agents_connected: Gauge::default(),
        }
    }

    fn register_clusters(&mut self) {
        let r = &mut self.registry;
        r.register(
            "cluster_epoch",
            "Current epoch, which increases with every change of primary",
            self.epoch.clone(),
        );
        r.register(
            "cluster_instances_ready",
            "Number of verified instances that serve traffic",
            self.instances_ready.clone(),
        );
        r.register(
            "cluster_instances_leaving",
            "Number of instances awaiting removal by a scale-down",
            self.instances_leaving.clone(),
        );
        r.register(
            "cluster_ackers",
            "Number of semi-sync replicas in the HA record",
            self.ackers.clone(),
        );
        r.register(
            "cluster_acknowledgements",
            "Required replica acknowledgements per commit",
            self.acknowledgements.clone(),
        );
        r.register(
            "cluster_settings_drifted",
            "Number of enforced MySQL variables that were changed at run time",
            self.settings_drifted.clone(),
        );
        r.register(
            "cluster_volumes_left",
            "Number of unused PVCs, as listed in status.retainedVolumes",
            self.volumes_left.clone(),
        );
        r.register(
            "cluster_authority_expiry_time_seconds",
            "Expiry of the cluster CA, as Unix time",
            self.authority_expiry.clone(),
        );
    }

    fn register_changes(&mut self) {
        let r = &mut self.registry;
        r.register(
            "cluster_ackers_removed",
            "Removals of semi-sync replicas from the HA record",
            self.ackers_removed.clone(),
        );
        r.register(
            "cluster_failovers",
            "Completed failovers",
            self.failovers.clone(),
        );
        r.register(
            "cluster_switchovers",
            "Completed switchovers",
            self.switchovers.clone(),
        );
        r.register_with_unit(
            "cluster_write_gap",
            "Write downtime during a failover or switchover",
            Unit::Seconds,
            self.write_gap.clone(),
        );
        r.register_with_unit(
            "cluster_write_gap_last",
            "Write downtime during the most recent failover or switchover",
            Unit::Seconds,
            self.write_gap_last.clone(),
        );
    }

    /// Registers the collectors, which encode their own names and help texts.
    fn register_collectors(&mut self) {
        let r = &mut self.registry;
        r.register_collector(Box::new(self.situations.clone()));
        r.register_collector(Box::new(self.condition.clone()));
        r.register_collector(Box::new(self.role.clone()));
        r.register_collector(Box::new(self.errant_transactions.clone()));
        r.register_collector(Box::new(self.step.clone()));
        r.register_collector(Box::new(self.certificate_expiry.clone()));
        r.register_collector(Box::new(self.refusals.clone()));
        r.register_collector(Box::new(self.writes.clone()));
    }

    fn register_operator(&mut self) {
        let r = &mut self.registry;
        r.register(
            "api_writes",
            "Writes to the API server",
            self.api_writes.clone(),
        );
        r.register(
            "field_conflicts",
            "Ownership conflicts with other field managers, by resolution",
            self.field_conflicts.clone(),
        );
        r.register_with_unit(
            "pass_duration",
            "Duration of an HA reconciliation pass for one cluster",
            Unit::Seconds,
            self.pass.clone(),
        );
        r.register_with_unit(
            "reconcile_duration",
            "Duration of a reconciliation of owned objects",
            Unit::Seconds,
            self.reconcile.clone(),
        );
        r.register_with_unit(
            "order_duration",
            "Time from sending an agent command to its reply",
            Unit::Seconds,
            self.order.clone(),
        );
        r.register("orders", "Agent commands by outcome", self.orders.clone());
        r.register(
            "errors",
            "Operator errors by step and reason",
            self.errors.clone(),
        );
        r.register(
            "panics",
            "Cluster tasks restarted after a panic",
            self.panics.clone(),
        );
        r.register(
            "leading",
            "1 while this operator Pod is the leader",
            self.leading.clone(),
        );
        r.register(
            "broken_on_purpose",
            "1 while a game day injects a fault into this operator Pod",
            self.broken_on_purpose.clone(),
        );
        r.register(
            "agents_connected",
            "Number of agents with a connected watch stream",
            self.agents_connected.clone(),
        );
    }

    /// Encodes the metrics in the OpenMetrics text format.
    pub fn text(&self) -> String {
        let mut text = String::new();
        match prometheus_client::encoding::text::encode(&mut text, &self.registry) {
            Ok(()) => text,
            Err(error) => format!("# failed to encode metrics: {error}\n"),
        }
    }

    /// Removes all series of a cluster that was deleted or is now managed by another leader.
    pub fn forget(&self, cluster: &ClusterLabels) {
        let Self {
            registry: _,
            situations,
            condition,
            role,
            errant_transactions,
            epoch,
            instances_ready,
            ackers,
            acknowledgements,
            settings_drifted,
            instances_leaving,
            volumes_left,
            ackers_removed,
            failovers,
            switchovers,
            write_gap,
            write_gap_last,
            step,
            authority_expiry,
            certificate_expiry,
            refusals,
            // These are not per cluster.
            field_conflicts: _,
            writes: _,
            api_writes: _,
            pass: _,
            reconcile: _,
            order: _,
            orders: _,
            errors: _,
            panics: _,
            leading: _,
            broken_on_purpose: _,
            agents_connected: _,
        } = self;
        situations.forget(cluster);
        condition.forget(cluster);
        role.forget(cluster);
        errant_transactions.forget(cluster);
        step.forget(cluster);
        certificate_expiry.forget(cluster);
        refusals.forget(cluster);
        write_gap.remove(cluster);
        write_gap_last.remove(cluster);
        for gauge in [
            epoch,
            instances_ready,
            ackers,
            acknowledgements,
            settings_drifted,
            instances_leaving,
            volumes_left,
            authority_expiry,
        ] {
            gauge.remove(cluster);
        }
        for counter in [ackers_removed, failovers, switchovers] {
            counter.remove(cluster);
        }
    }
}

#[cfg(test)]
mod tests;
