//! Checks the name of a cluster that a restore would create.

use api::MySQLCluster;
use kube::ResourceExt;
use manifests::names::conflicting_clusters;

use crate::shared::error::PluginError;
use crate::shared::objects::Objects;

pub(crate) const NAME_LENGTH_MAX: usize = 40;

/// Refuses a name under which the restore could not start. The create request itself also fails
/// if the cluster exists.
pub(crate) async fn check_name_is_free(objects: &Objects, name: &str) -> Result<(), PluginError> {
    if objects.get::<MySQLCluster>(name).await?.is_some() {
        return Err(PluginError::refused(format!(
            "MySQLCluster {name} already exists; choose another name, or add --replace to replace \
             its data"
        )));
    }
    for (other, service) in conflicting_clusters(name) {
        if objects.get::<MySQLCluster>(&other).await?.is_some() {
            return Err(PluginError::refused(format!(
                "{name} needs the Service {service}, which belongs to MySQLCluster {other}; \
                 choose another name"
            )));
        }
    }
    let pvcs = objects.cluster_pvcs(name).await?;
    if pvcs.is_empty() {
        return Ok(());
    }
    let pvcs: Vec<String> = pvcs.iter().map(ResourceExt::name_any).collect();
    Err(PluginError::refused(format!(
        "a deleted cluster named {name} left PVCs ({}), and a restore never overwrites them; \
         choose another name, or delete them if you no longer need their data",
        pvcs.join(", ")
    )))
}
