//! The cluster status includes failure reasons that Kubernetes reports only in Events.

use serde_json::{Value, json};

use crate::clusters::WAIT_TIMEOUT;
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

const PVC_NAME: &str = "data-shop-0-0";

fn get_pvc(env: &TestEnv) -> Option<Value> {
    env.api.get("persistentvolumeclaims", NAMESPACE, PVC_NAME)
}

fn set_pvc_phase(env: &TestEnv, phase: &str) {
    env.api.change("persistentvolumeclaims", PVC_NAME, |claim| {
        claim["status"]["phase"] = phase.into();
    });
}

fn status_message_contains(env: &TestEnv, words: &str) -> bool {
    let status = env.status("shop");
    status["why"]
        .as_str()
        .is_some_and(|why| why.contains(words))
}

/// As whoever makes volumes tells it.
fn emit_provisioning_failure(env: &TestEnv, about: &Value, message: &str) {
    let event = json!({
        "apiVersion": "v1", "kind": "Event",
        "metadata": {"name": message.replace(' ', "-"), "namespace": NAMESPACE},
        "involvedObject": {"uid": about}, "lastTimestamp": "2026-01-01T00:00:00Z",
        "type": "Warning", "reason": "ProvisioningFailed", "message": message,
    });
    env.api.put("v1", "events", event);
}

#[tokio::test(start_paused = true)]
async fn reports_provisioning_failure_until_pvc_is_bound() {
    let env = TestEnv::new(30, &[("shop", 1)]);
    let mute = "shop-0".to_owned();
    env.simulation.lock().unwrap().unresponsive.insert(mute);
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
    let there = |env: &TestEnv| get_pvc(env).is_some();
    env.wait_until("there is a claim", WAIT_TIMEOUT, there)
        .await;
    set_pvc_phase(&env, "Pending");
    emit_provisioning_failure(&env, &"uid-of-another".into(), "nothing of ours");
    let uid = get_pvc(&env).unwrap()["metadata"]["uid"].clone();
    emit_provisioning_failure(&env, &uid, "no space left");
    let said = format!(
        "shop-0 is not running. Cause: PVC {PVC_NAME} without a storage class is not bound: no space left"
    );
    env.wait_until("it is said", WAIT_TIMEOUT, |env| {
        status_message_contains(env, &said)
    })
    .await;
    set_pvc_phase(&env, "Bound");
    env.wait_until("it is over", WAIT_TIMEOUT, |env| {
        !status_message_contains(env, "not bound")
    })
    .await;
    env.simulation.lock().unwrap().unresponsive.clear();
    env.wait_until("it is Healthy", WAIT_TIMEOUT, |env| env.is_healthy("shop"))
        .await;
}
