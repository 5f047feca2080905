//! Repair of damaged Secrets and removed owner references. Agents stay reachable throughout.

use std::time::Duration;

use serde_json::{Value, json};

use crate::clusters::{
    SETTLE_TIME, WAIT_TIMEOUT, assert_idle, event_messages, start_healthy_cluster,
};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use fake_api::store::ObjectKey;
use sim::SimulatedCluster;

/// Far less than the pause between two looks at what nobody changed.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(5);

fn get(env: &TestEnv, plural: &str, name: &str) -> Value {
    env.api.get(plural, NAMESPACE, name).unwrap_or_default()
}

fn owner(env: &TestEnv, plural: &str, name: &str) -> Value {
    get(env, plural, name)["metadata"]["ownerReferences"][0]["uid"].clone()
}

fn remove_owner(object: &mut Value) {
    let metadata = object["metadata"].as_object_mut().unwrap();
    metadata.remove("ownerReferences");
}

/// Somebody merges by kubectl, and from then on holds what he set.
fn patch(env: &TestEnv, name: &str, change: impl FnOnce(&mut Value)) {
    env.api.with_store(|store| {
        let place = store.find("secrets", name).cloned().unwrap();
        let mut object = store.get(&place).cloned().unwrap();
        change(&mut object);
        store.update(&place, object, "kubectl-patch").unwrap();
    });
}

fn has_event(env: &TestEnv, reason: &str, words: &[&str]) -> bool {
    let all = event_messages(env, reason);
    all.iter()
        .any(|note| words.iter().all(|word| note.contains(word)))
}

/// Deletes a Pod, and waits until the next one is heard and all is well.
async fn restart(env: &TestEnv, pod: &str) {
    let former = get(env, "pods", pod)["metadata"]["uid"].clone();
    env.api.delete("pods", pod);
    let is_back = |env: &TestEnv| {
        let uid = get(env, "pods", pod)["metadata"]["uid"].clone();
        !uid.is_null() && uid != former && env.is_healthy("shop")
    };
    env.wait_until(&format!("{pod} is heard again"), WAIT_TIMEOUT, is_back)
        .await;
}

#[tokio::test(start_paused = true)]
async fn restores_owner_references_and_reconnects_to_agents() {
    let env = TestEnv::new(40, &[("shop", 3)]);
    let _process = start_healthy_cluster(&env, "shop", 3).await;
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
        let back = |env: &TestEnv| owner(env, plural, name) == "uid-of-shop";
        env.wait_until(name, REPAIR_TIMEOUT, back).await;
    }
    let words = ["Secret shop-ca", ".metadata.ownerReferences"];
    let said = |env: &TestEnv| has_event(env, "FieldPutBack", &words);
    env.wait_until("the report", WAIT_TIMEOUT, said).await;
    assert_idle(&env).await;
    env.api.delete("mysqlclusters", "shop");
    let gone = |env: &TestEnv| env.api.all("secrets").is_empty();
    env.wait_until("no Secret is left over", WAIT_TIMEOUT, gone)
        .await;
}

#[tokio::test(start_paused = true)]
async fn reconnects_to_agents_when_ca_has_another_owner() {
    let env = TestEnv::new(41, &[("shop", 3)]);
    let _process = start_healthy_cluster(&env, "shop", 3).await;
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

/// `kubectl delete --cascade=orphan`, as Kubernetes does it: marked, everything without
/// its owner, gone.
async fn delete_with_orphan_policy(env: &TestEnv) {
    // Whoever writes while nobody records a primary is not what this is about.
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
        for (place, mut object) in all {
            remove_owner(&mut object);
            store.update(&place, object, "kube-controller-manager");
        }
    });
    env.advance(SETTLE_TIME).await;
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["finalizers"] = json!([]);
    });
    env.advance(SETTLE_TIME).await;
    assert_eq!(env.api.all("pods").len(), 3, "orphans are left alone");
}

fn create_adopting_cluster(env: &TestEnv) {
    let adopts = json!({"replicas": 3, "adopt": {"clusterUid": "uid-of-shop"}});
    env.create_cluster("shop", "uid-of-the-second", &adopts);
}

#[tokio::test(start_paused = true)]
async fn keeps_orphaned_pod_with_terminating_pvc() {
    let env = TestEnv::new(45, &[("shop", 3)]);
    let _process = start_healthy_cluster(&env, "shop", 3).await;
    env.advance(SETTLE_TIME).await;
    delete_with_orphan_policy(&env).await;
    env.api.delete("persistentvolumeclaims", "data-shop-1-0");
    let pod = get(&env, "pods", "shop-1")["metadata"]["uid"].clone();
    create_adopting_cluster(&env);
    let said = |env: &TestEnv| env.condition("shop", "Reconciled")["reason"] == "ClaimDeleted";
    env.wait_until("the report", WAIT_TIMEOUT, said).await;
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
    let env = TestEnv::new(42, &[("shop", 3)]);
    let _process = start_healthy_cluster(&env, "shop", 3).await;
    env.advance(SETTLE_TIME).await;
    let password = get(&env, "secrets", "shop-app")["data"]["password"].clone();
    delete_with_orphan_policy(&env).await;
    create_adopting_cluster(&env);
    env.wait_until("the heir is Healthy", WAIT_TIMEOUT, |env| {
        env.is_healthy("shop")
    })
    .await;
    for (plural, name) in [
        ("secrets", "shop-ca"),
        ("secrets", "shop-app"),
        ("secrets", "shop-tls-1"),
        ("services", "shop-primary"),
        ("pods", "shop-2"),
    ] {
        assert_eq!(owner(&env, plural, name), "uid-of-the-second", "{name}");
    }
    let now = get(&env, "secrets", "shop-app")["data"]["password"].clone();
    assert_eq!(now, password);
}

#[tokio::test(start_paused = true)]
async fn restores_emptied_certificate_and_names_field_manager() {
    let env = TestEnv::new(43, &[("shop", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    env.advance(SETTLE_TIME).await;
    let is_whole = |name: &'static str| {
        move |env: &TestEnv| {
            let data = get(env, "secrets", name)["data"].clone();
            let has = |key: &str| data[key].as_str().is_some_and(|value| !value.is_empty());
            has("tls.crt") && has("tls.key") && has("ca.crt")
        }
    };
    let authority = get(&env, "secrets", "shop-ca")["data"].clone();
    for name in ["shop-tls-0", "shop-ca"] {
        patch(&env, name, |secret| {
            secret["data"] = json!({"tls.crt": "", "tls.key": ""});
        });
        env.wait_until(name, REPAIR_TIMEOUT, is_whole(name)).await;
    }
    assert_eq!(get(&env, "secrets", "shop-ca")["data"], authority);
    for (reason, words) in [
        ("FieldTaken", ["shop-tls-0", "kubectl-patch"]),
        ("FieldPutBack", ["shop-ca", ".data.tls.key"]),
    ] {
        let said = |env: &TestEnv| has_event(env, reason, &words);
        env.wait_until(reason, WAIT_TIMEOUT, said).await;
    }
    assert_idle(&env).await;
    assert_eq!(env.condition("shop", "FieldConflict")["status"], "False");
    // However often it was written within this minute.
    for _ in 0..9 {
        env.api.delete("secrets", "shop-tls-0");
        env.wait_until("it is made again", REPAIR_TIMEOUT, is_whole("shop-tls-0"))
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn restores_application_secret_or_reports_missing_keys() {
    let env = TestEnv::new(44, &[("shop", 1)]);
    let process = start_healthy_cluster(&env, "shop", 1).await;
    let data = |env: &TestEnv| get(env, "secrets", "shop-app")["data"].clone();
    let before = data(&env);
    let empty = |env: &TestEnv| {
        patch(env, "shop-app", |secret| {
            secret.as_object_mut().unwrap().remove("data");
        });
    };
    empty(&env);
    let back = |env: &TestEnv| data(env) == before;
    env.wait_until("all is back", REPAIR_TIMEOUT, back).await;
    // Who did not see it before does not know the password, and makes none up.
    drop(process);
    empty(&env);
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    let said = |env: &TestEnv| env.condition("shop", "Reconciled")["message"].clone();
    let names = |env: &TestEnv| {
        let said = said(env);
        let said = said.as_str().unwrap_or_default();
        said.contains("Secret shop-app is missing keys (user, password, database)")
    };
    env.wait_until("the keys are named", WAIT_TIMEOUT, names)
        .await;
    let now = data(&env);
    assert_eq!(now["host"], before["host"]);
    assert_eq!(now["password"], Value::Null);
    assert_eq!(now["uri"], Value::Null);
}

#[tokio::test(start_paused = true)]
async fn replaced_ca_emits_event() {
    let env = TestEnv::new(47, &[("shop", 1)]);
    let process = start_healthy_cluster(&env, "shop", 1).await;
    env.advance(SETTLE_TIME).await;
    // Nobody who saw it before is left.
    drop(process);
    patch(&env, "shop-ca", |secret| {
        secret["data"] = json!({"tls.crt": "", "tls.key": ""});
    });
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    let words = ["Secret shop-app", "must reload it"];
    let said = |env: &TestEnv| has_event(env, "CertificateRenewed", &words);
    env.wait_until("the report", WAIT_TIMEOUT, said).await;
}
