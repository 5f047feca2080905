//! Repair of damaged Secrets and removed owner references. Agents stay reachable throughout.

use std::time::Duration;

use k8s_openapi::ByteString;
use serde_json::{Value, json};

use crate::clusters::{SETTLE_TIME, assert_idle, event_messages, healthy_shop};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use fake_api::store::ObjectKey;
use sim::SimulatedCluster;

/// Much shorter than the resync interval, so only a watch event can trigger the repair in time.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(5);

fn get(env: &TestEnv, plural: &str, name: &str) -> Value {
    env.api.get(plural, NAMESPACE, name).unwrap_or_default()
}

/// The value of a key, or an empty string.
pub(crate) fn secret_text(env: &TestEnv, name: &str, key: &str) -> String {
    let encoded = get(env, "secrets", name)["data"][key].clone();
    let bytes: ByteString = serde_json::from_value(encoded).unwrap_or_default();
    String::from_utf8(bytes.0).unwrap()
}

/// The concatenated messages of the cluster's warnings with this reason.
pub(crate) fn warning_messages(env: &TestEnv, reason: &str) -> String {
    let status = env.status("shop");
    let warnings = status["warnings"].as_array().into_iter().flatten();
    let matching = warnings.filter(|warning| warning["reason"] == reason);
    matching.filter_map(|it| it["message"].as_str()).collect()
}

fn owner(env: &TestEnv, plural: &str, name: &str) -> Value {
    get(env, plural, name)["metadata"]["ownerReferences"][0]["uid"].clone()
}

fn remove_owner(object: &mut Value) {
    let metadata = object["metadata"].as_object_mut().unwrap();
    metadata.remove("ownerReferences");
}

/// Simulates `kubectl patch`, whose field manager then owns the changed fields.
fn patch(env: &TestEnv, name: &str, change: impl FnOnce(&mut Value)) {
    env.api.with_store(|store| {
        let key = store.find("secrets", name).cloned().unwrap();
        let mut object = store.get(&key).cloned().unwrap();
        change(&mut object);
        store.update(&key, object, "kubectl-patch").unwrap();
    });
}

pub(crate) fn has_event(env: &TestEnv, reason: &str, words: &[&str]) -> bool {
    let all = event_messages(env, reason);
    all.iter()
        .any(|note| words.iter().all(|word| note.contains(word)))
}

/// Deletes a Pod, and waits until it is recreated and the cluster is Healthy.
async fn restart(env: &TestEnv, pod: &str) {
    let previous = get(env, "pods", pod)["metadata"]["uid"].clone();
    env.api.delete("pods", pod);
    let is_recreated = |env: &TestEnv| {
        let uid = get(env, "pods", pod)["metadata"]["uid"].clone();
        !uid.is_null() && uid != previous && env.is_healthy("shop")
    };
    env.wait_for(
        &format!("{pod} is recreated and its agent is connected"),
        is_recreated,
    )
    .await;
}

#[tokio::test(start_paused = true)]
async fn restores_owner_references_and_reconnects_to_agents() {
    let (env, _process) = healthy_shop(40, 3).await;
    for name in ["shop-ca", "shop-app"] {
        patch(&env, name, remove_owner);
    }
    env.api.change("pods", "shop-2", remove_owner);
    for pod in ["shop-0", "shop-1"] {
        restart(&env, pod).await;
    }
    for (plural, name) in [
        ("secrets", "shop-ca"),
        ("secrets", "shop-app"),
        ("pods", "shop-2"),
    ] {
        let is_restored = |env: &TestEnv| owner(env, plural, name) == "uid-of-shop";
        env.wait_until(name, REPAIR_TIMEOUT, is_restored).await;
    }
    let words = ["Secret shop-ca", ".metadata.ownerReferences"];
    let is_reported = |env: &TestEnv| has_event(env, "FieldPutBack", &words);
    env.wait_for("a FieldPutBack Event", is_reported).await;
    assert_idle(&env).await;
    env.api.delete("mysqlclusters", "shop");
    let are_deleted = |env: &TestEnv| env.api.all("secrets").is_empty();
    env.wait_for("all Secrets are deleted", are_deleted).await;
}

#[tokio::test(start_paused = true)]
async fn reconnects_to_agents_when_ca_has_another_owner() {
    let (env, _process) = healthy_shop(41, 3).await;
    env.create_cluster("other", "uid-of-other", &json!({"paused": true}));
    patch(&env, "shop-ca", |secret| {
        secret["metadata"]["ownerReferences"][0]["uid"] = json!("uid-of-other");
        secret["metadata"]["ownerReferences"][0]["name"] = json!("other");
    });
    for pod in ["shop-0", "shop-1", "shop-2"] {
        restart(&env, pod).await;
    }
    assert_eq!(owner(&env, "secrets", "shop-ca"), "uid-of-other");
    assert_eq!(env.condition("shop", "Reconciled")["reason"], "NameTaken");
}

/// Simulates `kubectl delete --cascade=orphan`: marks the cluster as terminating, removes the owner
/// references of its dependents, then removes the finalizer.
async fn delete_with_orphan_policy(env: &TestEnv) {
    // Client writes while there is no HA record are outside the scope of these tests.
    env.with_model("shop", SimulatedCluster::stop_writing);
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["finalizers"] = json!(["orphan"]);
    });
    env.api.delete("mysqlclusters", "shop");
    env.api.with_store(|store| {
        let owned = |object: &Value| !object["metadata"]["ownerReferences"].is_null();
        let all: Vec<(ObjectKey, Value)> = store
            .all()
            .filter(|(_, object)| owned(object))
            .map(|(p, o)| (p.clone(), o.clone()))
            .collect();
        for (key, mut object) in all {
            remove_owner(&mut object);
            store.update(&key, object, "kube-controller-manager");
        }
    });
    env.advance(SETTLE_TIME).await;
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["finalizers"] = json!([]);
    });
    env.advance(SETTLE_TIME).await;
    assert_eq!(
        env.api.all("pods").len(),
        3,
        "orphaned Pods must not be deleted"
    );
}

fn create_adopting_cluster(env: &TestEnv) {
    let spec = json!({"replicas": 3, "adopt": {"clusterUid": "uid-of-shop"}});
    env.create_cluster("shop", "uid-of-the-second", &spec);
}

#[tokio::test(start_paused = true)]
async fn keeps_orphaned_pod_with_terminating_pvc() {
    let (env, _process) = healthy_shop(45, 3).await;
    env.advance(SETTLE_TIME).await;
    delete_with_orphan_policy(&env).await;
    env.api.delete("persistentvolumeclaims", "data-shop-1-0");
    let pod = get(&env, "pods", "shop-1")["metadata"]["uid"].clone();
    create_adopting_cluster(&env);
    let is_reported =
        |env: &TestEnv| env.condition("shop", "Reconciled")["reason"] == "ClaimDeleted";
    env.wait_for("reason ClaimDeleted", is_reported).await;
    let message = env.condition("shop", "Reconciled")["message"].to_string();
    assert!(
        message.contains("its PVC data-shop-1-0 is terminating"),
        "{message}"
    );
    env.advance(SETTLE_TIME).await;
    assert_eq!(get(&env, "pods", "shop-1")["metadata"]["uid"], pod);
}

#[tokio::test(start_paused = true)]
async fn adopting_cluster_takes_over_orphaned_objects() {
    let (env, _process) = healthy_shop(42, 3).await;
    env.advance(SETTLE_TIME).await;
    let password = get(&env, "secrets", "shop-app")["data"]["password"].clone();
    delete_with_orphan_policy(&env).await;
    create_adopting_cluster(&env);
    env.wait_for_healthy("shop").await;
    for (plural, name) in [
        ("secrets", "shop-ca"),
        ("secrets", "shop-app"),
        ("secrets", "shop-tls-1"),
        ("services", "shop-primary"),
        ("pods", "shop-2"),
    ] {
        assert_eq!(owner(&env, plural, name), "uid-of-the-second", "{name}");
    }
    let after = get(&env, "secrets", "shop-app")["data"]["password"].clone();
    assert_eq!(after, password);
}

#[tokio::test(start_paused = true)]
async fn restores_emptied_certificate_and_names_field_manager() {
    let (env, _process) = healthy_shop(43, 1).await;
    env.advance(SETTLE_TIME).await;
    let has_all_keys = |name: &'static str| {
        move |env: &TestEnv| {
            let data = get(env, "secrets", name)["data"].clone();
            let has = |key: &str| data[key].as_str().is_some_and(|value| !value.is_empty());
            has("tls.crt") && has("tls.key") && has("ca.crt")
        }
    };
    let ca_data = get(&env, "secrets", "shop-ca")["data"].clone();
    for name in ["shop-tls-0", "shop-ca"] {
        patch(&env, name, |secret| {
            secret["data"] = json!({"tls.crt": "", "tls.key": ""});
        });
        env.wait_until(name, REPAIR_TIMEOUT, has_all_keys(name))
            .await;
    }
    assert_eq!(get(&env, "secrets", "shop-ca")["data"], ca_data);
    for (reason, words) in [
        ("FieldTaken", ["shop-tls-0", "kubectl-patch"]),
        ("FieldPutBack", ["shop-ca", ".data.tls.key"]),
    ] {
        let is_reported = |env: &TestEnv| has_event(env, reason, &words);
        env.wait_for(reason, is_reported).await;
    }
    assert_idle(&env).await;
    assert_eq!(env.condition("shop", "FieldConflict")["status"], "False");
    // The update rate limit does not delay recreating a deleted Secret.
    for _ in 0..9 {
        env.api.delete("secrets", "shop-tls-0");
        env.wait_until(
            "the TLS Secret is recreated",
            REPAIR_TIMEOUT,
            has_all_keys("shop-tls-0"),
        )
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn restores_application_secret_or_reports_missing_keys() {
    let (env, process) = healthy_shop(44, 1).await;
    let data = |env: &TestEnv| get(env, "secrets", "shop-app")["data"].clone();
    let before = data(&env);
    let remove_data = |env: &TestEnv| {
        patch(env, "shop-app", |secret| {
            secret.as_object_mut().unwrap().remove("data");
        });
    };
    remove_data(&env);
    let is_restored = |env: &TestEnv| data(env) == before;
    env.wait_until(
        "the application Secret is restored",
        REPAIR_TIMEOUT,
        is_restored,
    )
    .await;
    // A new leader has never seen the password and must not generate another.
    drop(process);
    remove_data(&env);
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    let reconciled_message = |env: &TestEnv| env.condition("shop", "Reconciled")["message"].clone();
    let names_missing_keys = |env: &TestEnv| {
        let message = reconciled_message(env);
        let message = message.as_str().unwrap_or_default();
        message.contains("Secret shop-app is missing keys (user, password, database)")
    };
    env.wait_for(
        "condition Reconciled names the missing keys",
        names_missing_keys,
    )
    .await;
    let after = data(&env);
    assert_eq!(after["host"], before["host"]);
    assert_eq!(after["password"], Value::Null);
    assert_eq!(after["uri"], Value::Null);
}

#[tokio::test(start_paused = true)]
async fn replaced_ca_emits_event() {
    let (env, process) = healthy_shop(47, 1).await;
    env.advance(SETTLE_TIME).await;
    // Stop the operator so that no process has a cached copy of the CA.
    drop(process);
    patch(&env, "shop-ca", |secret| {
        secret["data"] = json!({"tls.crt": "", "tls.key": ""});
    });
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    let words = ["Secret shop-app", "must reload it"];
    let is_reported = |env: &TestEnv| has_event(env, "CertificateRenewed", &words);
    env.wait_for("a CertificateRenewed Event", is_reported)
        .await;
}
