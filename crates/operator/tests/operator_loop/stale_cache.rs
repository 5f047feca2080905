//! A lagging API server shows the operator outdated objects, such as a deleted cluster with the
//! same name. This must not cause deletions in the current cluster.

use std::time::Duration;

use fake_api::fault::Lag;
use serde_json::json;

use crate::clusters::uids;
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv, WAIT_TIMEOUT};

const API_LAG: Duration = Duration::from_secs(30);

/// Creates a cluster, deletes it under the given deletion policy, and recreates it with the same
/// name.
async fn recreated_cluster(seed: u64, policy: &str) -> TestEnv {
    let env = TestEnv::new(seed, &[("shop", 1)]);
    let process = OperatorProcess::start(&env, "operator-a", 0);
    let spec = json!({"replicas": 1, "deletion": {"policy": policy}});
    env.create_cluster("shop", "uid-of-the-first", &spec);
    env.wait_for_healthy("shop").await;
    env.advance(Duration::from_secs(10)).await;
    env.delete_foreground("shop");
    let is_deleted = |env: &TestEnv| env.api.get("mysqlclusters", NAMESPACE, "shop").is_none();
    env.wait_for("the first cluster is deleted", is_deleted)
        .await;
    drop(process);
    let spec = json!({"replicas": 1, "deletion": {"policy": "Retain"}});
    env.create_cluster("shop", "uid-of-the-second", &spec);
    env
}

#[tokio::test(start_paused = true)]
async fn stale_deletion_does_not_affect_recreated_cluster() {
    for seed in 0..3 {
        let env = recreated_cluster(seed, "Retain").await;
        let pvcs = uids(&env, "persistentvolumeclaims");
        assert_eq!(pvcs.len(), 1);
        let delay = API_LAG * u32::try_from(seed + 1).unwrap() / 3;
        env.api.set_lag(
            1,
            Lag {
                delay,
                ..Lag::default()
            },
        );
        let before = env.deleted();
        let _lagging = OperatorProcess::start(&env, "operator-b", 1);
        let is_status_behind = |env: &TestEnv| env.status("shop")["situation"] == "StatusBehind";
        env.wait_for("the situation is StatusBehind", is_status_behind)
            .await;
        env.advance(API_LAG).await;
        assert_eq!(uids(&env, "persistentvolumeclaims"), pvcs);
        assert!(env.with_model("shop", |model| {
            model.has_data(katazuke_core::Ordinal(0), 0)
        }));
        assert_eq!(env.deleted()[before.len()..], [] as [String; 0]);
        assert_eq!(env.violation(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn provisions_recreated_cluster_despite_stale_lists() {
    let env = recreated_cluster(7, "Delete").await;
    env.api.set_lag(
        1,
        Lag {
            delay: API_LAG,
            ..Lag::default()
        },
    );
    let before = env.deleted();
    let _lagging = OperatorProcess::start(&env, "operator-b", 1);
    env.wait_for_healthy("shop").await;
    assert_eq!(env.deleted()[before.len()..], [] as [String; 0]);
    assert_eq!(env.cluster("shop")["metadata"]["uid"], "uid-of-the-second");
}

#[tokio::test(start_paused = true)]
async fn rollout_deletes_each_pod_once_despite_stale_cache() {
    let env = TestEnv::new(5, &[("shop", 3)]);
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    env.wait_for_healthy("shop").await;
    env.api.set_lag(
        0,
        Lag {
            delay: Duration::from_secs(4),
            duplicate_events: true,
            drop_every: 0,
        },
    );
    let before = uids(&env, "pods");
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["config"] = json!({"back_log": "321"});
    });
    let is_rolled_out = |env: &TestEnv| {
        let now = uids(env, "pods");
        env.is_healthy("shop") && now.len() == 3 && now.iter().all(|uid| !before.contains(uid))
    };
    env.wait_until("all Pods are recreated", WAIT_TIMEOUT * 4, is_rolled_out)
        .await;
    env.advance(API_LAG).await;
    let mut deleted = env.deleted();
    deleted.sort();
    assert_eq!(deleted, ["pods/shop-0", "pods/shop-1", "pods/shop-2"]);
}

/// The new leader's cache shows the state before a switchover and does not catch up. It must not
/// repeat the resulting writes in every pass.
#[tokio::test(start_paused = true)]
async fn leader_with_stale_cache_does_not_repeat_writes() {
    let env = TestEnv::new(5, &[("shop", 3)]);
    let process = OperatorProcess::start(&env, "operator-a", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    env.wait_for_healthy("shop").await;
    env.advance(API_LAG * 4).await;
    let primary = env.status("shop")["primary"].clone();
    let to = if primary == "shop-1" { 2 } else { 1 };
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/switchover"] =
            json!(format!("monday to={to}"));
    });
    env.wait_for("the switchover completes", |env| {
        env.status("shop")["primary"] == format!("shop-{to}") && env.is_healthy("shop")
    })
    .await;
    env.advance(API_LAG).await;
    drop(process);
    env.api.set_lag(
        1,
        Lag {
            delay: API_LAG * 4,
            ..Lag::default()
        },
    );
    let before = env.api.writes_and_events().len();
    let lagging = OperatorProcess::start(&env, "operator-b", 1);
    env.advance(API_LAG * 2).await;
    let written = env.api.writes_and_events()[before..].to_vec();
    let is_leader = lagging.metrics.encode().contains("katazuke_leading 1");
    assert!(is_leader, "{}", lagging.metrics.encode());
    let roles = |write: &&String| write.contains("katazuke/routing");
    let roles = written.iter().filter(roles).count();
    // One role label write for the former primary, and two for the new primary.
    assert!((1..=3).contains(&roles), "{written:#?}");
    assert!(written.len() < 10, "{written:#?}");
}
