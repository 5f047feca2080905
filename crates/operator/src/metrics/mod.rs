//! The operator's Prometheus metrics, documented in docs/metrics.md.
//!
//! The only user-controlled label values are names of clusters, namespaces and field managers.

mod backup;
mod conditions;
mod labels;
mod per_cluster;
mod situations;
mod writes;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use manifests::ConflictPolicy;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

use crate::k8s::write_limits::WriteRateLimiter;
use backup::BackupMetrics;
pub(crate) use backup::BackupValues;
pub(crate) use labels::ErrorStep;
use labels::escape_label_value;
pub use labels::{
    ClusterLabels, CommandLabels, CommandOutcomeLabels, ConditionLabels, ConflictLabels,
    ErrorLabels, InstanceLabels, RefusalLabels, RoleLabel, RoleLabels, StepLabels, WriteLabels,
};
pub use per_cluster::PerClusterFamily;
pub use situations::SituationMetrics;

type SecondsGauge = Gauge<f64, AtomicU64>;

/// The `reason` label of the error counter while the installed CRD is outdated.
pub(crate) const OUTDATED_CRD_REASON: &str = "DefinitionOlder";

/// All operator metrics. The help texts with which they are registered describe them.
pub struct Metrics {
    registry: Registry,
    pub situations: SituationMetrics,
    pub condition: PerClusterFamily<ConditionLabels, Gauge>,
    pub role: PerClusterFamily<RoleLabels, Gauge>,
    pub errant_transactions: PerClusterFamily<InstanceLabels, Gauge>,
    pub epoch: Family<ClusterLabels, Gauge>,
    pub instances_ready: Family<ClusterLabels, Gauge>,
    pub ackers: Family<ClusterLabels, Gauge>,
    pub acknowledgements: Family<ClusterLabels, Gauge>,
    pub settings_drifted: Family<ClusterLabels, Gauge>,
    pub surplus_instances: Family<ClusterLabels, Gauge>,
    pub unused_pvcs: Family<ClusterLabels, Gauge>,
    pub ackers_removed: Family<ClusterLabels, Counter>,
    pub failovers: Family<ClusterLabels, Counter>,
    pub switchovers: Family<ClusterLabels, Counter>,
    pub write_gap: Family<ClusterLabels, Histogram>,
    pub write_gap_last: Family<ClusterLabels, SecondsGauge>,
    pub step_duration: PerClusterFamily<StepLabels, Histogram>,
    pub ca_expiry: Family<ClusterLabels, Gauge>,
    pub certificate_expiry: PerClusterFamily<InstanceLabels, Gauge>,
    pub(crate) backup: BackupMetrics,
    pub field_conflicts: Family<ConflictLabels, Counter>,
    pub writes: WriteRateLimiter,
    pub api_writes: Family<WriteLabels, Counter>,
    pub pass_duration: Histogram,
    pub reconcile_duration: Histogram,
    pub command_duration: Family<CommandLabels, Histogram>,
    pub commands: Family<CommandOutcomeLabels, Counter>,
    pub refusals: PerClusterFamily<RefusalLabels, Counter>,
    pub errors: Family<ErrorLabels, Counter>,
    pub panics: Counter,
    pub leading: Gauge,
    pub fault_injected: Gauge,
    pub agents_connected: Gauge,
    pub api_requests_waiting: Gauge,
    pub shard_leading: Gauge,
    pub inactive_shards: Gauge,
}

const LATENCY_BUCKETS: [f64; 10] = [0.001, 0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 10.0];
const WRITE_GAP_BUCKETS: [f64; 12] = [
    0.1, 0.25, 0.5, 1.0, 1.5, 2.0, 3.0, 5.0, 10.0, 30.0, 60.0, 300.0,
];
const STEP_BUCKETS: [f64; 12] = [
    0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.0, 5.0, 10.0, 30.0, 60.0, 300.0,
];

impl Metrics {
    /// Counts a field ownership conflict.
    pub(crate) fn count_field_conflict(
        &self,
        kind: &'static str,
        field: &str,
        manager: &str,
        decision: ConflictPolicy,
    ) {
        let labels = ConflictLabels {
            kind,
            field: escape_label_value(field),
            manager: escape_label_value(manager),
            decision: match decision {
                ConflictPolicy::Take => "taken",
                ConflictPolicy::Yield => "left",
            },
        };
        self.field_conflicts.get_or_create(&labels).inc();
    }

    pub(crate) fn count_error(&self, step: ErrorStep, reason: &'static str) {
        let step = step.name();
        let labels = ErrorLabels { step, reason };
        self.errors.get_or_create(&labels).inc();
    }

    /// Creates and registers all metrics.
    pub fn new() -> Arc<Self> {
        let mut metrics = Self::unregistered();
        metrics.register_cluster_metrics();
        metrics.register_transition_metrics();
        metrics.register_operator_metrics();
        metrics.register_collectors();
        metrics.backup.register(&mut metrics.registry);
        Arc::new(metrics)
    }

    fn unregistered() -> Self {
        Self {
            registry: Registry::with_prefix("katazuke"),
            situations: SituationMetrics::default(),
            condition: PerClusterFamily::new(
                "cluster_condition",
                "1 for the current status of a MySQLCluster condition, 0 for the other two",
                Gauge::default,
            ),
            role: PerClusterFamily::new(
                "cluster_role",
                "1 for the verified role of an instance",
                Gauge::default,
            ),
            errant_transactions: PerClusterFamily::new(
                "cluster_errant_transactions",
                "Number of transactions that an instance has and the primary lacks",
                Gauge::default,
            ),
            epoch: Family::default(),
            instances_ready: Family::default(),
            ackers: Family::default(),
            acknowledgements: Family::default(),
            settings_drifted: Family::default(),
            surplus_instances: Family::default(),
            unused_pvcs: Family::default(),
            ackers_removed: Family::default(),
            failovers: Family::default(),
            switchovers: Family::default(),
            write_gap: Family::new_with_constructor(|| Histogram::new(WRITE_GAP_BUCKETS)),
            write_gap_last: Family::default(),
            step_duration: PerClusterFamily::new(
                "cluster_step_duration_seconds",
                "Duration of each step of a failover, switchover or semi-sync reconfiguration",
                || Histogram::new(STEP_BUCKETS),
            ),
            ca_expiry: Family::default(),
            certificate_expiry: PerClusterFamily::new(
                "cluster_certificate_expiry_time_seconds",
                "Expiry of the certificate in an instance's Secret, as Unix time",
                Gauge::default,
            ),
            backup: BackupMetrics::new(),
            field_conflicts: Family::default(),
            writes: WriteRateLimiter::default(),
            api_writes: Family::default(),
            pass_duration: Histogram::new(LATENCY_BUCKETS),
            reconcile_duration: Histogram::new(LATENCY_BUCKETS),
            command_duration: Family::new_with_constructor(|| Histogram::new(LATENCY_BUCKETS)),
            commands: Family::default(),
            refusals: PerClusterFamily::new(
                "cluster_refusals",
                "Rejected agent commands and annotations, by name (act) and failed check (gate)",
                Counter::default,
            ),
            errors: Family::default(),
            panics: Counter::default(),
            leading: Gauge::default(),
            fault_injected: Gauge::default(),
            agents_connected: Gauge::default(),
            api_requests_waiting: Gauge::default(),
            shard_leading: Gauge::default(),
            inactive_shards: Gauge::default(),
        }
    }

    fn register_cluster_metrics(&mut self) {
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
            self.surplus_instances.clone(),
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
            self.unused_pvcs.clone(),
        );
        r.register(
            "cluster_authority_expiry_time_seconds",
            "Expiry of the cluster CA, as Unix time",
            self.ca_expiry.clone(),
        );
    }

    fn register_transition_metrics(&mut self) {
        let r = &mut self.registry;
        r.register(
            "cluster_ackers_removed",
            "HA record updates that reduced the number of semi-sync replicas under the same primary",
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
        r.register_collector(Box::new(self.step_duration.clone()));
        r.register_collector(Box::new(self.certificate_expiry.clone()));
        r.register_collector(Box::new(self.refusals.clone()));
        r.register_collector(Box::new(self.writes.clone()));
    }

    fn register_operator_metrics(&mut self) {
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
            self.pass_duration.clone(),
        );
        r.register_with_unit(
            "reconcile_duration",
            "Duration of a reconciliation of owned objects",
            Unit::Seconds,
            self.reconcile_duration.clone(),
        );
        r.register_with_unit(
            "order_duration",
            "Time from sending an agent command to its reply",
            Unit::Seconds,
            self.command_duration.clone(),
        );
        r.register("orders", "Agent commands by outcome", self.commands.clone());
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
            self.fault_injected.clone(),
        );
        r.register(
            "agents_connected",
            "Number of agents with a connected watch stream",
            self.agents_connected.clone(),
        );
        r.register(
            "api_requests_waiting",
            "Number of Kubernetes API requests that wait for the request budget",
            self.api_requests_waiting.clone(),
        );
        r.register(
            "shard_leading",
            "Whether this process is the leader of a named shard",
            self.shard_leading.clone(),
        );
        r.register(
            "inactive_shards",
            "Number of named shards that have clusters but no leader",
            self.inactive_shards.clone(),
        );
    }

    /// Encodes the metrics in the OpenMetrics text format.
    pub fn encode(&self) -> String {
        let mut text = String::new();
        match prometheus_client::encoding::text::encode(&mut text, &self.registry) {
            Ok(()) => text,
            Err(error) => format!("# failed to encode metrics: {error}\n"),
        }
    }

    /// Removes all series of a cluster that was deleted or is now managed by another leader.
    pub fn remove_cluster(&self, cluster: &ClusterLabels) {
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
            surplus_instances,
            unused_pvcs,
            ackers_removed,
            failovers,
            switchovers,
            write_gap,
            write_gap_last,
            step_duration,
            ca_expiry,
            certificate_expiry,
            refusals,
            backup,
            // These are not per cluster.
            field_conflicts: _,
            writes: _,
            api_writes: _,
            pass_duration: _,
            reconcile_duration: _,
            command_duration: _,
            commands: _,
            errors: _,
            panics: _,
            leading: _,
            fault_injected: _,
            agents_connected: _,
            api_requests_waiting: _,
            shard_leading: _,
            inactive_shards: _,
        } = self;
        situations.remove_cluster(cluster);
        condition.remove_cluster(cluster);
        role.remove_cluster(cluster);
        errant_transactions.remove_cluster(cluster);
        step_duration.remove_cluster(cluster);
        certificate_expiry.remove_cluster(cluster);
        refusals.remove_cluster(cluster);
        backup.remove_cluster(cluster);
        write_gap.remove(cluster);
        write_gap_last.remove(cluster);
        for gauge in [
            epoch,
            instances_ready,
            ackers,
            acknowledgements,
            settings_drifted,
            surplus_instances,
            unused_pvcs,
            ca_expiry,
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
