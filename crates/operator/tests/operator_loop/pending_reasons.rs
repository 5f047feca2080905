//! The cluster status includes failure reasons that Kubernetes reports only in Events.

use serde_json::{Value, json};

use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

const PVC_NAME: &str = "data-shop-0-0";

fn get_pvc(env: &TestEnv) -> Option<Value> {
    env.api.get("persistentvolumeclaims", NAMESPACE, PVC_NAME)
}

fn set_pvc_phase(env: &TestEnv, phase: &str) {
    env.api.change("persistentvolumeclaims", PVC_NAME, |pvc| {
        pvc["status"]["phase"] = phase.into();
    });
}

fn status_message_contains(env: &TestEnv, words: &str) -> bool {
    let status = env.status("shop");
    status["why"]
        .as_str()
        .is_some_and(|why| why.contains(words))
}

/// Emits the Event that a volume provisioner emits when it fails to provision a PVC.
fn emit_provisioning_failure(env: &TestEnv, pvc_uid: &Value, message: &str) {
    let event = json!({
        "apiVersion": "v1", "kind": "Event",
        "metadata": {"name": message.replace(' ', "-"), "namespace": NAMESPACE},
        "involvedObject": {"uid": pvc_uid}, "lastTimestamp": "2026-01-01T00:00:00Z",
        "type": "Warning", "reason": "ProvisioningFailed", "message": message,
    });
    env.api.put("v1", "events", event);
}

#[tokio::test(start_paused = true)]
async fn reports_provisioning_failure_until_pvc_is_bound() {
    let env = TestEnv::new(30, &[("shop", 1)]);
    let instance = "shop-0".to_owned();
    env.simulation().unresponsive.insert(instance);
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
    env.wait_for("the Pod is scheduled", |env| {
        env.api
            .all("pods")
            .iter()
            .any(|pod| pod["status"]["podIP"].is_string())
    })
    .await;
    set_pvc_phase(&env, "Pending");
    emit_provisioning_failure(&env, &"uid-of-another".into(), "nothing of ours");
    let uid = get_pvc(&env).unwrap()["metadata"]["uid"].clone();
    emit_provisioning_failure(&env, &uid, "no space left");
    let expected = format!(
        "shop-0 is not running. Cause: PVC {PVC_NAME} without a storage class is not bound: no space left"
    );
    env.wait_for("status.why reports the provisioning failure", |env| {
        status_message_contains(env, &expected)
    })
    .await;
    assert!(status_message_contains(
        &env,
        "Set spec.storage.storageClassName"
    ));
    set_pvc_phase(&env, "Bound");
    env.wait_for("status.why no longer reports the unbound PVC", |env| {
        !status_message_contains(env, "not bound")
    })
    .await;
    env.simulation().unresponsive.clear();
    env.wait_for_healthy("shop").await;
}
