//! The catalogue of metrics; docs/metrics.md lists them. Nothing that a user typed
//! becomes a label, apart from the names of clusters, of namespaces and of those
//! who write our objects. Never decides anything.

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

/// Everything that is measured.
pub struct Metrics {
    registry: Registry,
    /// The situation that holds, and those that were there.
    pub situations: Situations,
    /// 1 for the status that a condition has, 0 for the two others.
    pub condition: OfClusters<ConditionLabels, Gauge>,
    /// 1 for the role that an instance serves in.
    pub role: OfClusters<RoleLabels, Gauge>,
    /// How many transactions an instance has and the primary has not.
    pub errant_transactions: OfClusters<InstanceLabels, Gauge>,
    /// Rises with every change of the primary.
    pub epoch: Family<ClusterLabels, Gauge>,
    /// Instances that are verified and serve.
    pub instances_ready: Family<ClusterLabels, Gauge>,
    /// Size of K, the recorded acker set.
    pub ackers: Family<ClusterLabels, Gauge>,
    /// k, for how many acknowledgements a commit waits.
    pub acknowledgements: Family<ClusterLabels, Gauge>,
    /// Forced settings that somebody changed on a running server.
    pub settings_drifted: Family<ClusterLabels, Gauge>,
    /// Instances beyond `spec.replicas` that have not left yet.
    pub instances_leaving: Family<ClusterLabels, Gauge>,
    /// Volumes that no instance uses.
    pub volumes_left: Family<ClusterLabels, Gauge>,
    /// Ackers that were taken out of K (R5).
    pub ackers_removed: Family<ClusterLabels, Counter>,
    /// Failovers that were completed.
    pub failovers: Family<ClusterLabels, Counter>,
    /// Switchovers that were completed.
    pub switchovers: Family<ClusterLabels, Counter>,
    /// How long no instance took writes at a change of the primary.
    pub write_gap: Family<ClusterLabels, Histogram>,
    /// The last one of these.
    pub write_gap_last: Family<ClusterLabels, Seconds>,
    /// How long each step of a transition took.
    pub step: OfClusters<StepLabels, Histogram>,
    /// When the certificate authority expires, since 1970.
    pub authority_expiry: Family<ClusterLabels, Gauge>,
    /// When the certificate of an instance expires, since 1970.
    pub certificate_expiry: OfClusters<InstanceLabels, Gauge>,
    /// Fields that another manager held, by what was done about it.
    pub field_conflicts: Family<ConflictLabels, Counter>,
    /// How often each object was written.
    pub writes: Writes,
    /// Writes to the API server.
    pub api_writes: Family<WriteLabels, Counter>,
    /// How long a pass took.
    pub pass: Histogram,
    /// How long a reconciliation of owned objects took.
    pub reconcile: Histogram,
    /// From order to answer.
    pub order: Family<ActLabels, Histogram>,
    /// Orders by what became of them.
    pub orders: Family<OrderLabels, Counter>,
    /// Orders that an agent refused.
    pub refusals: OfClusters<RefusalLabels, Counter>,
    /// Passes that failed, by step.
    pub errors: Family<ErrorLabels, Counter>,
    /// Tasks of clusters that panicked and were started again.
    pub panics: Counter,
    /// 1 while this replica leads.
    pub leading: Gauge,
    /// 1 while a game day breaks this process.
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
    /// One more conflict with a manager that holds a field of ours.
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

    /// A step that failed, with the variant of its error.
    pub(crate) fn failed(&self, step: ErrorStep, reason: &'static str) {
        let step = step.name();
        let labels = ErrorLabels { step, reason };
        self.errors.get_or_create(&labels).inc();
    }

    /// Registers the catalogue.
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
                "1 for the status that a condition of the resource has, 0 for the two others",
                Gauge::default,
            ),
            role: OfClusters::new(
                "cluster_role",
                "1 for the role that an instance is verified to serve in",
                Gauge::default,
            ),
            errant_transactions: OfClusters::new(
                "cluster_errant_transactions",
                "Transactions of an instance that the primary has not",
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
                "Time in each recorded step of a change of the primary or of the ackers",
                || Histogram::new(STEPS),
            ),
            authority_expiry: Family::default(),
            certificate_expiry: OfClusters::new(
                "cluster_certificate_expiry_time_seconds",
                "When the certificate in an instance's Secret expires, since 1970",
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
                "Orders that an agent refused, consents that name what is not there, instances that cannot be fenced, and annotations that there are not, by act and gate",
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
            "Rises with every change of the primary",
            self.epoch.clone(),
        );
        r.register(
            "cluster_instances_ready",
            "Instances that are verified and serve",
            self.instances_ready.clone(),
        );
        r.register(
            "cluster_instances_leaving",
            "Instances that are more than spec.replicas asks for and have not left yet",
            self.instances_leaving.clone(),
        );
        r.register(
            "cluster_ackers",
            "Instances that are recorded as ackers",
            self.ackers.clone(),
        );
        r.register(
            "cluster_acknowledgements",
            "Acknowledgements that a commit waits for",
            self.acknowledgements.clone(),
        );
        r.register(
            "cluster_settings_drifted",
            "Forced settings of running servers that somebody changed",
            self.settings_drifted.clone(),
        );
        r.register(
            "cluster_volumes_left",
            "Volumes that no instance uses, as listed in status.retainedVolumes",
            self.volumes_left.clone(),
        );
        r.register(
            "cluster_authority_expiry_time_seconds",
            "When the certificate authority of a cluster expires, since 1970",
            self.authority_expiry.clone(),
        );
    }

    fn register_changes(&mut self) {
        let r = &mut self.registry;
        r.register(
            "cluster_ackers_removed",
            "Ackers that were locked out by the primary and taken out of the record",
            self.ackers_removed.clone(),
        );
        r.register(
            "cluster_failovers",
            "Unplanned changes of the primary that were completed",
            self.failovers.clone(),
        );
        r.register(
            "cluster_switchovers",
            "Planned changes of the primary that were completed",
            self.switchovers.clone(),
        );
        r.register_with_unit(
            "cluster_write_gap",
            "Time without a writable primary at a change of the primary",
            Unit::Seconds,
            self.write_gap.clone(),
        );
        r.register_with_unit(
            "cluster_write_gap_last",
            "The last time without a writable primary",
            Unit::Seconds,
            self.write_gap_last.clone(),
        );
    }

    /// Those that know their names themselves.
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
            "Fields that another manager held, by what was done about it",
            self.field_conflicts.clone(),
        );
        r.register_with_unit(
            "pass_duration",
            "Duration of a pass over one cluster",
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
            "From an order to an agent to its answer",
            Unit::Seconds,
            self.order.clone(),
        );
        r.register("orders", "Orders to agents by outcome", self.orders.clone());
        r.register("errors", "Steps that failed", self.errors.clone());
        r.register(
            "panics",
            "Tasks of clusters that panicked and were started again",
            self.panics.clone(),
        );
        r.register(
            "leading",
            "1 while this replica leads",
            self.leading.clone(),
        );
        r.register(
            "broken_on_purpose",
            "1 while a game day breaks this replica",
            self.broken_on_purpose.clone(),
        );
        r.register(
            "agents_connected",
            "Agents whose stream is connected",
            self.agents_connected.clone(),
        );
    }

    /// The text that Prometheus reads.
    pub fn text(&self) -> String {
        let mut text = String::new();
        match prometheus_client::encoding::text::encode(&mut text, &self.registry) {
            Ok(()) => text,
            Err(error) => format!("# cannot encode: {error}\n"),
        }
    }

    /// Forgets a cluster that is gone, or another one's to watch.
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
            // Of no cluster.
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
