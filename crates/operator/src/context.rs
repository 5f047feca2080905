//! State shared by all operator tasks, and state shared by the tasks of one cluster.

use std::sync::{Arc, Mutex, PoisonError};

use api::{MySQLBackup, MySQLCluster, MySQLDatabase, MySQLUser};
use dial::Dialer;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{
    ConfigMap, Node, ObjectReference, PersistentVolumeClaim, Pod, Secret, Service,
};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use katazuke_core::conditions::Condition;
use kube::{Client, Resource};
use leader::CurrentTerm;
use manifests::Platform;
use prometheus_client::metrics::gauge::Gauge;
use tokio::sync::{Notify, Semaphore};

use crate::agents::{ConnectionPacer, PassTrigger};
use crate::backup::{SharedBackupState, key_by_pod_label, key_by_spec};
use crate::cluster::config_validation::ConfigValidations;
use crate::cluster::crd_check::CrdSchemaCheck;
use crate::cluster::explain::PassExplanations;
use crate::cluster::mysqld_states::MysqldStates;
use crate::cluster::resources::{CertificateExpiries, EventMessages, GameDayMode, ValidatedSpec};
use crate::cluster::service_name_locks::ServiceNameLocks;
use crate::cluster::shard::Shard;
use crate::cluster::upgrade_check::UpgradeChecks;
use crate::events::EventPublisher;
use crate::k8s::budget::ApiBudget;
use crate::k8s::cache::{Cache, ClusterKey, key_by_label, key_by_name};
use crate::metrics::Metrics;
use crate::pass::PassCounter;
use crate::sql_objects::key_by_cluster;

/// Applies to the reconciliation of owned objects only. HA passes are not limited.
const MAX_CONCURRENT_RECONCILES: usize = 16;

/// The watch caches.
pub struct Caches {
    /// MySQLCluster resources.
    pub clusters: Arc<Cache<MySQLCluster>>,
    /// Instance Pods.
    pub pods: Arc<Cache<Pod>>,
    /// Instance PVCs.
    pub pvcs: Arc<Cache<PersistentVolumeClaim>>,
    /// Managed Services.
    pub services: Arc<Cache<Service>>,
    /// Managed ConfigMaps.
    pub config_maps: Arc<Cache<ConfigMap>>,
    /// Managed Secrets.
    pub secrets: Arc<Cache<Secret>>,
    /// The EndpointSlices of managed Services.
    pub endpoint_slices: Arc<Cache<EndpointSlice>>,
    /// Managed PodDisruptionBudgets.
    pub pdbs: Arc<Cache<PodDisruptionBudget>>,
    /// All Nodes. Only their taints are used.
    pub nodes: Arc<Cache<Node>>,
    /// MySQLBackup resources.
    pub backups: Arc<Cache<MySQLBackup>>,
    /// Backup and restore Jobs.
    pub jobs: Arc<Cache<Job>>,
    /// Archiver Deployments.
    pub deployments: Arc<Cache<Deployment>>,
    /// The Pods of archivers and Jobs.
    pub backup_pods: Arc<Cache<Pod>>,
    /// MySQLDatabase resources.
    pub databases: Arc<Cache<MySQLDatabase>>,
    /// MySQLUser resources.
    pub users: Arc<Cache<MySQLUser>>,
}

impl Caches {
    /// Creates empty caches.
    pub fn new() -> Self {
        Self {
            clusters: Cache::new(key_by_name),
            pods: Cache::new(key_by_label),
            pvcs: Cache::new(key_by_label),
            services: Cache::new(key_by_label),
            config_maps: Cache::new(key_by_label),
            secrets: Cache::new(key_by_label),
            endpoint_slices: Cache::new(key_by_label),
            pdbs: Cache::new(key_by_label),
            nodes: Cache::new(key_by_name),
            backups: Cache::new(key_by_spec),
            jobs: Cache::new(key_by_label),
            deployments: Cache::new(key_by_label),
            backup_pods: Cache::new(key_by_pod_label),
            databases: Cache::new(key_by_cluster),
            users: Cache::new(key_by_cluster),
        }
    }

    /// Whether the required caches are synced. EndpointSlices and Nodes are optional: an unknown
    /// Node is treated as not tainted out-of-service.
    pub fn are_synced(&self) -> bool {
        let Self {
            clusters,
            pods,
            pvcs,
            services,
            config_maps,
            secrets,
            pdbs,
            endpoint_slices: _,
            nodes: _,
            // Failover must not depend on the CRDs and permissions of other controllers.
            backups: _,
            jobs: _,
            deployments: _,
            backup_pods: _,
            databases: _,
            users: _,
        } = self;
        clusters.is_synced()
            && pods.is_synced()
            && pvcs.is_synced()
            && services.is_synced()
            && config_maps.is_synced()
            && secrets.is_synced()
            && pdbs.is_synced()
    }

    /// Whether the caches that only backups need are synced.
    pub fn are_backup_caches_synced(&self) -> bool {
        self.backups.is_synced()
            && self.jobs.is_synced()
            && self.deployments.is_synced()
            && self.backup_pods.is_synced()
    }

    /// Looks up a Node by name.
    pub fn node(&self, name: &str) -> Option<Arc<Node>> {
        self.nodes.get(
            &ClusterKey {
                namespace: String::new(),
                name: name.to_owned(),
            },
            name,
        )
    }
}

impl Default for Caches {
    fn default() -> Self {
        Self::new()
    }
}

/// Dependencies shared by all tasks.
pub struct Context {
    /// The Kubernetes client for background work. It writes only while this process is the leader.
    pub client: Client,
    /// Creates clients with other priorities.
    pub budget: ApiBudget,
    /// The clusters that this process manages.
    pub shard: Shard,
    /// The watch caches.
    pub caches: Caches,
    /// The operator's metrics.
    pub metrics: Arc<Metrics>,
    /// The current leadership term.
    pub term: CurrentTerm,
    /// Opens connections to agents.
    pub dialer: Arc<dyn Dialer>,
    /// Publishes Kubernetes Events.
    pub events: EventPublisher,
    /// Limits concurrent connection attempts.
    pub pacer: ConnectionPacer,
    /// The last pass of each cluster, for `katazuke explain`.
    pub explanations: PassExplanations,
    /// Whether the installed CRD has every field of the HA record.
    pub crd_check: CrdSchemaCheck,
    /// Limits concurrent reconciliations of owned objects.
    pub reconcile_permits: Semaphore,
    /// Held while checking and creating Services, because two clusters may need the same name.
    pub service_name_locks: ServiceNameLocks,
    /// The operator's own image, from which the agent is copied.
    pub agent_image: String,
    /// The platform settings.
    pub platform: Platform,
    /// Whether game days are enabled.
    pub game_days: GameDayMode,
}

/// The arguments of [`Context::new`].
pub struct ContextParams {
    /// The Kubernetes client for background work. It writes only while this process is the leader.
    pub client: Client,
    /// Creates clients with other priorities.
    pub budget: ApiBudget,
    /// The clusters that this process manages.
    pub shard: Shard,
    /// The operator's metrics.
    pub metrics: Arc<Metrics>,
    /// The current leadership term.
    pub term: CurrentTerm,
    /// Opens connections to agents.
    pub dialer: Arc<dyn Dialer>,
    /// Publishes Kubernetes Events.
    pub events: EventPublisher,
    /// The image that the agent is copied from.
    pub agent_image: String,
    /// The platform settings.
    pub platform: Platform,
    /// Whether game days are enabled.
    pub game_days: GameDayMode,
}

impl Context {
    /// Creates a context with empty caches.
    pub fn new(params: ContextParams) -> Arc<Self> {
        let ContextParams {
            client,
            budget,
            shard,
            metrics,
            term,
            dialer,
            events,
            agent_image,
            platform,
            game_days,
        } = params;
        let caches = Caches::new();
        let reconcile_permits = Semaphore::new(MAX_CONCURRENT_RECONCILES);
        Arc::new(Self {
            client,
            budget,
            shard,
            caches,
            metrics,
            term,
            dialer,
            events,
            pacer: ConnectionPacer::default(),
            explanations: PassExplanations::default(),
            crd_check: CrdSchemaCheck::default(),
            reconcile_permits,
            service_name_locks: ServiceNameLocks::default(),
            agent_image,
            platform,
            game_days,
        })
    }
}

/// State shared by a cluster's resources task, which reconciles owned objects, and its HA task. The
/// HA task does not wait for the resources task.
pub struct SharedClusterState {
    /// Wakes the HA task.
    pub wake: PassTrigger,
    /// Wakes the resources task.
    pub wake_resources: Notify,
    /// Assigns pass ids for both tasks.
    pub passes: PassCounter,
    /// The validation of the latest `spec.config` change.
    pub config_validations: ConfigValidations,
    /// The check of a pending MySQL upgrade.
    pub upgrade_checks: UpgradeChecks,
    /// Whether each Pod's mysqld started.
    pub mysqld_states: MysqldStates,
    /// The state of the backup task.
    pub backup: SharedBackupState,
    resource_report: Mutex<ResourceReport>,
}

/// The result of reconciling a cluster's owned objects.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ResourceReport {
    /// The `metadata.generation` that was reconciled.
    pub generation: Option<i64>,
    /// The last spec that was valid.
    pub valid_spec: Option<Arc<ValidatedSpec>>,
    /// The conditions about owned objects.
    pub conditions: Vec<Condition>,
    /// Event messages that explain pending Pods and PVCs.
    pub event_messages: EventMessages,
    /// What would happen to the data if the resource were deleted now.
    pub on_deletion: Option<String>,
    /// Warnings about the spec and Pods, for `status.warnings`.
    pub warnings: Vec<api::ClusterWarning>,
    /// When the certificates expire.
    pub expiries: CertificateExpiries,
}

impl ResourceReport {
    /// Returns the conditions that indicate a problem.
    pub fn abnormal_conditions(&self) -> impl Iterator<Item = &Condition> {
        let is_abnormal = |condition: &&Condition| {
            let healthy_status = !api::has_negative_polarity(condition.kind);
            condition.status != Some(healthy_status)
        };
        self.conditions.iter().filter(is_abnormal)
    }
}

impl SharedClusterState {
    /// Creates the state. `connected` is the gauge of connected agents.
    pub fn new(connected: Gauge) -> Self {
        Self {
            wake: PassTrigger::new(connected),
            wake_resources: Notify::new(),
            passes: PassCounter::default(),
            config_validations: ConfigValidations::default(),
            upgrade_checks: UpgradeChecks::default(),
            mysqld_states: MysqldStates::default(),
            backup: SharedBackupState::default(),
            resource_report: Mutex::default(),
        }
    }

    /// Returns a copy of the latest resource report.
    pub fn resource_report(&self) -> ResourceReport {
        self.resource_report
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Stores a report and wakes the HA task, which writes it to the status.
    pub fn set_resource_report(&self, resource_report: ResourceReport) {
        *self
            .resource_report
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = resource_report;
        self.wake.trigger();
        self.backup.wake.notify_one();
    }
}

/// Returns a reference to `object` for use in Events.
pub fn object_reference<K: Resource<DynamicType = ()>>(object: &K) -> ObjectReference {
    object.object_ref(&())
}
