//! The progress of a replacement, in a ConfigMap. Its fixed name allows one replacement per cluster.
//! It owns the restore Job and the new PVCs, so deleting it cancels the replacement.

use api::MySQLCluster;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use kube::api::{DeleteParams, Preconditions};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use wire::backup::RestoreSummary;

use super::Request;
use crate::shared::objects::{Objects, StepError, post_params};

const KEY: &str = "replacement.json";

/// The name of the ConfigMap and of the restore Job.
pub(super) fn name(cluster: &str) -> String {
    format!("{cluster}-replace")
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Record {
    #[serde(skip)]
    pub config_map: ConfigMap,
    pub request: String,
    pub old_uid: String,
    /// The MySQL image for which the data is restored.
    pub image: String,
    /// The volume generation of the new PVCs.
    pub generation: u32,
    pub restored: Option<Restored>,
    /// The old MySQLCluster, saved after the confirmation and before its deletion.
    pub manifest: Option<Value>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Restored {
    pub pvc_uid: Option<String>,
    pub summary: RestoreSummary,
}

impl Record {
    pub(super) async fn read(objects: &Objects, cluster: &str) -> Result<Option<Self>, StepError> {
        let name = name(cluster);
        let Some(config_map) = objects.get::<ConfigMap>(&name).await? else {
            return Ok(None);
        };
        let text = config_map.data.as_ref().and_then(|data| data.get(KEY));
        match text.and_then(|text| serde_json::from_str::<Self>(text).ok()) {
            Some(record) => Ok(Some(Self {
                config_map,
                ..record
            })),
            None => Err(StepError::refused(format!(
                "ConfigMap {name} exists and does not describe a replacement; rename it"
            ))),
        }
    }

    pub(super) async fn create(
        objects: &Objects,
        old: &MySQLCluster,
        request: &Request,
        generation: u32,
    ) -> Result<(), StepError> {
        let record = Self {
            request: request.arguments.clone(),
            old_uid: old.uid().unwrap_or_default(),
            image: old.spec.image.clone(),
            generation,
            ..Self::default()
        };
        let config_map = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": name(&old.name_any())},
            "data": {KEY: json!(record).to_string()},
        });
        objects
            .create::<ConfigMap>(&config_map, &post_params())
            .await
    }

    /// Fails if another run of the command has changed the record.
    pub(super) async fn save(&self, objects: &Objects) -> Result<(), StepError> {
        let patch = json!({
            "metadata": {"resourceVersion": self.config_map.resource_version()},
            "data": {KEY: json!(self).to_string()},
        });
        objects
            .merge::<ConfigMap>(&self.config_map.name_any(), patch)
            .await
    }

    /// Fails like [`Self::save`].
    pub(super) async fn delete(&self, objects: &Objects) -> Result<(), StepError> {
        let params = DeleteParams::background().preconditions(Preconditions {
            uid: self.config_map.uid(),
            resource_version: self.config_map.resource_version(),
        });
        objects.delete(&self.config_map, &params).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_matches_baseline() {
        compat::assert_round_trip::<Record>("stored/replacement.yaml");
    }
}
