//! Reads the spec and status of a MySQLCluster.

use api::{HaRecord, InstanceStatus, MySQLCluster};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use manifests::labels::FENCED;

use crate::shared::error::PluginError;
use crate::shared::objects::Objects;

pub(crate) fn find_condition<'a>(resource: &'a MySQLCluster, kind: &str) -> Option<&'a Condition> {
    let conditions = &resource.status.as_ref()?.conditions;
    conditions.iter().find(|condition| condition.type_ == kind)
}

/// Like kstatus, requires the status to describe the current generation.
pub(crate) fn is_ready(resource: &MySQLCluster) -> bool {
    let Some(status) = &resource.status else {
        return false;
    };
    let is_ready = |condition: &Condition| condition.type_ == "Ready" && condition.status == "True";
    status.observed_generation == resource.metadata.generation
        && status.conditions.iter().any(is_ready)
}

/// Returns the status of the named instance, or an error that lists the existing ones.
pub(crate) fn find_instance<'a>(
    resource: &'a MySQLCluster,
    instance: &str,
) -> Result<&'a InstanceStatus, PluginError> {
    let status = resource.status.as_ref();
    let instances = status.map_or(&[][..], |status| status.instances.as_slice());
    let found = instances.iter().find(|it| it.name == instance);
    found.ok_or_else(|| {
        let names: Vec<&str> = instances.iter().map(|it| it.name.as_str()).collect();
        let names = if names.is_empty() {
            "none yet".to_owned()
        } else {
            names.join(", ")
        };
        PluginError::not_found(format!(
            "{} has no instance {instance}; available: {names}",
            resource.name_any()
        ))
    })
}

pub(crate) fn ha_record(cluster: &MySQLCluster) -> Option<&HaRecord> {
    cluster.status.as_ref()?.ha.as_ref()
}

pub(crate) fn has_record(cluster: &MySQLCluster) -> bool {
    ha_record(cluster).is_some_and(|record| record.version > 0)
}

pub(crate) fn named_or_primary(
    resource: &MySQLCluster,
    instance: Option<&str>,
) -> Result<String, PluginError> {
    if let Some(instance) = instance {
        return Ok(find_instance(resource, instance)?.name.clone());
    }
    let status = resource.status.clone().unwrap_or_default();
    status.primary.ok_or_else(|| {
        let (cluster, reason) = (resource.name_any(), status.why.unwrap_or_default());
        PluginError::not_found(format!(
            "{cluster} has no primary ({reason}); select an instance with --instance"
        ))
    })
}

pub(crate) fn fenced_instances(resource: &MySQLCluster) -> Vec<&str> {
    let text = resource.annotations().get(FENCED);
    text.into_iter()
        .flat_map(|text| text.split(|c: char| c == ',' || c.is_whitespace()))
        .filter(|name| !name.is_empty())
        .collect()
}

/// Returns the UID by which an approval of `action` identifies the instance's data.
pub(crate) async fn find_pvc_uid(
    objects: &Objects,
    cluster: &str,
    instance: &InstanceStatus,
    action: &str,
) -> Result<String, PluginError> {
    let InstanceStatus { name, volume, .. } = instance;
    let pvcs = objects.cluster_pvcs(cluster).await?;
    let pvc = pvcs.iter().find(|pvc| Some(pvc.name_any()) == *volume);
    pvc.and_then(ResourceExt::uid).ok_or_else(|| {
        let volume = volume.as_deref().unwrap_or("name unknown");
        PluginError::not_found(format!(
            "cannot {action} {name}: its PVC ({volume}) was not found"
        ))
    })
}
