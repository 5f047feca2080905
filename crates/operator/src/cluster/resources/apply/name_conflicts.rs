//! Detects object name conflicts between clusters in one namespace. For example, `shop-primary` is
//! both the primary Service of `shop` and the headless Service of a cluster named `shop-primary`.
//! The first cluster keeps the object, regardless of field ownership. Objects of other
//! applications, such as a Helm chart's MySQL of the same name, are left alone too.

use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::api::apps::v1::Deployment;
use kube::ResourceExt;
use manifests::{FieldManager, labels, names};

use super::kind;
use crate::cluster::resources::error::ReconcileError;
use crate::cluster::resources::owned_objects::OwnedObjects;
use crate::cluster::resources::pass::Pass;
use crate::k8s::Namespaced;
use crate::k8s::cache::{Cache, ClusterKey};
use crate::k8s::ownership::{controller, is_created_by};
use crate::model::pvc_usage::own_and_adopted_uids;
use crate::model::record::is_bootstrapped;

/// Returns the name of another existing cluster that controls `object`, or that its labels identify
/// if it has no controller.
fn other_owning_cluster<K: ResourceExt>(
    clusters: &Cache<MySQLCluster>,
    object: &K,
    cluster_uid: &str,
) -> Option<String> {
    let (name, uid) = match controller(object) {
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
    let key = ClusterKey {
        namespace: object.namespace()?,
        name: name.clone(),
    };
    let exists = clusters.get(&key, name)?.metadata.uid.as_ref() == Some(uid);
    (uid != cluster_uid && exists).then(|| name.clone())
}

/// Whether the object has no trace of Katazuke. One of ours can lose its labels or its owner.
fn belongs_to_other_application<K: ResourceExt>(object: &K) -> bool {
    let mut owners = object.owner_references().iter();
    let entries = object.managed_fields().iter();
    let mut managers = entries.filter_map(|entry| entry.manager.as_deref());
    !object.labels().contains_key(labels::CLUSTER)
        && !owners.any(|owner| owner.api_version.split('/').next() == Some(api::GROUP))
        && !managers.any(FieldManager::is_katazuke_manager)
}

/// Returns the existing object with the desired name, or fails if it belongs to another cluster
/// or application. A cache miss is checked against the API server, because only labeled objects
/// are cached.
pub(crate) async fn get_checking_name_conflict<K: Namespaced>(
    pass: Pass<'_>,
    desired: &K,
    cached: Option<Arc<K>>,
) -> Result<Option<Arc<K>>, ReconcileError> {
    let name = desired.name_any();
    let live = if let Some(cached) = cached {
        Some(cached)
    } else {
        pass.read::<K>(&name).await?.map(Arc::new)
    };
    let clusters = &pass.context.caches.clusters;
    let user = live.as_deref().and_then(|live| {
        let cluster = other_owning_cluster(clusters, live, pass.uid)
            .map(|name| format!("MySQLCluster {name}"));
        let is_foreign = belongs_to_other_application(live);
        cluster.or_else(|| is_foreign.then(|| "another application".to_owned()))
    });
    match user {
        Some(user) => Err(name_conflict_error(pass, kind::<K>(), name, user)),
        None => Ok(live),
    }
}

/// Like [`get_checking_name_conflict`], but also fails if a deleted cluster left the Deployment.
pub(crate) async fn get_own_deployment(
    pass: Pass<'_>,
    desired: &Deployment,
    objects: &OwnedObjects,
) -> Result<Option<Arc<Deployment>>, ReconcileError> {
    let name = desired.name_any();
    let cached = objects.deployments.get(&name).cloned();
    let live = get_checking_name_conflict(pass, desired, cached).await?;
    let uids = own_and_adopted_uids(pass.resource);
    if live
        .as_deref()
        .is_some_and(|live| !uids.iter().any(|uid| is_created_by(live, uid)))
    {
        return Err(ReconcileError::ForeignOwner {
            kind: "Deployment",
            name,
            owner: "another application or a deleted cluster".to_owned(),
        });
    }
    Ok(live)
}

/// Fails if a bootstrapped cluster needs one of this cluster's Service names, even if that
/// Service is currently missing.
pub(crate) fn check_service_name_conflicts(pass: Pass<'_>) -> Result<(), ReconcileError> {
    let clusters = &pass.context.caches.clusters;
    for (other, service) in names::conflicting_clusters(&pass.key.name) {
        let key = ClusterKey {
            namespace: pass.key.namespace.clone(),
            name: other,
        };
        let cached = clusters.get(&key, &key.name);
        if cached.is_some_and(|other| is_bootstrapped(&other)) {
            let user = format!("MySQLCluster {}", key.name);
            return Err(name_conflict_error(pass, "Service", service, user));
        }
    }
    Ok(())
}

fn name_conflict_error(
    pass: Pass<'_>,
    kind: &'static str,
    name: String,
    user: String,
) -> ReconcileError {
    ReconcileError::NameConflict {
        kind,
        name,
        user,
        cluster: pass.key.name.clone(),
        bootstrapped: is_bootstrapped(pass.resource),
    }
}
