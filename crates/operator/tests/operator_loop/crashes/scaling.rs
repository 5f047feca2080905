//! Operator crashes during a scale-down, under both deletion policies.

use serde_json::{Value, json};

use super::{CrashScenario, check_crash_recovery, is_healthy};
use crate::fake::test_env::TestEnv;

/// Whether only the objects of instance 0 remain, with `pvc_count` PVCs in total.
fn is_scaled_down(env: &TestEnv, pvc_count: usize) -> bool {
    let has_one = |plural: &str| env.api.all(plural).len() == 1;
    let has_tls_secret = |ordinal: u32| {
        let name = manifests::names::tls_secret("shop", ordinal);
        env.api.get("secrets", "db", &name).is_some()
    };
    is_healthy(env)
        && has_one("pods")
        && env.api.all("poddisruptionbudgets").is_empty()
        && has_tls_secret(0)
        && !has_tls_secret(1)
        && !has_tls_secret(2)
        && env.api.all("persistentvolumeclaims").len() == pvc_count
        && env.has_role_on_every_pod("shop")
        && env.status("shop")["replicas"] == 1
}

fn scale(env: &TestEnv, replicas: u32) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["replicas"] = json!(replicas);
    });
}

/// Scales from three instances to one. The primary is among the removed instances.
async fn check_scale_down(name: &'static str, spec: Value, is_complete: fn(&TestEnv) -> bool) {
    check_crash_recovery(CrashScenario {
        name,
        replicas: 3,
        healthy: true,
        spec,
        primary: Some(2),
        trigger: |env| scale(env, 1),
        is_complete,
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn scale_down_with_retain_policy_survives_crashes() {
    let spec = json!({"replicas": 3});
    check_scale_down("scale down, Retain", spec, |env| {
        let retained = env.status("shop")["retainedVolumes"].clone();
        let is_retained = |name: &str| {
            let pvc = env.api.get("persistentvolumeclaims", "db", name);
            let annotations = pvc.unwrap_or_default()["metadata"]["annotations"].clone();
            annotations[manifests::labels::KEPT_SINCE].is_string()
                && annotations[manifests::labels::KEPT_GTIDS].is_string()
        };
        is_scaled_down(env, 3)
            && retained
                .as_array()
                .is_some_and(|retained| retained.len() == 2)
            && is_retained("data-shop-1-0")
            && is_retained("data-shop-2-0")
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn scale_down_with_delete_policy_survives_crashes() {
    let spec = json!({"replicas": 3, "deletion": {"onScaleDown": "Delete"}});
    check_scale_down("scale down, Delete", spec, |env| {
        let ha = env.status("shop")["ha"].clone();
        is_scaled_down(env, 1) && ha["givenUp"].is_null()
    })
    .await;
}
