//! Determines which cluster a Kubernetes object belongs to.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;

/// Whether the object has an owner reference with this UID.
pub(crate) fn is_owned_by<K: ResourceExt>(object: &K, uid: &str) -> bool {
    let mut owners = object.owner_references().iter();
    owners.any(|owner| owner.uid == uid)
}

/// Whether the cluster owns the object, or the object is an orphan labeled with the cluster's UID.
/// A label is not sufficient grounds for deletion; check the owner reference for that.
pub(crate) fn is_created_by<K: ResourceExt>(object: &K, uid: &str) -> bool {
    is_owned_by(object, uid) || orphan_cluster_uid(object) == Some(uid)
}

/// Returns the cluster UID label of an object that has no controller.
pub(crate) fn orphan_cluster_uid<K: ResourceExt>(object: &K) -> Option<&str> {
    let cluster_uid = object.labels().get(manifests::labels::CLUSTER_UID)?;
    controller(object).is_none().then_some(cluster_uid)
}

pub(crate) fn controller<K: ResourceExt>(object: &K) -> Option<&OwnerReference> {
    let mut owners = object.owner_references().iter();
    owners.find(|owner| owner.controller == Some(true))
}

/// Whether this cluster, the first of `uids`, controls the Secret, or one of `uids` left it without
/// a controller. Any other Secret has a key known to a third party, or serves another purpose.
pub(crate) fn is_trusted<K: ResourceExt>(secret: &K, uids: &[&str]) -> bool {
    match controller(secret) {
        Some(owner) => uids.first() == Some(&owner.uid.as_str()),
        None => orphan_cluster_uid(secret).is_some_and(|uid| uids.contains(&uid)),
    }
}
