//! Instance lookup in the cluster status.

use api::{InstanceStatus, MySQLCluster};
use kube::ResourceExt;

use crate::problem::Problem;

/// Returns the status of the named instance, or an error that lists the existing ones.
pub(crate) fn instance_of<'a>(
    resource: &'a MySQLCluster,
    instance: &str,
) -> Result<&'a InstanceStatus, Problem> {
    let status = resource.status.as_ref();
    let instances = status.map_or(&[][..], |status| status.instances.as_slice());
    let found = instances.iter().find(|one| one.name == instance);
    found.ok_or_else(|| {
        let names: Vec<&str> = instances.iter().map(|one| one.name.as_str()).collect();
        let names = match names.is_empty() {
            true => "none yet".to_owned(),
            false => names.join(", "),
        };
        Problem::not_there(format!(
            "{} has no instance {instance}; available: {names}",
            resource.name_any()
        ))
    })
}
