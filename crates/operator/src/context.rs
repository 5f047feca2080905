//! State shared by all operator tasks, and state shared by the two tasks of one cluster.

use std::sync::{Arc, Mutex, PoisonError};

use api::MySQLCluster;
use dial::Dialer;
use k8s_openapi::api::core::v1::{
    ConfigMap, Node, ObjectReference, PersistentVolumeClaim, Pod, Secret, Service,
};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use katazuke_core::conditions::Condition;
use kube::{Client, Resource};
use leader::CurrentTerm;
use prometheus_client::metrics::gauge::Gauge;
use tokio::sync::{Notify, Semaphore};

use crate::agents::Wake;
use crate::cache::{Cache, Key, by_label, by_name};
use crate::definition::Definition;
use crate::events::Voice;
use crate::explain::Explanations;
use crate::metrics::Metrics;
use crate::pass::Passes;
use crate::resources::{Expiries, GameDays, Quotes, Valid};
use crate::trials::Trials;

/// Applies to the reconciliation of owned objects only. HA passes are not limited.
const RECONCILING_MAX: usize = 16;

/// The watch caches.
pub struct Caches {
    /// MySQLCluster resources.
    pub clusters: Arc<Cache<MySQLCluster>>,
    /// Instance Pods.
    pub pods: Arc<Cache<Pod>>,
    /// Instance PVCs.
    pub claims: Arc<Cache<PersistentVolumeClaim>>,
    /// Managed Services.
    pub services: Arc<Cache<Service>>,
    /// Managed ConfigMaps.
    pub config_maps: Arc<Cache<ConfigMap>>,
    /// Managed Secrets.
    pub secrets: Arc<Cache<Secret>>,
    /// The EndpointSlices of managed Services.
    pub slices: Arc<Cache<EndpointSlice>>,
    /// Managed PodDisruptionBudgets.
    pub budgets: Arc<Cache<PodDisruptionBudget>>,
    /// All Nodes. Only their taints are used.
    pub nodes: Arc<Cache<Node>>,
}

impl Caches {
    /// Creates empty caches.
    pub fn new() -> Self {
        Self {
            clusters: Cache::new(by_name),
            pods: Cache::new(by_label),
            claims: Cache::new(by_label),
            services: Cache::new(by_label),
            config_maps: Cache::new(by_label),
            secrets: Cache::new(by_label),
            slices: Cache::new(by_label),
            budgets: Cache::new(by_label),
            nodes: Cache::new(by_name),
        }
    }

    /// Whether the required caches are synced. EndpointSlices and Nodes are optional: an unknown
    /// Node is treated as not tainted out-of-service.
    pub fn are_synced(&self) -> bool {
        let Self {
            clusters,
            pods,
            claims,
            services,
            config_maps,
            secrets,
            budgets,
            slices: _,
            nodes: _,
        } = self;
        clusters.is_synced()
            && pods.is_synced()
            && claims.is_synced()
            && services.is_synced()
            && config_maps.is_synced()
            && secrets.is_synced()
            && budgets.is_synced()
    }

    /// Looks up a Node by name.
    pub fn node(&self, name: &str) -> Option<Arc<Node>> {
        self.nodes.get(
            &Key {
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
    /// The Kubernetes client, which writes only while this process is the leader.
    pub client: Client,
    /// The watch caches.
    pub caches: Caches,
    /// The operator's metrics.
    pub metrics: Arc<Metrics>,
    /// The current leadership term.
    pub term: CurrentTerm,
    /// Opens connections to agents.
    pub dialer: Arc<dyn Dialer>,
    /// Publishes Kubernetes Events.
    pub voice: Voice,
    /// The last pass of each cluster, for `katazuke explain`.
    pub explanations: Explanations,
    /// Whether the installed CRD has every field of the HA record.
    pub definition: Definition,
    /// Limits concurrent reconciliations of owned objects.
    pub reconciling: Semaphore,
    /// Held while checking and creating Services, because two clusters may need the same name.
    pub naming: tokio::sync::Mutex<()>,
    /// The operator's own image, from which the agent is copied.
    pub agent_image: String,
    /// Whether game days are enabled.
    pub game_days: GameDays,
}

/// The arguments of [`Context::new`].
pub struct Parts {
    /// The Kubernetes client, which writes only while this process is the leader.
    pub client: Client,
    /// The operator's metrics.
    pub metrics: Arc<Metrics>,
    /// The current leadership term.
    pub term: CurrentTerm,
    /// Opens connections to agents.
    pub dialer: Arc<dyn Dialer>,
    /// Publishes Kubernetes Events.
    pub voice: Voice,
    /// The image that the agent is copied from.
    pub agent_image: String,
    /// Whether game days are enabled.
    pub game_days: GameDays,
}

impl Context {
    /// Creates a context with empty caches.
    pub fn new(parts: Parts) -> Arc<Self> {
        let Parts {
            client,
            metrics,
            term,
            dialer,
            voice,
            agent_image,
            game_days,
        } = parts;
        let (caches, reconciling) = (Caches::new(), Semaphore::new(RECONCILING_MAX));
        Arc::new(Self {
            client,
            caches,
            metrics,
            term,
            dialer,
            voice,
            explanations: Explanations::default(),
            definition: Definition::default(),
            reconciling,
            naming: tokio::sync::Mutex::default(),
            agent_image,
            game_days,
        })
    }
}

/// State shared by a cluster's resources task, which reconciles owned objects, and its HA task. The
/// HA task does not wait for the resources task.
pub struct Shared {
    /// Wakes the HA task.
    pub wake: Wake,
    /// Wakes the resources task.
    pub resources: Notify,
    /// Assigns pass ids for both tasks.
    pub passes: Passes,
    /// The validation of the latest `spec.config` change.
    pub trials: Trials,
    findings: Mutex<Findings>,
}

/// The result of reconciling a cluster's owned objects.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Findings {
    /// The `metadata.generation` that was reconciled.
    pub generation: Option<i64>,
    /// The last spec that was valid.
    pub valid: Option<Arc<Valid>>,
    /// The conditions about owned objects.
    pub conditions: Vec<Condition>,
    /// Event messages that explain pending Pods and PVCs.
    pub quotes: Quotes,
    /// What would happen to the data if the resource were deleted now.
    pub on_deletion: Option<String>,
    /// When the certificates expire.
    pub expiries: Expiries,
}

impl Findings {
    /// Returns the conditions that indicate a problem.
    pub fn troubles(&self) -> impl Iterator<Item = &Condition> {
        let is_trouble = |condition: &&Condition| {
            let well = !api::is_wanted_false(condition.kind);
            condition.status != Some(well)
        };
        self.conditions.iter().filter(is_trouble)
    }
}

impl Shared {
    /// Creates the state. `connected` is the gauge of connected agents.
    pub fn new(connected: Gauge) -> Self {
        Self {
            wake: Wake::new(connected),
            resources: Notify::new(),
            passes: Passes::default(),
            trials: Trials::default(),
            findings: Mutex::default(),
        }
    }

    /// Returns a copy of the latest resource report.
    pub fn findings(&self) -> Findings {
        self.findings
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Stores a report and wakes the HA task, which writes it to the status.
    pub fn find(&self, findings: Findings) {
        *self.findings.lock().unwrap_or_else(PoisonError::into_inner) = findings;
        self.wake.now();
    }
}

/// Returns a reference to `object` for use in Events.
pub fn reference<K: Resource<DynamicType = ()>>(object: &K) -> ObjectReference {
    object.object_ref(&())
}
