//! With `spec.paused`, the operator reconciles only Secrets and does not revert manual changes.

use serde_json::{Value, json};

use crate::clusters::{SETTLE_TIME, WAIT_TIMEOUT, assert_idle, healthy_shop};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use crate::settings::update_spec;

fn get(env: &TestEnv, plural: &str, name: &str) -> Value {
    env.api.get(plural, NAMESPACE, name).unwrap_or_default()
}

fn selected_cluster(env: &TestEnv) -> Value {
    let service = get(env, "services", "shop-primary");
    service["spec"]["selector"][manifests::labels::CLUSTER].clone()
}

fn pvc_size(env: &TestEnv) -> Value {
    let pvc = get(env, "persistentvolumeclaims", "data-shop-0-0");
    pvc["spec"]["resources"]["requests"]["storage"].clone()
}

/// All API writes except those to Secrets, MySQLClusters and Events.
fn resource_writes(env: &TestEnv) -> Vec<String> {
    let excluded = ["secrets", "mysqlclusters", "events"];
    let is_included = |write: &String| !excluded.iter().any(|plural| write.contains(plural));
    env.api.writes().into_iter().filter(is_included).collect()
}

#[tokio::test(start_paused = true)]
async fn paused_cluster_reconciles_only_secrets() {
    let (env, _process) = healthy_shop(65, 2).await;
    env.advance(SETTLE_TIME).await;
    update_spec(&env, &json!({"paused": true}));
    let is_paused = |env: &TestEnv| env.status("shop")["situation"] == "Paused";
    env.wait_for("the cluster is Paused", is_paused).await;
    let before = resource_writes(&env);

    let patch = json!({"spec": {"selector": {manifests::labels::CLUSTER: "another"}}});
    env.apply_as("kubectl-edit", "services", "shop-primary", &patch);
    update_spec(&env, &json!({"storage": {"size": "9Gi"}, "replicas": 1}));
    env.api.change("pods", "shop-1", |pod| {
        let labels = pod["metadata"]["labels"].as_object_mut().unwrap();
        labels.remove(manifests::labels::CLUSTER);
    });
    env.api.delete("poddisruptionbudgets", "shop");
    env.api.delete("secrets", "shop-tls-0");
    let is_recreated = |env: &TestEnv| !get(env, "secrets", "shop-tls-0").is_null();
    env.wait_for("the TLS Secret is recreated", is_recreated)
        .await;
    env.advance(WAIT_TIMEOUT).await;
    assert_eq!(resource_writes(&env)[before.len()..], [] as [String; 0]);
    assert_eq!(
        (selected_cluster(&env), pvc_size(&env)),
        (json!("another"), json!("1Gi"))
    );
    let reconciled = env.condition("shop", "Reconciled");
    assert_eq!(reconciled["reason"], "Paused", "{reconciled}");

    update_spec(&env, &json!({"paused": false}));
    let is_reconciled = |env: &TestEnv| selected_cluster(env) == "shop" && pvc_size(env) == "9Gi";
    env.wait_for("the Service and PVC match the spec", is_reconciled)
        .await;
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn cluster_created_paused_is_not_provisioned() {
    let env = TestEnv::new(66, &[("shop", 1)]);
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    env.create_cluster(
        "shop",
        "uid-of-shop",
        &json!({"replicas": 1, "paused": true}),
    );
    env.advance(WAIT_TIMEOUT).await;
    assert_eq!(resource_writes(&env), [] as [String; 0]);
    assert_eq!(env.api.all("secrets"), [] as [Value; 0]);
    update_spec(&env, &json!({"paused": false}));
    env.wait_for_healthy("shop").await;
}
