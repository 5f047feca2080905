//! Finds objects, volumes and processes that remain after a cluster is deleted. Searches every kind
//! and namespace by owner, label and name.

use k8s_openapi::api::core::v1::PersistentVolume;
use kube::Api;
use kube::api::{ApiResource, DynamicObject, ListParams, PartialObjectMeta};
use kube::discovery::{Discovery, verbs};

use super::faults::mysqld_processes;
use super::{HarnessError, MysqlClusterName, TestHarness};

/// An object or process that should have been removed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leftover {
    /// What it is.
    pub kind: String,
    /// `namespace/name`, or a process.
    pub what: String,
    /// Why it is taken for one.
    pub reason: String,
}

impl std::fmt::Display for Leftover {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(to, "{} {} ({})", self.kind, self.what, self.reason)
    }
}

/// Events expire automatically.
const IGNORED_KIND: &str = "Event";

impl TestHarness {
    /// The objects that belong to the cluster. Excludes PVCs and volumes if `retained` is set.
    pub fn leftovers(
        &self,
        name: &MysqlClusterName,
        uid: &str,
        retained: bool,
    ) -> Result<Vec<Leftover>, HarnessError> {
        let mut found = Vec::new();
        for kind in self.listable_kinds()? {
            let is_kept = retained && kind.kind == "PersistentVolumeClaim";
            if kind.kind != IGNORED_KIND && !is_kept {
                found.extend(self.leftovers_of_kind(&kind, name, uid)?);
            }
        }
        if !retained {
            found.extend(self.leftover_volumes(name)?);
        }
        found.sort();
        found.dedup();
        Ok(found)
    }

    /// The mysqld processes whose Pod no longer exists.
    pub fn orphaned_mysqlds(&self) -> Result<Vec<Leftover>, HarnessError> {
        let pods: Api<k8s_openapi::api::core::v1::Pod> = Api::all(self.client());
        let list = async { pods.list_metadata(&ListParams::default()).await };
        let pods = self.api_request("list Pods", list)?;
        let uids: Vec<_> = pods
            .items
            .into_iter()
            .filter_map(|pod| pod.metadata.uid)
            .collect();
        let strays = mysqld_processes()
            .into_iter()
            .filter(|(pod, _)| !uids.contains(pod));
        let leftover = |(pod, pid)| Leftover {
            kind: "process".to_owned(),
            what: format!("mysqld {pid}"),
            reason: format!("Pod {pod} no longer exists"),
        };
        Ok(strays.map(leftover).collect())
    }

    fn listable_kinds(&self) -> Result<Vec<ApiResource>, HarnessError> {
        let discovery = self.api_request(
            "discover API resources",
            Discovery::new(self.client()).run(),
        )?;
        let resources = discovery
            .groups()
            .flat_map(kube::discovery::ApiGroup::recommended_resources);
        let listed = resources.filter(|(_, can)| can.supports_operation(verbs::LIST));
        Ok(listed.map(|(resource, _)| resource).collect())
    }

    fn leftovers_of_kind(
        &self,
        kind: &ApiResource,
        name: &MysqlClusterName,
        uid: &str,
    ) -> Result<Vec<Leftover>, HarnessError> {
        let objects: Api<DynamicObject> = Api::all_with(self.client(), kind);
        let list = async { objects.list_metadata(&ListParams::default()).await };
        let list = self.api_request(format!("list every {}", kind.kind), list)?;
        let leftover = |object: PartialObjectMeta<DynamicObject>| {
            let reason = ownership_reason(&object, name, uid)?;
            let namespace = object.metadata.namespace.unwrap_or_default();
            let what = format!("{namespace}/{}", object.metadata.name.unwrap_or_default());
            Some(Leftover {
                kind: kind.kind.clone(),
                what,
                reason,
            })
        };
        Ok(list.items.into_iter().filter_map(leftover).collect())
    }

    fn leftover_volumes(&self, name: &MysqlClusterName) -> Result<Vec<Leftover>, HarnessError> {
        let volumes: Api<PersistentVolume> = Api::all(self.client());
        let list = async { volumes.list(&ListParams::default()).await };
        let list = self.api_request("list volumes", list)?;
        let leftover = |volume: PersistentVolume| {
            let claim = volume.spec?.claim_ref?;
            let namespace = claim.namespace?;
            let claim = claim.name?;
            let is_ours = namespace == name.namespace && is_named_after(&claim, &name.name);
            is_ours.then(|| Leftover {
                kind: "PersistentVolume".to_owned(),
                what: volume.metadata.name.unwrap_or_default(),
                reason: format!("was bound to PVC {namespace}/{claim}"),
            })
        };
        Ok(list.items.into_iter().filter_map(leftover).collect())
    }
}

fn ownership_reason(
    object: &PartialObjectMeta<DynamicObject>,
    name: &MysqlClusterName,
    uid: &str,
) -> Option<String> {
    let metadata = &object.metadata;
    let owners = metadata.owner_references.iter().flatten();
    if owners.into_iter().any(|owner| owner.uid == uid) {
        return Some("owned by the cluster".to_owned());
    }
    let labels = metadata.labels.iter().flatten();
    if let Some((label, _)) = labels.into_iter().find(|(_, value)| *value == uid) {
        return Some(format!("has the cluster's UID in label {label}"));
    }
    let own = metadata.name.as_deref().unwrap_or_default();
    let is_near = metadata.namespace.as_deref() == Some(&name.namespace);
    (is_near && is_named_after(own, &name.name)).then(|| "named after the cluster".to_owned())
}

/// `shop`, `shop-0`, `data-shop-0-0`; not `shopping`.
fn is_named_after(object: &str, cluster: &str) -> bool {
    let bare = object.strip_prefix("data-").unwrap_or(object);
    bare.strip_prefix(cluster)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['-', '.']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_similar_names() {
        for ours in ["shop", "shop-0", "shop-primary", "data-shop-0-1", "shop.17"] {
            assert!(is_named_after(ours, "shop"), "{ours}");
        }
        for other in ["shopping", "data-shopping-0-0", "workshop", "my-shop"] {
            assert!(!is_named_after(other, "shop"), "{other}");
        }
    }
}
