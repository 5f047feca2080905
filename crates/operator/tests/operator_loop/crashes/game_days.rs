//! Operator crashes while enabling or disabling game days leave no stale or missing certificates.

use serde_json::{Value, json};

use super::{CrashScenario, check_crash_recovery, is_healthy};
use crate::game_days::{game_days_disabled, game_days_enabled, set_game_days};

#[tokio::test(start_paused = true)]
async fn enabling_game_days_survives_crashes() {
    check_crash_recovery(CrashScenario {
        name: "arm",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3}),
        trigger: |env| set_game_days(env, &json!({"blastClassMax": 1})),
        is_complete: |env| is_healthy(env) && game_days_enabled(env),
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn disabling_game_days_survives_crashes() {
    check_crash_recovery(CrashScenario {
        name: "disarm",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3, "gameDays": {"blastClassMax": 1}}),
        trigger: |env| set_game_days(env, &Value::Null),
        is_complete: |env| is_healthy(env) && game_days_disabled(env),
    })
    .await;
}
