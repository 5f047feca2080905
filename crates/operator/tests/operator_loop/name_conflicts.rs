//! Name conflicts between clusters, malformed or missing annotations, and terminating namespaces.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::clusters::{
    IDLE_PERIOD, SETTLE_TIME, assert_idle, cluster_event_messages, event_messages, healthy_shop,
    start_healthy_cluster,
};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use fake_api::fault::Fault;

fn service(env: &TestEnv, name: &str) -> Value {
    let service = env.api.get("services", NAMESPACE, name);
    service.unwrap_or_default()
}

/// The objects of any kind that have the cluster's label.
fn objects_of(env: &TestEnv, cluster: &str) -> Vec<String> {
    env.api.with_store(|store| {
        let label = manifests::labels::CLUSTER;
        let labeled = store
            .all()
            .filter(|(_, object)| object["metadata"]["labels"][label] == cluster);
        labeled.map(|(key, _)| key.describe()).collect()
    })
}

fn create(env: &TestEnv, name: &str) {
    env.create_cluster(name, &format!("uid-of-{name}"), &json!({"replicas": 1}));
}

async fn assert_later_cluster_is_blocked(first: &str, later: &str, shared: &str) {
    let env = TestEnv::new(40, &[(first, 2), (later, 1)]);
    let _process = start_healthy_cluster(&env, first, 2).await;
    env.advance(SETTLE_TIME).await;
    let before = service(&env, shared);
    create(&env, later);
    let refused = |env: &TestEnv| env.condition(later, "Reconciled")["reason"] == "NameTaken";
    env.wait_for("reason NameTaken", refused).await;
    let expected = format!(
        "MySQLCluster {later} needs Service {shared}, but MySQLCluster {first} already uses \
         that name. The cluster cannot be provisioned. Delete MySQLCluster {later} and recreate \
         it with a different name"
    );
    assert_eq!(env.condition(later, "Reconciled")["message"], expected);
    assert_idle(&env).await;
    let why = env.status(later)["why"].clone();
    assert!(why.as_str().unwrap().contains(&expected), "{why}");
    assert_eq!(event_messages(&env, "ReconcileFailed"), [expected]);
    assert_eq!(objects_of(&env, later), [] as [String; 0]);
    assert_eq!(service(&env, shared), before);

    // The name stays reserved while the Service is deleted.
    env.api.delete("services", shared);
    let is_recreated = |env: &TestEnv| service(env, shared)["spec"] == before["spec"];
    env.wait_for("the Service is recreated", is_recreated).await;
    env.api.delete("pods", &format!("{first}-1"));
    env.advance(SETTLE_TIME).await;
    env.wait_for_healthy(first).await;
    assert_eq!(objects_of(&env, later), [] as [String; 0]);

    env.delete_foreground(first);
    env.wait_for_healthy(later).await;
}

#[tokio::test(start_paused = true)]
async fn does_not_take_over_headless_service() {
    assert_later_cluster_is_blocked("x-primary", "x", "x-primary").await;
    assert_later_cluster_is_blocked("x-replica", "x", "x-replica").await;
}

#[tokio::test(start_paused = true)]
async fn does_not_take_over_primary_or_replica_service() {
    assert_later_cluster_is_blocked("x", "x-primary", "x-primary").await;
    assert_later_cluster_is_blocked("x", "x-replica", "x-replica").await;
}

#[tokio::test(start_paused = true)]
async fn only_one_of_two_conflicting_clusters_is_provisioned() {
    let env = TestEnv::new(41, &[("x", 1), ("x-primary", 1)]);
    // Delay Service requests so that each cluster can act between the other's check and create.
    env.api.set_faults(Some(Box::new(|call| {
        let time = Duration::from_millis(20);
        (call.plural == "services").then_some(Fault::Delay(time))
    })));
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    create(&env, "x");
    create(&env, "x-primary");
    let is_either_healthy = |env: &TestEnv| env.is_healthy("x") || env.is_healthy("x-primary");
    env.wait_for("one of the clusters is Healthy", is_either_healthy)
        .await;
    let other = if env.is_healthy("x") {
        "x-primary"
    } else {
        "x"
    };
    assert_idle(&env).await;
    assert_eq!(env.condition(other, "Reconciled")["reason"], "NameTaken");
    assert_eq!(objects_of(&env, other), [] as [String; 0]);
}

/// Simulates two conflicting clusters created by an operator version without the name check.
#[tokio::test(start_paused = true)]
async fn running_cluster_reports_name_conflict_without_update_loop() {
    let env = TestEnv::new(42, &[("x", 1), ("other", 1)]);
    let _process = start_healthy_cluster(&env, "x", 1).await;
    create(&env, "other");
    env.wait_for_healthy("other").await;
    env.api.change("services", "x-replica", |service| {
        let metadata = &mut service["metadata"];
        metadata["labels"][manifests::labels::CLUSTER] = json!("other");
        metadata["labels"][manifests::labels::CLUSTER_UID] = json!("uid-of-other");
        metadata["ownerReferences"][0]["name"] = json!("other");
        metadata["ownerReferences"][0]["uid"] = json!("uid-of-other");
    });
    let refused = |env: &TestEnv| env.condition("x", "Reconciled")["reason"] == "NameTaken";
    env.wait_for("reason NameTaken", refused).await;
    assert_idle(&env).await;
    assert!(env.is_healthy("x"));
}

#[tokio::test(start_paused = true)]
async fn instance_may_share_name_with_another_cluster() {
    let env = TestEnv::new(43, &[("x", 2), ("x-1", 2)]);
    let _process = start_healthy_cluster(&env, "x", 2).await;
    env.create_cluster("x-1", "uid-of-x-1", &json!({"replicas": 2}));
    env.wait_for_healthy("x-1").await;
    assert_idle(&env).await;
    for cluster in ["x", "x-1"] {
        assert!(env.is_healthy(cluster), "{cluster}");
        assert_eq!(env.condition(cluster, "Reconciled")["status"], "True");
    }
}

#[tokio::test(start_paused = true)]
async fn malformed_switchover_is_rejected_with_example() {
    let (env, _process) = healthy_shop(44, 2).await;
    let epoch = env.status("shop")["ha"]["epoch"].clone();
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"][manifests::labels::SWITCHOVER] = json!("to=shop-0");
    });
    let has_event = |env: &TestEnv| !cluster_event_messages(env, "SwitchoverRefused").is_empty();
    env.wait_for("a SwitchoverRefused Event", has_event).await;
    assert_idle(&env).await;
    let messages = cluster_event_messages(&env, "SwitchoverRefused");
    assert_eq!(messages.len(), 1, "{messages:?}");
    assert!(
        messages[0].contains("`maintenance-1 to=shop-1`"),
        "{messages:?}"
    );
    let why = env.status("shop")["why"].clone();
    assert!(why.as_str().unwrap().contains(&messages[0]), "{why}");
    assert_eq!(env.status("shop")["ha"]["epoch"], epoch);
}

#[tokio::test(start_paused = true)]
async fn pod_without_spec_hash_restarts_only_on_spec_change() {
    let (env, _process) = healthy_shop(45, 2).await;
    for pod in ["shop-0", "shop-1"] {
        env.api.change("pods", pod, |pod| {
            let annotations = pod["metadata"]["annotations"].as_object_mut().unwrap();
            annotations.remove(manifests::SPEC_HASH).unwrap();
        });
    }
    env.advance(IDLE_PERIOD).await;
    assert_eq!(env.deleted(), [] as [String; 0]);
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["image"] = json!("mysql:9.7.9");
    });
    let restarted = |env: &TestEnv| {
        let pods = env.api.all("pods");
        pods.len() == 2
            && pods
                .iter()
                .all(|pod| pod["spec"]["containers"][0]["image"] == "mysql:9.7.9")
    };
    env.wait_for("both Pods have the new image", restarted)
        .await;
}

#[tokio::test(start_paused = true)]
async fn backs_off_in_terminating_namespace() {
    let (env, _process) = healthy_shop(46, 3).await;
    env.advance(SETTLE_TIME).await;
    let attempts = Arc::new(Mutex::new(Vec::new()));
    let recorded = attempts.clone();
    let started_at = Instant::now();
    env.api.set_faults(Some(Box::new(move |call| {
        let is_pod_create = call.plural == "pods" && *call.method == http::Method::POST;
        if is_pod_create {
            recorded.lock().unwrap().push(started_at.elapsed());
        }
        is_pod_create.then_some(Fault::NamespaceTerminating)
    })));
    env.api.delete("pods", "shop-2");
    env.advance(Duration::from_secs(40)).await;
    let attempts = attempts.lock().unwrap().clone();
    assert!((3..=4).contains(&attempts.len()), "{attempts:?}");
    let delays: Vec<Duration> = attempts
        .windows(2)
        .map(|pair| pair[1].saturating_sub(pair[0]))
        .collect();
    let increases = |pair: &[Duration]| pair[1] >= pair[0] * 3 / 2;
    assert!(delays.windows(2).all(increases), "{delays:?}");
    let messages = cluster_event_messages(&env, "ActionFailed");
    assert_eq!(messages.len(), 1, "{messages:?}");
    let why = env.status("shop")["why"].clone();
    assert!(why.as_str().unwrap().contains("being terminated"), "{why}");
}

#[tokio::test(start_paused = true)]
async fn status_names_the_terminating_namespace_that_took_the_pods() {
    let (env, _process) = healthy_shop(46, 3).await;
    env.advance(SETTLE_TIME).await;
    env.api.set_faults(Some(Box::new(|call| {
        (*call.method == http::Method::POST).then_some(Fault::NamespaceTerminating)
    })));
    for pod in ["shop-0", "shop-1", "shop-2"] {
        env.api.delete("pods", pod);
    }
    let expected = format!("Namespace {NAMESPACE} is terminating");
    let names_it = |text: &Value| text.as_str().unwrap().starts_with(&expected);
    for _ in 0..9 {
        env.advance(Duration::from_secs(20)).await;
        let status = env.status("shop");
        assert!(names_it(&status["why"]), "{status:#}");
        let ready = env.condition("shop", "Ready");
        assert!(names_it(&ready["message"]), "{ready:#}");
    }
}
