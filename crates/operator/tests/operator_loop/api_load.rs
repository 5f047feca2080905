//! Waiting clusters make almost no API requests, and other work cannot delay a failover.

use std::time::Duration;

use fake_api::fault::Fault;
use serde_json::json;

use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

/// The requests of the next two minutes, without the Lease and watches.
async fn requests_once_settled(env: &TestEnv, operator: &OperatorProcess) -> Vec<String> {
    env.advance(Duration::from_mins(3)).await;
    let before = operator.crash_injector.calls().len();
    env.advance(Duration::from_mins(2)).await;
    let mut calls = operator.crash_injector.calls().split_off(before);
    calls.retain(|call| !call.contains("leases") && !call.starts_with("WATCH"));
    calls
}

#[tokio::test(start_paused = true)]
async fn unscheduled_cluster_causes_no_api_requests() {
    let env = TestEnv::new(72, &[("shop", 1)]);
    let unresponsive = "shop-0".to_owned();
    env.simulation().unresponsive.insert(unresponsive);
    let operator = OperatorProcess::start(&env, "operator", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
    let pvc = |env: &TestEnv| {
        env.api
            .get("persistentvolumeclaims", NAMESPACE, "data-shop-0-0")
    };
    env.wait_for("the PVC exists", |env| pvc(env).is_some())
        .await;
    env.api
        .change("persistentvolumeclaims", "data-shop-0-0", |pvc| {
            pvc["status"]["phase"] = json!("Pending");
        });
    let event = json!({
        "apiVersion": "v1", "kind": "Event",
        "metadata": {"name": "waiting", "namespace": NAMESPACE},
        "involvedObject": {"uid": pvc(&env).unwrap()["metadata"]["uid"]},
        "type": "Normal", "reason": "WaitForPodScheduled", "message": "waiting",
    });
    env.api.put("v1", "events", event);
    // After three minutes, the status reports once that the creation has stalled.
    env.advance(Duration::from_mins(1)).await;
    let requests = requests_once_settled(&env, &operator).await;
    assert_eq!(env.status("shop")["situation"], "Bootstrapping");
    assert_eq!(requests, [] as [String; 0]);
}

#[tokio::test(start_paused = true)]
async fn rejected_pod_is_retried_once_a_minute() {
    let env = TestEnv::new(73, &[("shop", 1)]);
    env.api.set_faults(Some(Box::new(|call| {
        let is_instance = call.body["metadata"]["name"] == "shop-0";
        (call.plural == "pods" && is_instance).then_some(Fault::Reject(403))
    })));
    let operator = OperatorProcess::start(&env, "operator", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
    let requests = requests_once_settled(&env, &operator).await;
    assert!((1..=12).contains(&requests.len()), "{requests:#?}");
    env.api.set_faults(None);
    env.wait_for_healthy("shop").await;
}

#[tokio::test(start_paused = true)]
async fn slow_provisioning_does_not_delay_a_failover() {
    let env = TestEnv::new(74, &[("shop", 3)]);
    let operator = OperatorProcess::start(&env, "operator", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    env.wait_for_healthy("shop").await;
    env.api.set_faults(Some(Box::new(|call| {
        (call.name.starts_with("new-")).then_some(Fault::Hang)
    })));
    for index in 0..30 {
        let name = format!("new-{index}");
        env.create_cluster(&name, &name, &json!({"replicas": 1}));
    }
    let has_backlog = |_: &TestEnv| operator.metrics.api_requests_waiting.get() > 20;
    env.wait_for("a backlog", has_backlog).await;
    let primary = env.primary("shop").unwrap();
    env.with_model("shop", |model| model.kill_mysqld(primary));
    // Less than the timeout of one hanging request.
    let has_failed_over = |env: &TestEnv| env.status("shop")["lastFailover"].is_object();
    env.wait_until("failover", Duration::from_secs(4), has_failed_over)
        .await;
}
