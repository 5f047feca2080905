//! Operator crashes while enabling or disabling game days leave no stale or missing certificates.

use serde_json::{Value, json};

use super::{Story, enumerate, is_healthy};
use crate::game_days::{allow, is_armed, is_disarmed};

#[tokio::test(start_paused = true)]
async fn a_cluster_is_armed_for_game_days_whatever_call_is_the_last() {
    enumerate(Story {
        name: "arm",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3}),
        begin: |scene| allow(scene, &json!({"blastClassMax": 1})),
        is_over: |scene| is_healthy(scene) && is_armed(scene),
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_cluster_is_disarmed_whatever_call_is_the_last() {
    enumerate(Story {
        name: "disarm",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3, "gameDays": {"blastClassMax": 1}}),
        begin: |scene| allow(scene, &Value::Null),
        is_over: |scene| is_healthy(scene) && is_disarmed(scene),
    })
    .await;
}
