//! External changes to owned objects are reverted or accepted, and reported, without update loops.

use std::time::Duration;

use fake_api::fault::Fault;
use serde_json::{Value, json};

use crate::clusters::{
    SETTLE_TIME, WAIT_TIMEOUT, assert_idle, event_messages, start_healthy_cluster,
};
use crate::fake::test_env::{NAMESPACE, TestEnv};

/// What is routed is right again within this time.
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
    let env = TestEnv::new(20, &[("shop", 3)]);
    let _process = start_healthy_cluster(&env, "shop", 3).await;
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
            // Not so often that it looks like a fight.
            env.advance(SETTLE_TIME).await;
            env.api.change(plural, name, |object| {
                object["metadata"]["labels"]
                    .as_object_mut()
                    .unwrap()
                    .remove(key);
            });
            let what = format!("{key} of {plural}/{name}");
            let back = |env: &TestEnv| labels(env, plural, name)[key] == before[key];
            let is_ours = manifests::field_manager::IDENTITY_LABELS.contains(&key.as_str());
            let longest = if is_ours {
                REPAIR_TIMEOUT
            } else {
                WAIT_TIMEOUT
            };
            // Of a Pod, and of a Secret that is made once, only what is found by.
            if is_ours || !(plural == "pods" || name == "shop-ca") {
                env.wait_until(&what, longest, back).await;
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
    env.wait_until("it is Healthy", WAIT_TIMEOUT, |env| env.is_healthy("other"))
        .await;
    env.api.change("pods", "shop-0", |pod| {
        pod["metadata"]["labels"][manifests::labels::CLUSTER] = json!("other");
    });
    let back = |env: &TestEnv| labels(env, "pods", "shop-0")[manifests::labels::CLUSTER] == "shop";
    env.wait_until("it is ours again", REPAIR_TIMEOUT, back)
        .await;
    assert_idle(&env).await;
    assert!(env.is_healthy("shop") && env.is_healthy("other"));
}

#[tokio::test(start_paused = true)]
async fn deletes_only_owned_obsolete_objects() {
    let env = TestEnv::new(22, &[("shop", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    let made = |name: &str, owner: &str| {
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
    // What would own it must exist, or the garbage collector takes it.
    env.create_cluster("other", "uid-of-other", &json!({"paused": true}));
    for plural in ["services", "secrets", "configmaps"] {
        env.api
            .put("v1", plural, made("shop-former", "uid-of-shop"));
        env.api
            .put("v1", plural, made("shop-theirs", "uid-of-other"));
    }
    for plural in ["services", "secrets", "configmaps"] {
        let gone = |env: &TestEnv| get(env, plural, "shop-former").is_null();
        env.wait_until(plural, WAIT_TIMEOUT, gone).await;
    }
    env.advance(SETTLE_TIME).await;
    for plural in ["services", "secrets", "configmaps"] {
        assert!(!get(&env, plural, "shop-theirs").is_null(), "{plural}");
    }
    assert!(has_event(&env, "ObjectDeleted", &["Service shop-former"]));
}

#[tokio::test(start_paused = true)]
async fn restores_removed_field_and_names_spec_field() {
    let env = TestEnv::new(23, &[("shop", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    env.api.change("services", "shop-primary", |service| {
        service["spec"].as_object_mut().unwrap().remove("selector");
    });
    let back = |env: &TestEnv| get(env, "services", "shop-primary")["spec"]["selector"].is_object();
    env.wait_until("the selector is back", REPAIR_TIMEOUT, back)
        .await;
    let said = |env: &TestEnv| {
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
    env.wait_until("the report", WAIT_TIMEOUT, said).await;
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
    let conflict = conditions.iter().find(|one| one["type"] == "FieldConflict");
    assert_eq!(conflict.unwrap()["status"], "True");
}

#[tokio::test(start_paused = true)]
async fn update_loop_is_reported_and_rate_limited() {
    let env = TestEnv::new(25, &[("shop", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    env.advance(SETTLE_TIME).await;
    let ours = |env: &TestEnv| {
        let writes = env.api.writes();
        writes
            .iter()
            .filter(|write| write.contains("services/shop-primary"))
            .count()
    };
    let before = ours(&env);
    let evil = json!({"spec": {"selector": {manifests::labels::CLUSTER: "another"}}});
    // Four a second, for three minutes.
    for _ in 0..720 {
        env.apply_as("robot", "services", "shop-primary", &evil);
        env.advance(Duration::from_millis(250)).await;
    }
    let written = ours(&env) - before;
    // Two requests each: the first does not force.
    assert!((6..=50).contains(&written), "{written}");
    let unstable = |env: &TestEnv, is: &str| {
        let conditions = env.status("shop")["conditions"].clone();
        let conditions = conditions.as_array().cloned().unwrap_or_default();
        conditions.iter().any(|one| {
            let says = one["message"].as_str().unwrap_or_default();
            one["type"] == "ReconcileUnstable"
                && one["status"] == is
                && (is == "False" || says.contains("services/shop-primary"))
        })
    };
    assert!(unstable(&env, "True"));
    assert!(has_event(&env, "FieldTaken", &[".spec.selector", "robot"]));
    let right = |env: &TestEnv| {
        let service = get(env, "services", "shop-primary");
        service["spec"]["selector"][manifests::labels::CLUSTER] == "shop"
    };
    env.wait_until("it is as wanted once that ends", WAIT_TIMEOUT, right)
        .await;
    env.wait_until("the report", WAIT_TIMEOUT, |env| unstable(env, "False"))
        .await;
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn yields_successive_conflicting_fields() {
    let env = TestEnv::new(26, &[("shop", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    env.advance(SETTLE_TIME).await;
    for (field, value) in [
        ("type", json!("LoadBalancer")),
        ("publishNotReadyAddresses", json!(false)),
    ] {
        let wanted = json!({"spec": {field: value}});
        env.apply_as(field, "services", "shop-primary", &wanted);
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
        .find(|one| one["type"] == "FieldConflict")
        .unwrap();
    let said = conflict["message"].as_str().unwrap();
    assert!(said.contains(".spec.type") && said.contains(".spec.publishNotReadyAddresses"));
}

#[tokio::test(start_paused = true)]
async fn api_rejection_is_not_reported_as_update_loop() {
    let env = TestEnv::new(27, &[("shop", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    env.advance(SETTLE_TIME).await;
    env.api.set_faults(Some(Box::new(|call| {
        (call.is_write() && call.plural == "services").then_some(Fault::Reject(403))
    })));
    env.api.delete("services", "shop-primary");
    env.advance(Duration::from_mins(2)).await;
    let conditions = env.status("shop")["conditions"].clone();
    let is = |kind: &str| {
        let all = conditions.as_array().unwrap();
        all.iter().find(|one| one["type"] == kind).unwrap().clone()
    };
    assert_eq!(is("Reconciled")["reason"], "ApiRefused");
    assert_eq!(is("ReconcileUnstable")["status"], "False");
    env.api.set_faults(None);
    let back = |env: &TestEnv| !get(env, "services", "shop-primary").is_null();
    env.wait_until("it is there again", WAIT_TIMEOUT, back)
        .await;
}
