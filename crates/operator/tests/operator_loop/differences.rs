//! Marking and repairing instances whose rows differ.

use katazuke_core::Ordinal;
use serde_json::json;
use sim::SimulatedCluster;

use crate::clusters::healthy_shop;
use crate::fake::test_env::{NAMESPACE, TestEnv};

const PVCS: &str = "persistentvolumeclaims";

async fn wait_for_repairs(env: &TestEnv, instances: &[&str]) {
    env.wait_for("the repairs", |env| {
        let mut events = env.api.all("events");
        events.retain(|it| it["reason"] == "RowsRepaired");
        let is_repaired = |name: &&str| {
            events
                .iter()
                .any(|it| it["note"].to_string().contains(name))
        };
        instances.iter().all(is_repaired) && env.is_healthy("shop")
    })
    .await;
    assert_eq!(
        (env.api.all(PVCS).len(), env.violation()),
        (3 + instances.len(), None)
    );
}

#[tokio::test(start_paused = true)]
async fn statement_that_stops_every_applier_is_repaired_unattended() {
    let (env, _process) = healthy_shop(53, 3).await;
    env.with_model("shop", SimulatedCluster::write_unrepeatable_statement);
    wait_for_repairs(&env, &["shop-1", "shop-2"]).await;
    assert_eq!(env.primary("shop"), Some(Ordinal(0)));
}

#[tokio::test(start_paused = true)]
async fn trusted_replica_replaces_a_corrupt_primary() {
    let (env, _process) = healthy_shop(54, 3).await;
    env.with_model("shop", |model| model.corrupt_row(Ordinal(0)));
    env.wait_for("the question", |env| {
        env.status("shop")["why"]
            .to_string()
            .contains("--trust shop-2")
    })
    .await;
    let pvc = env.api.get(PVCS, NAMESPACE, "data-shop-2-0").unwrap();
    let uid = pvc["metadata"]["uid"].as_str().unwrap();
    let value = format!("instance=shop-2 volume={uid} id=1");
    let patch = json!({"metadata": {"annotations": {"mysql.katazuke.dev/trust": value}}});
    env.apply_as("kubectl", "mysqlclusters", "shop", &patch);
    // Meanwhile, a comparison finds shop-1 equal to the new primary.
    wait_for_repairs(&env, &["shop-0"]).await;
    assert_eq!(env.primary("shop"), Some(Ordinal(2)));
}
