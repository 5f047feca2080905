//! Detects object name conflicts between clusters in one namespace. For example, `shop-primary` is
//! both the primary Service of `shop` and the headless Service of a cluster named `shop-primary`.
//! The first cluster keeps the object, regardless of field ownership.

use std::fmt::Debug;
use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::NamespaceResourceScope;
use kube::{Api, Resource, ResourceExt};
use manifests::{labels, names};
use serde::de::DeserializeOwned;

use super::Owned;
use super::apply::kind;
use super::error::ReconcileError;
use crate::cache::{Cache, Key};

/// Whether the cluster has ever had a primary. If so, a name conflict does not stop its other
/// objects from being reconciled.
pub(super) fn has_begun(cluster: &MySQLCluster) -> bool {
    let ha = cluster
        .status
        .as_ref()
        .and_then(|status| status.ha.as_ref());
    ha.is_some_and(|ha| ha.primary.is_some())
}

/// Returns the name of another existing cluster that controls `object`, or that its labels identify
/// if it has no controller.
fn holder<K: ResourceExt>(
    clusters: &Cache<MySQLCluster>,
    object: &K,
    ours: &str,
) -> Option<String> {
    let mut owners = object.owner_references().iter();
    let (name, uid) = match owners.find(|owner| owner.controller == Some(true)) {
        Some(owner) if owner.kind == api::KIND => (&owner.name, &owner.uid),
        Some(_) => return None,
        None => {
            let labels = object.labels();
            (
                labels.get(labels::CLUSTER)?,
                labels.get(labels::CLUSTER_UID)?,
            )
        }
    };
    let key = Key {
        namespace: object.namespace()?,
        name: name.clone(),
    };
    let lives = clusters.get(&key, name)?.metadata.uid.as_ref() == Some(uid);
    (uid != ours && lives).then(|| name.clone())
}

impl Owned {
    /// Returns the existing object with the desired name, or fails if another cluster owns it. A
    /// cache miss is checked against the API server, because only labeled objects are cached.
    pub(super) async fn present<K>(
        &self,
        resource: &MySQLCluster,
        wanted: &K,
        cached: Option<Arc<K>>,
    ) -> Result<Option<Arc<K>>, ReconcileError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + DeserializeOwned
            + Clone
            + Debug,
    {
        let name = wanted.name_any();
        let live = if let Some(cached) = cached {
            Some(cached)
        } else {
            let client = self.context.client.clone();
            let api: Api<K> = Api::namespaced(client, &self.key.namespace);
            let read = api.get_opt(&name).await;
            let read = read.map_err(|source| ReconcileError::Api {
                verb: "read",
                kind: kind::<K>(),
                name: name.clone(),
                source: Box::new(source),
            })?;
            read.map(Arc::new)
        };
        let clusters = &self.context.caches.clusters;
        let by = live
            .as_deref()
            .and_then(|live| holder(clusters, live, &self.uid));
        match by {
            Some(by) => Err(self.name_taken(resource, kind::<K>(), name, by)),
            None => Ok(live),
        }
    }

    /// Fails if a bootstrapped cluster needs one of this cluster's Service names, even if that
    /// Service is currently missing.
    pub(super) fn rival(&self, resource: &MySQLCluster) -> Result<(), ReconcileError> {
        let clusters = &self.context.caches.clusters;
        for (rival, service) in names::rivals(&self.key.name) {
            let key = Key {
                namespace: self.key.namespace.clone(),
                name: rival,
            };
            let serves = clusters.get(&key, &key.name);
            if serves.is_some_and(|rival| has_begun(&rival)) {
                return Err(self.name_taken(resource, "Service", service, key.name));
            }
        }
        Ok(())
    }

    fn name_taken(
        &self,
        resource: &MySQLCluster,
        kind: &'static str,
        name: String,
        by: String,
    ) -> ReconcileError {
        ReconcileError::Taken {
            kind,
            name,
            by,
            cluster: self.key.name.clone(),
            has_begun: has_begun(resource),
        }
    }
}
