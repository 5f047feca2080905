//! Operator crashes during a scale-down, under both deletion policies.

use serde_json::{Value, json};

use super::{Story, enumerate, is_healthy};
use crate::fake::scene::Scene;

/// Nothing of the instances that left is there but what `claims` counts.
fn has_left(scene: &Scene, claims: usize) -> bool {
    let one = |plural: &str| scene.api.all(plural).len() == 1;
    let tls = |ordinal: u32| {
        let name = manifests::names::tls_secret("shop", ordinal);
        scene.api.get("secrets", "db", &name).is_some()
    };
    is_healthy(scene)
        && one("pods")
        && scene.api.all("poddisruptionbudgets").is_empty()
        && tls(0)
        && !tls(1)
        && !tls(2)
        && scene.api.all("persistentvolumeclaims").len() == claims
        && scene.has_role_on_every_pod("shop")
        && scene.status("shop")["replicas"] == 1
}

fn scale(scene: &Scene, replicas: u32) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["replicas"] = json!(replicas);
    });
}

/// The primary is one of those that leave.
async fn scaled_down(name: &'static str, spec: Value, is_over: fn(&Scene) -> bool) {
    enumerate(Story {
        name,
        replicas: 3,
        healthy: true,
        spec,
        primary: Some(2),
        begin: |scene| scale(scene, 1),
        is_over,
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn scaling_down_keeps_the_data_whatever_call_is_the_last() {
    let spec = json!({"replicas": 3});
    scaled_down("scale down, Retain", spec, |scene| {
        let listed = scene.status("shop")["retainedVolumes"].clone();
        let kept = |name: &str| {
            let claim = scene.api.get("persistentvolumeclaims", "db", name);
            let marks = claim.unwrap_or_default()["metadata"]["annotations"].clone();
            marks[manifests::labels::KEPT_SINCE].is_string()
                && marks[manifests::labels::KEPT_GTIDS].is_string()
        };
        has_left(scene, 3)
            && listed.as_array().is_some_and(|listed| listed.len() == 2)
            && kept("data-shop-1-0")
            && kept("data-shop-2-0")
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn scaling_down_deletes_the_data_if_told_so_whatever_call_is_the_last() {
    let spec = json!({"replicas": 3, "deletion": {"onScaleDown": "Delete"}});
    scaled_down("scale down, Delete", spec, |scene| {
        let ha = scene.status("shop")["ha"].clone();
        has_left(scene, 1) && ha["givenUp"].is_null()
    })
    .await;
}
