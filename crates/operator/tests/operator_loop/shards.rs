//! Operator shards manage disjoint sets of clusters.

use std::time::Duration;

use fake_api::fault::Lag;
use serde_json::json;

use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

fn set_shard(env: &TestEnv, shard: &str) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["labels"][manifests::labels::SHARD] = json!(shard);
    });
}

async fn wait_until_healthy(env: &TestEnv) {
    let is_ready = |env: &TestEnv| {
        env.is_healthy("shop") && env.condition("shop", "Ready")["status"] == "True"
    };
    env.wait_for("shop is Ready", is_ready).await;
}

#[tokio::test(start_paused = true)]
async fn former_shard_does_not_act_on_relabeled_cluster_despite_stale_cache() {
    let env = TestEnv::new(70, &[("shop", 3)]);
    let default = OperatorProcess::start(&env, "default", 0);
    let named = OperatorProcess::start_shard(&env, "named", 1, "a");
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    wait_until_healthy(&env).await;
    env.advance(Duration::from_secs(30)).await;
    let connected = || [&default, &named].map(|it| it.metrics.agents_connected.get());
    assert_eq!(connected(), [3, 0]);

    let lag = Lag {
        delay: Duration::from_secs(15),
        ..Lag::default()
    };
    env.api.set_lag(0, lag);
    env.api.break_watches(0, false);
    env.advance(Duration::from_secs(10)).await;
    let calls_before = default.crash_injector.calls().len();
    set_shard(&env, "a");
    let primary = env.primary("shop").unwrap();
    env.with_model("shop", |model| model.kill_mysqld(primary));
    let has_failed_over = |env: &TestEnv| env.primary("shop") != Some(primary);
    env.wait_for("failover", has_failed_over).await;
    assert_eq!(connected(), [3, 3], "the default shard's cache is stale");
    wait_until_healthy(&env).await;
    env.wait_for("only the new shard is connected to the agents", |_| {
        connected() == [0, 3]
    })
    .await;

    let mut calls = default.crash_injector.calls().split_off(calls_before);
    let is_read = |call: &str| call.starts_with("GET") || call.starts_with("WATCH");
    calls.retain(|call| !is_read(call) && !call.contains("leases"));
    assert_eq!(calls, [] as [String; 0]);
    assert_eq!(env.deleted(), [] as [String; 0]);
}

#[tokio::test(start_paused = true)]
async fn reports_a_cluster_whose_shard_has_no_leader() {
    let env = TestEnv::new(71, &[("shop", 1)]);
    let default = OperatorProcess::start(&env, "default", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
    wait_until_healthy(&env).await;
    set_shard(&env, "b");
    let is_reported = |env: &TestEnv| env.condition("shop", "Ready")["reason"] == "ShardInactive";
    env.wait_until("reason ShardInactive", Duration::from_secs(41), is_reported)
        .await;
    assert_eq!(default.metrics.inactive_shards.get(), 1);
    assert_eq!(env.condition("shop", "Healthy")["status"], "Unknown");
    assert_eq!(env.status("shop")["situation"], "ShardInactive");

    let _named = OperatorProcess::start_shard(&env, "named", 1, "b");
    wait_until_healthy(&env).await;
    env.advance(Duration::from_mins(1)).await;
    assert_eq!(default.metrics.inactive_shards.get(), 0);
    assert!(!is_reported(&env));
}
