//! The inputs that every step of a pass shares.

use std::sync::Arc;
use std::time::Duration;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::Pod;
use katazuke_core::record::Ordinal;
use kube::{Api, Resource, ResourceExt};
use tokio::time::Instant;

use super::apply::kind;
use super::error::ReconcileError;
use crate::context::Context;
use crate::events::ClusterEvent;
use crate::k8s::Namespaced;
use crate::k8s::cache::ClusterKey;
use crate::k8s::ownership::is_created_by;
use crate::k8s::write_limits::ObjectPath;
use crate::model::ordinal::parse_ordinal;

/// The cluster as a pass read it, and access to the API server, the caches and Events.
#[derive(Clone, Copy)]
pub(super) struct Pass<'a> {
    pub context: &'a Context,
    pub key: &'a ClusterKey,
    pub uid: &'a str,
    pub resource: &'a MySQLCluster,
}

impl Pass<'_> {
    pub(super) fn api<K: Namespaced>(self) -> Api<K> {
        Api::namespaced(self.context.client.clone(), &self.key.namespace)
    }

    /// Reads an object from the API server, not from a cache.
    pub(super) async fn read<K: Namespaced>(self, name: &str) -> Result<Option<K>, ReconcileError> {
        let read = self.api().get_opt(name).await;
        read.map_err(|source| ReconcileError::api("read", kind::<K>(), name, source))
    }

    pub(super) fn publish(self, event: ClusterEvent) {
        self.context.publish(self.resource, event);
    }

    /// Returns the delay until `object` may be written, or `None` if it may be written now.
    pub(super) fn write_delay<K: Resource<DynamicType = ()>>(self, object: &K) -> Option<Duration> {
        let writes = &self.context.metrics.writes;
        writes.write_delay(&ObjectPath::from_object(object), Instant::now())
    }

    /// Fails while a repair of these fields must wait for the object's write rate limit.
    pub(super) fn check_write_limit<K: Namespaced>(
        self,
        object: &K,
        fields: &[String],
    ) -> Result<(), ReconcileError> {
        match self.write_delay(object) {
            None => Ok(()),
            Some(delay) => Err(ReconcileError::RateLimited {
                kind: kind::<K>(),
                name: object.name_any(),
                fields: fields.to_vec(),
                delay,
            }),
        }
    }

    pub(super) fn instance_pods(self) -> Vec<(Ordinal, Arc<Pod>)> {
        let pods = self.context.caches.pods.for_cluster(self.key).into_iter();
        pods.filter(|(_, pod)| is_created_by(&**pod, self.uid))
            .filter_map(|(name, pod)| Some((parse_ordinal(&self.key.name, &name)?, pod)))
            .collect()
    }
}
