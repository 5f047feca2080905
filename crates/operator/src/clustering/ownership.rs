//! Determines which cluster a Kubernetes object belongs to.

use kube::ResourceExt;

/// Whether the object has an owner reference with this UID.
pub(crate) fn belongs<K: ResourceExt>(object: &K, uid: &str) -> bool {
    let mut owners = object.owner_references().iter();
    owners.any(|owner| owner.uid == uid)
}

/// Whether the cluster owns the object, or the object is an orphan labeled with the cluster's UID.
/// A label is not sufficient grounds for deletion; check the owner reference for that.
pub(crate) fn is_ours<K: ResourceExt>(object: &K, uid: &str) -> bool {
    belongs(object, uid) || maker_of_ownerless(object) == Some(uid)
}

/// Returns the cluster UID label of an object that has no controller.
pub(crate) fn maker_of_ownerless<K: ResourceExt>(object: &K) -> Option<&str> {
    let mut owners = object.owner_references().iter();
    let is_owned = owners.any(|owner| owner.controller == Some(true));
    let maker = object.labels().get(manifests::labels::CLUSTER_UID);
    maker.filter(|_| !is_owned).map(String::as_str)
}
