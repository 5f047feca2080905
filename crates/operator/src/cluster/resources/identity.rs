//! Determines a cluster's [`Identity`]. Its objects record it, so it survives the loss of the
//! status, and no crash can separate the decision from the first object.

use kube::Resource;
use manifests::{Identity, names};

use super::ResourceReconciler;
use crate::k8s::ownership::{is_created_by, orphan_cluster_uid};

impl ResourceReconciler {
    /// The caches are synced before any pass runs. Services are created first, and PVCs outlive
    /// all other objects.
    ///
    /// A CA Secret without an owner means that a tool such as Velero recreated a cluster, which
    /// keeps its identity. A deleted cluster's retained PVCs do not count.
    pub(super) fn identity(&self) -> Identity {
        let caches = &self.context.caches;
        let key = &self.key;
        let uid = self.uid.as_str();
        let services = caches.services.for_cluster(key);
        let services = services.values().filter(|it| is_created_by(&***it, uid));
        let pvcs = caches.pvcs.for_cluster(key);
        let pvcs = pvcs.values().filter(|it| is_created_by(&***it, uid));
        let ca = caches.secrets.get(key, &names::ca_secret(&key.name));
        let ca = ca
            .as_deref()
            .filter(|ca| is_created_by(*ca, uid) || orphan_cluster_uid(*ca).is_some());
        let objects = services.map(|it| it.meta()).chain(pvcs.map(|it| it.meta()));
        Identity::of_objects(objects.chain(ca.map(Resource::meta)))
    }
}
