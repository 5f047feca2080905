//! Reads the user's my.cnf from `spec.configMapRef`. The ConfigMap is polled, because the watches
//! cover only managed objects. Pods do not mount it, so they can start without it.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use manifests::ValidatedCluster;

use crate::cluster::resources::error::ReconcileError;
use crate::cluster::resources::spec_review::SpecReview;

/// Merges the file, if any, into the cluster's settings, or adds the failure to the review.
pub(crate) async fn resolve_settings(
    client: &Client,
    cluster: &mut ValidatedCluster,
    review: &mut SpecReview,
) {
    let mut file = None;
    if let Some(api::ConfigMapRef { name, key }) = &cluster.config_map_ref {
        let api: Api<ConfigMap> = Api::namespaced(client.clone(), &cluster.namespace);
        match api.get_opt(name).await {
            Ok(map) => file = map.and_then(|map| read_key(map, key)),
            Err(source) => {
                return review
                    .errors
                    .push(ReconcileError::api("read", "ConfigMap", name, source));
            }
        }
        if file.is_none() {
            return review.refusals.push(format!(
                "ConfigMap {name} does not exist or has no key {key}. New settings and images are \
                 not applied. Create it or correct spec.configMapRef."
            ));
        }
    }
    match manifests::resolve_config(cluster, file.as_deref()) {
        Ok(resolved) => {
            cluster.config = resolved.settings;
            review.warnings = resolved.warnings;
        }
        Err(invalid) => review.refusals = invalid.iter().map(ToString::to_string).collect(),
    }
}

/// kubectl stores a file that is not valid UTF-8 in `binaryData`.
fn read_key(map: ConfigMap, key: &str) -> Option<String> {
    let text = map.data.and_then(|mut data| data.remove(key));
    text.or_else(|| Some(String::from_utf8_lossy(&map.binary_data?.get(key)?.0).into_owned()))
}
