//! The watch caches, each keyed by cluster.

use std::sync::Arc;

use api::{MySQLBackup, MySQLCluster, MySQLDatabase, MySQLUser};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ConfigMap, Node, PersistentVolumeClaim, Pod, Secret, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::ResourceExt;
use manifests::backup::POD_LABEL;

use crate::k8s::cache::{Cache, ClusterKey, key_by_label, key_by_name};

pub struct Caches {
    pub clusters: Arc<Cache<MySQLCluster>>,
    pub pods: Arc<Cache<Pod>>,
    pub pvcs: Arc<Cache<PersistentVolumeClaim>>,
    pub services: Arc<Cache<Service>>,
    pub config_maps: Arc<Cache<ConfigMap>>,
    pub secrets: Arc<Cache<Secret>>,
    pub endpoint_slices: Arc<Cache<EndpointSlice>>,
    pub pdbs: Arc<Cache<PodDisruptionBudget>>,
    /// All Nodes. Only their names, labels and taints are used.
    pub nodes: Arc<Cache<Node>>,
    pub backups: Arc<Cache<MySQLBackup>>,
    /// Backup and restore Jobs.
    pub jobs: Arc<Cache<Job>>,
    /// Archiver and proxy Deployments.
    pub deployments: Arc<Cache<Deployment>>,
    pub network_policies: Arc<Cache<NetworkPolicy>>,
    /// The Pods of archivers and Jobs.
    pub backup_pods: Arc<Cache<Pod>>,
    pub databases: Arc<Cache<MySQLDatabase>>,
    pub users: Arc<Cache<MySQLUser>>,
}

impl Caches {
    pub(crate) fn new() -> Self {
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
            backups: Cache::new(|backup: &MySQLBackup| {
                key_in_namespace(backup, &backup.spec.cluster)
            }),
            jobs: Cache::new(key_by_label),
            deployments: Cache::new(key_by_label),
            network_policies: Cache::new(key_by_label),
            backup_pods: Cache::new(|pod: &Pod| {
                key_in_namespace(pod, pod.labels().get(POD_LABEL)?)
            }),
            databases: Cache::new(|database: &MySQLDatabase| {
                key_in_namespace(database, &database.spec.cluster)
            }),
            users: Cache::new(|user: &MySQLUser| key_in_namespace(user, &user.spec.cluster)),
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
            network_policies: _,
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

    pub(crate) fn cluster(&self, key: &ClusterKey) -> Option<Arc<MySQLCluster>> {
        self.clusters.get(key, &key.name)
    }

    pub fn node(&self, name: &str) -> Option<Arc<Node>> {
        let key = ClusterKey {
            namespace: String::new(),
            name: name.to_owned(),
        };
        self.nodes.get(&key, name)
    }
}

fn key_in_namespace(object: &impl ResourceExt, cluster: &str) -> Option<ClusterKey> {
    Some(ClusterKey {
        namespace: object.namespace()?,
        name: cluster.to_owned(),
    })
}
