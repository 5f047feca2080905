//! A terminating PVC exists only while its Pod does, so the operator keeps the Pod until other
//! instances have all its data.

use serde_json::json;

use crate::clusters::{SETTLE_TIME, assert_idle, cluster_event_messages, healthy_shop, uids};
use crate::fake::test_env::{NAMESPACE, TestEnv};
use crate::settings::update_spec;

fn delete_pvc(env: &TestEnv, ordinal: u32) {
    let name = format!("data-shop-{ordinal}-0");
    env.api.delete("persistentvolumeclaims", &name);
    let pvc = env.api.get("persistentvolumeclaims", NAMESPACE, &name);
    let is_terminating = pvc.unwrap()["metadata"]["deletionTimestamp"].is_string();
    assert!(
        is_terminating,
        "PVC {name} must be terminating while its Pod exists"
    );
}

#[tokio::test(start_paused = true)]
async fn single_instance_with_terminating_pvc_is_not_restarted() {
    let (env, _process) = healthy_shop(31, 1).await;
    env.advance(SETTLE_TIME).await;
    let pods = uids(&env, "pods");
    delete_pvc(&env, 0);
    update_spec(&env, &json!({"config": {"back_log": "77"}}));
    assert_idle(&env).await;
    assert_eq!(
        uids(&env, "pods"),
        pods,
        "a Pod with a terminating PVC must not be deleted"
    );
    let durable = env.condition("shop", "Durable");
    assert_eq!(durable["reason"], "VolumeBeingDeleted", "{durable}");
    let messages = cluster_event_messages(&env, "VolumeBeingDeleted");
    assert_eq!(messages.len(), 1, "{messages:?}");
    assert!(
        messages[0].contains("data-shop-0-0") && messages[0].contains("Set spec.replicas to 3")
    );
}

#[tokio::test(start_paused = true)]
async fn cluster_with_all_pvcs_terminating_stays_online() {
    let (env, _process) = healthy_shop(32, 3).await;
    env.advance(SETTLE_TIME).await;
    let pods = uids(&env, "pods");
    (0..3).for_each(|ordinal| delete_pvc(&env, ordinal));
    update_spec(&env, &json!({"offline": true}));
    assert_idle(&env).await;
    assert_eq!(
        uids(&env, "pods"),
        pods,
        "a Pod with a terminating PVC must not be deleted"
    );
    let why = env.status("shop")["why"].to_string();
    assert!(why.contains("spec.offline is deferred"), "{why}");
    assert_eq!(env.violation(), None);
}
