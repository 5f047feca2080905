//! External changes to owned objects are reverted or accepted, and reported, without update loops.

use std::time::Duration;

use fake_api::fault::Fault;
use serde_json::{Value, json};

use crate::clusters::{
    SETTLE_TIME, WAIT_TIMEOUT, assert_idle, event_messages, healthy_shop, start_healthy_cluster,
    start_standby,
};
use crate::fake::test_env::{NAMESPACE, TestEnv};

/// The deadline for reverting a change that affects routing.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(1);

fn get(env: &TestEnv, plural: &str, name: &str) -> Value {
    env.api.get(plural, NAMESPACE, name).unwrap_or_default()
}

fn labels(env: &TestEnv, plural: &str, name: &str) -> Value {
    get(env, plural, name)["metadata"]["labels"].clone()
}

fn has_event(env: &TestEnv, reason: &str, words: &[&str]) -> bool {
    let all = event_messages(env, reason);
    all.iter()
        .any(|note| words.iter().all(|word| note.contains(word)))
}

#[tokio::test(start_paused = true)]
async fn restores_removed_labels_without_failover() {
    let (env, _process) = healthy_shop(20, 3).await;
    env.advance(SETTLE_TIME).await;
    let epoch = env.status("shop")["ha"]["epoch"].clone();
    for (plural, name) in [
        ("pods", "shop-0"),
        ("services", "shop-primary"),
        ("persistentvolumeclaims", "data-shop-0-0"),
        ("secrets", "shop-tls-0"),
        ("secrets", "shop-ca"),
        ("configmaps", "shop-config"),
        ("poddisruptionbudgets", "shop"),
    ] {
        let before = labels(&env, plural, name);
        for key in before.as_object().unwrap().keys() {
            // Space out the changes so that the operator does not detect an update loop.
            env.advance(SETTLE_TIME).await;
            env.api.change(plural, name, |object| {
                object["metadata"]["labels"]
                    .as_object_mut()
                    .unwrap()
                    .remove(key);
            });
            let what = format!("{key} of {plural}/{name}");
            let is_restored = |env: &TestEnv| labels(env, plural, name)[key] == before[key];
            let is_identity_label =
                manifests::field_manager::IDENTITY_LABELS.contains(&key.as_str());
            let timeout = if is_identity_label {
                REPAIR_TIMEOUT
            } else {
                WAIT_TIMEOUT
            };
            // On Pods and the create-only CA Secret, the operator restores only identity labels.
            if is_identity_label || !(plural == "pods" || name == "shop-ca") {
                env.wait_until(&what, timeout, is_restored).await;
            }
        }
    }
    assert_eq!(env.status("shop")["ha"]["epoch"], epoch);
    assert_eq!(env.deleted(), [] as [String; 0]);
    assert!(has_event(
        &env,
        "FieldPutBack",
        &["Pod shop-0", manifests::labels::CLUSTER]
    ));
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn restores_changed_cluster_label() {
    let env = TestEnv::new(21, &[("shop", 1), ("other", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    env.create_cluster("other", "uid-of-other", &json!({"replicas": 1}));
    env.wait_for_healthy("other").await;
    env.api.change("pods", "shop-0", |pod| {
        pod["metadata"]["labels"][manifests::labels::CLUSTER] = json!("other");
    });
    let is_restored =
        |env: &TestEnv| labels(env, "pods", "shop-0")[manifests::labels::CLUSTER] == "shop";
    env.wait_until("the cluster label is restored", REPAIR_TIMEOUT, is_restored)
        .await;
    assert_idle(&env).await;
    assert!(env.is_healthy("shop") && env.is_healthy("other"));
}

#[tokio::test(start_paused = true)]
async fn deletes_only_owned_obsolete_objects() {
    let (env, _process) = healthy_shop(22, 1).await;
    let owned_object = |name: &str, owner: &str| {
        json!({
            "apiVersion": "v1",
            "metadata": {
                "name": name, "namespace": NAMESPACE,
                "labels": {
                    manifests::labels::MANAGED_BY: manifests::labels::KATAZUKE,
                    manifests::labels::CLUSTER: "shop",
                },
                "ownerReferences": [{"kind": "MySQLCluster", "name": "shop", "uid": owner}],
            },
        })
    };
    // The owner must exist, or the garbage collector deletes its dependents.
    env.create_cluster("other", "uid-of-other", &json!({"paused": true}));
    for plural in ["services", "secrets", "configmaps"] {
        env.api
            .put("v1", plural, owned_object("shop-former", "uid-of-shop"));
        env.api
            .put("v1", plural, owned_object("shop-theirs", "uid-of-other"));
    }
    for plural in ["services", "secrets", "configmaps"] {
        let is_deleted = |env: &TestEnv| get(env, plural, "shop-former").is_null();
        env.wait_for(plural, is_deleted).await;
    }
    env.advance(SETTLE_TIME).await;
    for plural in ["services", "secrets", "configmaps"] {
        assert!(!get(&env, plural, "shop-theirs").is_null(), "{plural}");
    }
    assert!(has_event(&env, "ObjectDeleted", &["Service shop-former"]));
}

#[tokio::test(start_paused = true)]
async fn restores_removed_field_and_names_spec_field() {
    let (env, _process) = healthy_shop(23, 1).await;
    env.api.change("services", "shop-primary", |service| {
        service["spec"].as_object_mut().unwrap().remove("selector");
    });
    let is_restored =
        |env: &TestEnv| get(env, "services", "shop-primary")["spec"]["selector"].is_object();
    env.wait_until(
        "the Service selector is restored",
        REPAIR_TIMEOUT,
        is_restored,
    )
    .await;
    let is_reported = |env: &TestEnv| {
        has_event(
            env,
            "FieldPutBack",
            &[
                "Service shop-primary",
                ".spec.selector",
                "spec.primaryService",
            ],
        )
    };
    env.wait_for("a FieldPutBack Event", is_reported).await;
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn accepts_field_mutated_by_admission() {
    let env = TestEnv::new(24, &[("shop", 1)]);
    env.api.with_store(|store| {
        store.admission = Some(|plural, object| {
            if plural == "services" {
                object["spec"]["type"] = json!("LoadBalancer");
            }
        });
    });
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    assert_idle(&env).await;
    assert!(has_event(
        &env,
        "FieldConflict",
        &["Service shop-primary", ".spec.type", "admission"]
    ));
    let conditions = env.status("shop")["conditions"].clone();
    let conditions = conditions.as_array().unwrap();
    let conflict = conditions
        .iter()
        .find(|condition| condition["type"] == "FieldConflict");
    assert_eq!(conflict.unwrap()["status"], "True");
}

#[tokio::test(start_paused = true)]
async fn update_loop_is_reported_and_rate_limited() {
    let (env, _process) = healthy_shop(25, 1).await;
    env.advance(SETTLE_TIME).await;
    let service_writes = |env: &TestEnv| {
        let writes = env.api.writes();
        writes
            .iter()
            .filter(|write| write.contains("services/shop-primary"))
            .count()
    };
    let before = service_writes(&env);
    let conflicting = json!({"spec": {"selector": {manifests::labels::CLUSTER: "another"}}});
    // Four changes per second for three minutes.
    for _ in 0..720 {
        env.apply_as("robot", "services", "shop-primary", &conflicting);
        env.advance(Duration::from_millis(250)).await;
    }
    let written = service_writes(&env) - before;
    // Each revert takes two requests: an apply that conflicts, then a forced apply.
    assert!((6..=50).contains(&written), "{written}");
    let unstable = |env: &TestEnv, status: &str| {
        let conditions = env.status("shop")["conditions"].clone();
        let conditions = conditions.as_array().cloned().unwrap_or_default();
        conditions.iter().any(|condition| {
            let message = condition["message"].as_str().unwrap_or_default();
            condition["type"] == "ReconcileUnstable"
                && condition["status"] == status
                && (status == "False" || message.contains("services/shop-primary"))
        })
    };
    assert!(unstable(&env, "True"));
    assert!(has_event(&env, "FieldTaken", &[".spec.selector", "robot"]));
    let is_restored = |env: &TestEnv| {
        let service = get(env, "services", "shop-primary");
        service["spec"]["selector"][manifests::labels::CLUSTER] == "shop"
    };
    env.wait_for("the selector is restored after the loop ends", is_restored)
        .await;
    env.wait_for("ReconcileUnstable is False", |env| unstable(env, "False"))
        .await;
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn yields_successive_conflicting_fields() {
    let (env, _process) = healthy_shop(26, 1).await;
    env.advance(SETTLE_TIME).await;
    for (field, value) in [
        ("type", json!("LoadBalancer")),
        ("publishNotReadyAddresses", json!(false)),
    ] {
        let patch = json!({"spec": {field: value}});
        env.apply_as(field, "services", "shop-primary", &patch);
        env.advance(SETTLE_TIME).await;
    }
    assert_idle(&env).await;
    let spec = get(&env, "services", "shop-primary")["spec"].clone();
    assert_eq!(spec["type"], "LoadBalancer");
    assert_eq!(spec["publishNotReadyAddresses"], false);
    let conditions = env.status("shop")["conditions"].clone();
    let conditions = conditions.as_array().unwrap();
    let conflict = conditions
        .iter()
        .find(|condition| condition["type"] == "FieldConflict")
        .unwrap();
    let message = conflict["message"].as_str().unwrap();
    assert!(message.contains(".spec.type") && message.contains(".spec.publishNotReadyAddresses"));
}

#[tokio::test(start_paused = true)]
async fn api_rejection_is_not_reported_as_update_loop() {
    let (env, _process) = healthy_shop(27, 1).await;
    env.advance(SETTLE_TIME).await;
    env.api.set_faults(Some(Box::new(|call| {
        (call.is_write() && call.plural == "services").then_some(Fault::Reject(403))
    })));
    env.api.delete("services", "shop-primary");
    env.advance(Duration::from_mins(2)).await;
    let conditions = env.status("shop")["conditions"].clone();
    let find_condition = |kind: &str| {
        let all = conditions.as_array().unwrap();
        all.iter()
            .find(|condition| condition["type"] == kind)
            .unwrap()
            .clone()
    };
    assert_eq!(find_condition("Reconciled")["reason"], "ApiRefused");
    assert_eq!(find_condition("ReconcileUnstable")["status"], "False");
    env.api.set_faults(None);
    let is_restored = |env: &TestEnv| !get(env, "services", "shop-primary").is_null();
    env.wait_for("the Service is recreated", is_restored).await;
}

#[tokio::test(start_paused = true)]
async fn edits_of_the_source_are_not_an_update_loop() {
    let env = TestEnv::new(28, &[("shop", 1)]);
    let _process = start_standby(&env).await;
    let secret = manifests::names::tls_secret("shop", 0);
    let settings = || get(&env, "secrets", &secret)["data"]["source.json"].clone();
    for port in 1..=10 {
        let before = settings();
        env.api.change("mysqlclusters", "shop", |it| {
            it["spec"]["source"]["port"] = json!(port);
        });
        env.advance(Duration::from_secs(3)).await;
        assert_ne!(settings(), before, "edit {port}");
        assert_eq!(
            env.condition("shop", "ReconcileUnstable")["status"],
            "False"
        );
    }
}
