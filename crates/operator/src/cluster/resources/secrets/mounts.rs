//! Gets changed application credentials to the agents within seconds. A kubelet refreshes a mounted
//! Secret about once a minute, but at once when the Pod changes.
//!
//! This only saves time. A failed write is therefore not repeated, and nothing is stored for the next
//! leader, so that neither an upgrade nor a new Pod causes a write.

use futures::future::join_all;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::ResourceExt;
use kube::api::Patch;
use manifests::{AppCredentials, FieldManager, labels};
use serde_json::json;

use super::application::credentials;
use crate::cluster::resources::pass::Pass;
use crate::k8s::params::patch_params;

#[derive(Default)]
pub(super) struct MountRefresher {
    last_seen: Option<AppCredentials>,
}

impl MountRefresher {
    /// Annotates the instances' Pods if the credentials differ from those of the previous call.
    pub(super) async fn refresh_if_changed(&mut self, pass: Pass<'_>, secret: &Secret) {
        let Some(current) = credentials(secret).filter(|_| !pass.resource.spec.paused) else {
            return;
        };
        let previous = self.last_seen.replace(current.clone());
        if previous.is_none_or(|previous| previous == current) {
            return;
        }
        // Not a hash, with which anyone who can read Pods could test guesses of the password.
        let annotations = json!({labels::APP_SECRET_VERSION: secret.resource_version()});
        let patch = &Patch::Merge(json!({"metadata": {"annotations": annotations}}));
        let params = &patch_params(FieldManager::Pods);
        let api = &pass.api::<Pod>();
        let pods = pass.instance_pods().into_iter();
        join_all(pods.map(|(_, pod)| async move {
            let pod = pod.name_any();
            if let Err(error) = api.patch(&pod, params, patch).await {
                tracing::warn!(pod, %error, "failed to make the kubelet refresh the application Secret");
            }
        }))
        .await;
    }
}
