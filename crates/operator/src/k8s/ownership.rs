//! Determines which cluster a Kubernetes object belongs to.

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
    let mut owners = object.owner_references().iter();
    let is_owned = owners.any(|owner| owner.controller == Some(true));
    let cluster_uid = object.labels().get(manifests::labels::CLUSTER_UID);
    cluster_uid.filter(|_| !is_owned).map(String::as_str)
}
