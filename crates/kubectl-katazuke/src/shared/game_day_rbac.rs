//! The RBAC objects that give game days access to a cluster.

use serde_json::Value;

use crate::shared::backend::NamespacedName;
use crate::shared::error::PluginError;

/// Returns the RBAC objects. They are not garbage collected with the cluster.
pub(crate) fn rbac_objects(
    target: NamespacedName<'_>,
    operator_namespace: &str,
) -> Result<Vec<Value>, PluginError> {
    let objects =
        manifests::game_days::namespace_rbac(target.namespace, target.name, operator_namespace);
    objects.map_err(|error| serialization_error(&error))
}

pub(crate) fn serialization_error(error: &dyn std::fmt::Display) -> PluginError {
    PluginError::failed(format!(
        "failed to serialize the game day RBAC objects: {error}"
    ))
}
