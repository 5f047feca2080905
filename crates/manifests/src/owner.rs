//! Owner references, through which Kubernetes garbage-collects a deleted cluster's objects.

use crate::labels::Labels;
use crate::validate::ValidatedCluster;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};

/// Returns the controller owner reference to the cluster.
pub fn reference(cluster: &ValidatedCluster) -> OwnerReference {
    OwnerReference {
        api_version: format!("{}/{}", api::GROUP, api::VERSION),
        kind: api::KIND.to_owned(),
        name: cluster.name.clone(),
        uid: cluster.uid.clone(),
        controller: Some(true),
        block_owner_deletion: None,
    }
}

/// Builds the metadata of an object owned by the cluster.
pub(crate) fn owned_metadata(
    cluster: &ValidatedCluster,
    name: String,
    labels: Labels,
) -> ObjectMeta {
    ObjectMeta {
        name: Some(name),
        namespace: Some(cluster.namespace.clone()),
        labels: Some(labels),
        owner_references: Some(vec![reference(cluster)]),
        ..ObjectMeta::default()
    }
}
