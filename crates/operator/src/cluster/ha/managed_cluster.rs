//! The cluster that an HA task manages: its identity, and reads and writes of its MySQLCluster.

use std::sync::Arc;

use api::MySQLCluster;
use kube::{Api, Client, ResourceExt};

use super::error::PassError;
use crate::context::{Context, SharedClusterState};
use crate::k8s::cache::ClusterKey;
use crate::metrics::ClusterLabels;

pub(super) struct ManagedCluster {
    pub context: Arc<Context>,
    /// Its priority follows the cluster's situation.
    pub client: Client,
    pub key: ClusterKey,
    pub uid: String,
    pub shared: Arc<SharedClusterState>,
    /// The result of the last status write, which may be newer than the cache.
    last_written: Option<Arc<MySQLCluster>>,
}

impl ManagedCluster {
    pub(super) fn new(
        context: Arc<Context>,
        key: ClusterKey,
        uid: String,
        shared: Arc<SharedClusterState>,
    ) -> Self {
        Self {
            client: context.budget.client(&shared.wake.priority),
            context,
            key,
            uid,
            shared,
            last_written: None,
        }
    }

    pub(super) fn metric_labels(&self) -> ClusterLabels {
        ClusterLabels {
            namespace: self.key.namespace.clone(),
            cluster: self.key.name.clone(),
        }
    }

    /// Returns the cached MySQLCluster or the result of the last write, whichever is newer.
    pub(super) fn latest(&mut self) -> Option<Arc<MySQLCluster>> {
        let cached = self
            .context
            .caches
            .cluster(&self.key)
            .filter(|cluster| cluster.metadata.uid.as_deref() == Some(&self.uid))?;
        let version = |cluster: &MySQLCluster| cluster.resource_version()?.parse::<u64>().ok();
        match &self.last_written {
            Some(written) if version(written) > version(&cached) => Some(written.clone()),
            Some(_) | None => {
                self.last_written = None;
                Some(cached)
            }
        }
    }

    /// Fetches the MySQLCluster with a quorum read. Returns `None` if it was deleted or recreated.
    pub(super) async fn fetch(&self) -> Result<Option<MySQLCluster>, PassError> {
        let api: Api<MySQLCluster> = Api::namespaced(self.client.clone(), &self.key.namespace);
        let live = api
            .get_opt(&self.key.name)
            .await
            .map_err(PassError::ReadCluster)?;
        Ok(live.filter(|live| live.metadata.uid.as_deref() == Some(&self.uid)))
    }

    pub(super) fn record_write(&mut self, written: Arc<MySQLCluster>) {
        self.last_written = Some(written);
    }
}

/// Removes the cluster's metrics and explanation however the task ends, including by panic or
/// cancellation.
impl Drop for ManagedCluster {
    fn drop(&mut self) {
        // Both are keyed by name, so a recreated cluster may already be using them.
        let successor = self.context.caches.cluster(&self.key);
        let is_another = |uid: &String| *uid != self.uid;
        let successor = successor.and_then(|successor| successor.metadata.uid.clone());
        if self.context.term.check().is_ok() && successor.as_ref().is_some_and(is_another) {
            return;
        }
        self.context.metrics.remove_cluster(&self.metric_labels());
        self.context.explanations.remove(&self.key);
    }
}
