//! Instance lookup in the cluster status.

use api::{InstanceStatus, MySQLCluster};
use kube::ResourceExt;

use crate::error::PluginError;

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
