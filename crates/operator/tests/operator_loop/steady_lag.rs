//! A rollout finishes although the replicas never catch up.

use std::time::Duration;

use katazuke_core::Ordinal;
use serde_json::json;
use wire::MysqldState;

use crate::clusters::{SETTLE_TIME, healthy_shop};
use crate::fake::test_env::NAMESPACE;
use crate::images::deleted_instances;
use crate::settings::update_spec;

/// Longer than a terminating primary waits for a current replica.
const TIMEOUT: Duration = Duration::from_mins(5);

#[tokio::test(start_paused = true)]
async fn replicas_restart_and_the_suggested_command_moves_the_primary() {
    let (env, _process) = healthy_shop(1, 3).await;
    env.simulation().adjust_state = Some(|state| {
        if let MysqldState::Running { server } = &mut state.mysqld
            && let Some(replication) = &mut server.replication
        {
            replication.lag_seconds = Some(8);
        }
    });
    env.advance(SETTLE_TIME).await;
    update_spec(&env, &json!({"resources": {"limits": {"memory": "8Gi"}}}));
    let command = format!("`kubectl -n {NAMESPACE} delete pod shop-0`");
    env.wait_until(&command, TIMEOUT, |env| {
        env.status("shop")["why"].to_string().contains(&command)
    })
    .await;
    assert_eq!(deleted_instances(&env), ["pods/shop-1", "pods/shop-2"]);
    assert_eq!(env.primary("shop"), Some(Ordinal(0)));

    env.api.delete("pods", "shop-0");
    env.wait_until("the end of the rollout", TIMEOUT, |env| {
        env.is_healthy("shop") && env.primary("shop") != Some(Ordinal(0))
    })
    .await;
    let pod = env.api.get("pods", NAMESPACE, "shop-0").unwrap();
    assert_eq!(
        pod["spec"]["containers"][0]["resources"]["limits"]["memory"],
        "8Gi"
    );
    assert_eq!(env.violation(), None);
}
