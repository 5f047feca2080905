//! Operator crashes during a scale-down, under both deletion policies.

use serde_json::{Value, json};

use super::{CrashScenario, check_crash_recovery, is_healthy};
use crate::fake::test_env::TestEnv;

/// Nothing of the instances that left is there but what `claims` counts.
fn is_scaled_down(env: &TestEnv, claims: usize) -> bool {
    let one = |plural: &str| env.api.all(plural).len() == 1;
    let tls = |ordinal: u32| {
        let name = manifests::names::tls_secret("shop", ordinal);
        env.api.get("secrets", "db", &name).is_some()
    };
    is_healthy(env)
        && one("pods")
        && env.api.all("poddisruptionbudgets").is_empty()
        && tls(0)
        && !tls(1)
        && !tls(2)
        && env.api.all("persistentvolumeclaims").len() == claims
        && env.has_role_on_every_pod("shop")
        && env.status("shop")["replicas"] == 1
}

fn scale(env: &TestEnv, replicas: u32) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["replicas"] = json!(replicas);
    });
}

/// The primary is one of those that leave.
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
        let listed = env.status("shop")["retainedVolumes"].clone();
        let kept = |name: &str| {
            let claim = env.api.get("persistentvolumeclaims", "db", name);
            let marks = claim.unwrap_or_default()["metadata"]["annotations"].clone();
            marks[manifests::labels::KEPT_SINCE].is_string()
                && marks[manifests::labels::KEPT_GTIDS].is_string()
        };
        is_scaled_down(env, 3)
            && listed.as_array().is_some_and(|listed| listed.len() == 2)
            && kept("data-shop-1-0")
            && kept("data-shop-2-0")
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
