//! Writes role labels to Pods, where Services select on them, and to PVCs, where they record the
//! last role. They are safety-critical, so they are taken over from other field managers. Writes
//! are conditional on the object's UID.

use std::collections::BTreeMap;
use std::fmt::Debug;

use kube::api::Patch;
use kube::{Api, Resource, ResourceExt};
use manifests::{FieldManager, labels};
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::k8s::conflict::{conflicting_managers, last_external_manager};
use crate::k8s::params::patch_params;

pub(crate) const ROLE_LABEL_PATH: &str = ".metadata.labels.mysql.katazuke.dev/role";

pub(crate) struct RoleLabelUpdate {
    /// The field managers that previously owned the labels.
    pub previous_managers: Vec<String>,
    /// The object's resource version after the update.
    pub version: Option<String>,
}

/// Sets these labels, and removes those of other roles.
pub(crate) async fn set_role_labels<K>(
    api: &Api<K>,
    name: &str,
    uid: &str,
    desired: &[(&str, &str)],
) -> Result<RoleLabelUpdate, kube::Error>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned,
{
    let desired: BTreeMap<&str, &str> = desired.iter().copied().collect();
    let patch = json!({
        "apiVersion": K::api_version(&()), "kind": K::kind(&()),
        "metadata": {"name": name, "uid": uid, "labels": desired},
    });
    let params = patch_params(FieldManager::Routing);
    let mut others = Vec::new();
    let mut applied = match api.patch(name, &params, &Patch::Apply(&patch)).await {
        Err(kube::Error::Api(status)) if status.code == 409 => {
            // A UID mismatch is also a conflict, but lists no field manager.
            others = conflicting_managers(&status);
            if others.is_empty() {
                return Err(kube::Error::Api(status));
            }
            let force = params.clone().force();
            api.patch(name, &force, &Patch::Apply(&patch)).await?
        }
        response => response?,
    };
    let label_value = |key: &str| applied.labels().get(key).map(String::as_str);
    let all = [labels::ROLE, labels::READS].map(|key| (key, desired.get(key).copied()));
    if all.iter().any(|(key, value)| label_value(key) != *value) {
        // Another manager owns a label that must be removed.
        let exact_labels = BTreeMap::from(all);
        let patch = json!({"metadata": {"uid": uid, "labels": exact_labels}});
        let last_manager =
            last_external_manager(applied.managed_fields()).unwrap_or("another manager");
        others.push(last_manager.to_owned());
        applied = api.patch(name, &params, &Patch::Merge(&patch)).await?;
    }
    // Do not report takeovers from other operator versions.
    others.retain(|manager| !FieldManager::is_katazuke_manager(manager));
    Ok(RoleLabelUpdate {
        previous_managers: others,
        version: applied.resource_version(),
    })
}
