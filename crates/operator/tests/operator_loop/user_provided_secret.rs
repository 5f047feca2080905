//! A user-provided `<cluster>-app` Secret is used with its credentials unchanged.

use k8s_openapi::ByteString;
use serde_json::{Value, json};

use crate::clusters::{SETTLE_TIME, WAIT_TIMEOUT, assert_idle, start_healthy_cluster};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

fn create_secret(env: &TestEnv, keys: &[(&str, &str)], owners: &Value) {
    let encoded = |value: &str| json!(ByteString(value.as_bytes().to_vec()));
    let data: serde_json::Map<String, Value> = keys
        .iter()
        .map(|(key, value)| ((*key).to_owned(), encoded(value)))
        .collect();
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "Opaque", "data": data,
        "metadata": {"name": "shop-app", "namespace": NAMESPACE, "ownerReferences": owners},
    });
    env.api.put("v1", "secrets", secret);
}

fn secret(env: &TestEnv) -> Value {
    let secret = env.api.get("secrets", NAMESPACE, "shop-app");
    secret.unwrap_or_default()
}

const VALID_CREDENTIALS: [(&str, &str); 3] =
    [("user", "web"), ("password", "p"), ("database", "orders")];

#[tokio::test(start_paused = true)]
async fn uses_existing_secret_without_taking_ownership() {
    let env = TestEnv::new(70, &[("shop", 1)]);
    create_secret(&env, &VALID_CREDENTIALS, &Value::Null);
    let before = secret(&env);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    let is_reconciled = |env: &TestEnv| env.condition("shop", "Reconciled")["status"] == "True";
    env.wait_until("condition Reconciled is True", WAIT_TIMEOUT, is_reconciled)
        .await;
    assert_idle(&env).await;
    let mut after = secret(&env);
    let ca_bundle = after["data"].as_object_mut().unwrap().remove("ca.crt");
    assert!(ca_bundle.is_some_and(|ca_bundle| ca_bundle.is_string()));
    assert_eq!(after["data"], before["data"]);
    for key in ["labels", "annotations", "ownerReferences"] {
        assert_eq!(after["metadata"][key], before["metadata"][key], "{key}");
    }
    env.api.delete("mysqlclusters", "shop");
    env.advance(SETTLE_TIME).await;
    assert_eq!(secret(&env)["data"]["user"], before["data"]["user"]);
}

/// A controller such as External Secrets Operator repeatedly overwrites the whole Secret.
#[tokio::test(start_paused = true)]
async fn never_writes_secret_owned_by_another_controller() {
    let env = TestEnv::new(71, &[("shop", 1)]);
    let external = json!([{
        "apiVersion": "external-secrets.io/v1", "kind": "ExternalSecret", "name": "shop-app",
        "uid": "uid-of-external", "controller": true,
    }]);
    // The owner must exist, or the fake garbage collector deletes the Secret.
    let owner = json!({
        "apiVersion": "external-secrets.io/v1", "kind": "ExternalSecret",
        "metadata": {"name": "shop-app", "namespace": NAMESPACE, "uid": "uid-of-external"},
    });
    env.api
        .put("external-secrets.io/v1", "externalsecrets", owner);
    create_secret(&env, &VALID_CREDENTIALS, &external);
    let before = secret(&env);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    let is_reconciled = |env: &TestEnv| env.condition("shop", "Reconciled")["status"] == "True";
    env.wait_until("condition Reconciled is True", WAIT_TIMEOUT, is_reconciled)
        .await;
    assert_idle(&env).await;
    assert_eq!(secret(&env), before);
}

#[tokio::test(start_paused = true)]
async fn reports_invalid_secret_with_fix() {
    for (seed, keys, expected) in [
        (
            72,
            vec![("user", "web")],
            "User-provided Secret shop-app is missing keys (password, database), so the \
             cluster's Pods cannot start. Add them",
        ),
        (
            73,
            vec![("user", "root"), ("password", "p"), ("database", "d")],
            "Secret shop-app is invalid: user is root, a reserved account name. The \
             application's MySQL account is created from this Secret; correct the value",
        ),
    ] {
        let env = TestEnv::new(seed, &[("shop", 1)]);
        create_secret(&env, &keys, &Value::Null);
        let _process = OperatorProcess::start(&env, "operator-a", 0);
        env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
        let message = |env: &TestEnv| env.condition("shop", "Reconciled")["message"].to_string();
        let is_reported = |env: &TestEnv| message(env).contains(expected);
        env.wait_until(expected, WAIT_TIMEOUT, is_reported).await;
        assert!(
            !message(&env).contains("delete secret"),
            "{}",
            message(&env)
        );
    }
}
