//! A manually fenced instance stops, keeps its Pod and PVC, and rejoins when unfenced.

use serde_json::{Value, json};

use crate::clusters::{SETTLE_TIME, assert_idle, cluster_event_messages, healthy_shop};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

fn fence(env: &TestEnv, names: &Value) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/fenced"] = names.clone();
    });
}

fn unfence(env: &TestEnv) {
    env.api.change("mysqlclusters", "shop", |shop| {
        let annotations = shop["metadata"]["annotations"].as_object_mut().unwrap();
        annotations.remove("mysql.katazuke.dev/fenced");
    });
}

fn situation(env: &TestEnv, name: &str) -> Value {
    let status = env.status("shop");
    let instances = status["instances"].as_array().unwrap();
    let instance = instances.iter().find(|instance| instance["name"] == name);
    instance.map_or(Value::Null, |instance| instance["situation"].clone())
}

/// The UIDs of the instance's Pod and PVC, and the role label that Services select on.
fn uids_and_role(env: &TestEnv, name: &str) -> [Value; 3] {
    let pod = env.api.get("pods", NAMESPACE, name).unwrap();
    let pvc = format!("data-{name}-0");
    let pvc = env.api.get("persistentvolumeclaims", NAMESPACE, &pvc);
    [
        pod["metadata"]["uid"].clone(),
        pvc.unwrap()["metadata"]["uid"].clone(),
        pod["metadata"]["labels"]["mysql.katazuke.dev/role"].clone(),
    ]
}

fn event_count(env: &TestEnv, reason: &str) -> usize {
    cluster_event_messages(env, reason).len()
}

#[tokio::test(start_paused = true)]
async fn fenced_replica_keeps_pod_and_pvc_and_rejoins() {
    let (env, process) = healthy_shop(21, 3).await;
    env.advance(SETTLE_TIME).await;
    let [pod, pvc, role] = uids_and_role(&env, "shop-2");
    assert_eq!(role, "replica");
    fence(&env, &json!("shop-2"));
    env.wait_for("the instance is Fenced", |env| {
        situation(env, "shop-2") == "Fenced"
    })
    .await;
    assert_idle(&env).await;
    assert_eq!(
        uids_and_role(&env, "shop-2"),
        [pod.clone(), pvc.clone(), Value::Null]
    );
    let status = env.status("shop");
    let command = "kubectl katazuke unfence shop shop-2 --namespace db";
    assert!(
        status["why"].as_str().unwrap().contains(command),
        "{status}"
    );
    assert_eq!(status["situation"], "Degraded");
    let ready = env.condition("shop", "Ready");
    assert_eq!(
        ready["status"], "True",
        "a fence must not affect condition Ready: {status}"
    );
    assert_eq!(event_count(&env, "InstanceFenced"), 1);

    // A new leader keeps the fence and does not repeat the Event.
    drop(process);
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    assert_idle(&env).await;

    unfence(&env);
    env.wait_for_healthy("shop").await;
    env.advance(SETTLE_TIME).await;
    assert_eq!(uids_and_role(&env, "shop-2"), [pod, pvc, json!("replica")]);
    let events = (
        event_count(&env, "InstanceFenced"),
        event_count(&env, "InstanceUnfenced"),
    );
    assert_eq!(events, (1, 1));
    assert_eq!(env.violation(), None);
}

/// A rejected annotation value is reported and counted once (V2).
#[tokio::test(start_paused = true)]
async fn rejected_fence_is_reported_in_status_event_and_metric() {
    let (env, process) = healthy_shop(23, 3).await;
    env.advance(SETTLE_TIME).await;
    fence(&env, &json!("shop-7"));
    let has_event = |env: &TestEnv| !cluster_event_messages(env, "FenceRefused").is_empty();
    env.wait_for("a FenceRefused Event", has_event).await;
    assert_idle(&env).await;
    let why = env.status("shop")["why"].clone();
    let expected =
        "shop-7 in annotation mysql.katazuke.dev/fenced was ignored: it is not an instance";
    assert!(why.as_str().unwrap().contains(expected), "{why}");
    assert!(env.is_healthy("shop"), "{why}");
    let series = r#"katazuke_cluster_refusals_total{namespace="db",cluster="shop",act="fenced",gate="Fence"} 1"#;
    let text = process.metrics.encode();
    assert!(text.lines().any(|line| line == series), "{text}");

    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/swichover"] = json!("m1");
    });
    let has_event = |env: &TestEnv| !cluster_event_messages(env, "AnnotationUnknown").is_empty();
    env.wait_for("an AnnotationUnknown Event", has_event).await;

    // A new leader sees in the status that the Event was already published.
    drop(process);
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    assert_idle(&env).await;
    assert_eq!(cluster_event_messages(&env, "FenceRefused").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn fenced_primary_switches_over_before_stopping() {
    let (env, _process) = healthy_shop(22, 3).await;
    env.advance(SETTLE_TIME).await;
    let old = format!("shop-{}", env.primary("shop").unwrap());
    let [pod, pvc, _] = uids_and_role(&env, &old);
    fence(&env, &json!(old));
    env.wait_for("the instance is Fenced", |env| {
        situation(env, &old) == "Fenced"
    })
    .await;
    assert_idle(&env).await;
    assert_eq!(uids_and_role(&env, &old), [pod, pvc, Value::Null]);
    assert_ne!(format!("shop-{}", env.primary("shop").unwrap()), old);
    assert_eq!(env.condition("shop", "Available")["status"], "True");
    assert_eq!(env.violation(), None);
}
