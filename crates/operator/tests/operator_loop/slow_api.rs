//! An admission webhook or an API server that delays requests slows the operator, but never stops
//! it.

use std::time::Duration;

use fake_api::fault::{Call, Fault};
use katazuke_core::record::Ordinal;
use serde_json::json;
use tokio::time::Instant;

use crate::clusters::{SETTLE_TIME, WAIT_TIMEOUT, assert_idle, event_messages, healthy_shop};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{GROUP, NAMESPACE, TestEnv};

/// A Healthy cluster with a leading and a standby operator, and its primary.
async fn healthy_cluster(seed: u64) -> (TestEnv, [OperatorProcess; 2], Ordinal) {
    let (env, leader) = healthy_shop(seed, 3).await;
    let standby = OperatorProcess::start(&env, "operator-b", 1);
    env.advance(SETTLE_TIME).await;
    let primary = env.primary("shop").unwrap();
    (env, [leader, standby], primary)
}

fn delay(env: &TestEnv, seconds: u64, matches: fn(&Call<'_>) -> bool) {
    let delay = Fault::Delay(Duration::from_secs(seconds));
    env.api
        .set_faults(Some(Box::new(move |call| matches(call).then_some(delay))));
}

fn is_write(call: &Call<'_>) -> bool {
    call.is_write()
}

fn is_pod_write(call: &Call<'_>) -> bool {
    call.is_write() && call.plural == "pods"
}

/// Waits until a client has written to the successor of `old` through its role label. Returns the
/// time since the call.
async fn wait_for_writes(env: &TestEnv, old: Ordinal) -> Duration {
    let started_at = Instant::now();
    let is_routed = |ordinal: Ordinal| {
        let pod = env.api.get("pods", NAMESPACE, &format!("shop-{ordinal}"));
        pod.is_some_and(|pod| pod["metadata"]["labels"][manifests::labels::ROLE] == "primary")
            && env.with_model("shop", |model| model.is_writable(ordinal))
    };
    let has_successor = |_: &TestEnv| (0..3).map(Ordinal).any(|it| it != old && is_routed(it));
    env.wait_for("a new primary", has_successor).await;
    let acknowledged = |env: &TestEnv| env.with_model("shop", |model| model.acknowledged());
    let before = acknowledged(env);
    env.wait_for("a write", |env| acknowledged(env) > before)
        .await;
    started_at.elapsed()
}

async fn wait_until_healthy(env: &TestEnv) {
    let is_complete = |env: &TestEnv| {
        env.is_healthy("shop")
            && env.api.all("pods").len() == 3
            && env.has_role_on_every_pod("shop")
    };
    env.wait_until("Healthy", 2 * WAIT_TIMEOUT, is_complete)
        .await;
}

#[tokio::test(start_paused = true)]
async fn primary_is_replaced_while_every_write_takes_three_seconds() {
    let delete: fn(&TestEnv, Ordinal) = |env, it| env.api.delete("pods", &format!("shop-{it}"));
    let kill: fn(&TestEnv, Ordinal) = |env, it| env.with_model("shop", |m| m.kill_mysqld(it));
    for (name, fault, delayed_for, limit) in [
        // Three writes in sequence: two of the HA record, and the role label.
        ("deleted", delete, 30, 12),
        // The other instances may lack the last transaction. Admitting one takes another write.
        ("killed", kill, 30, 15),
        // The leader also loses its term once, with the write that is in flight.
        ("deleted", delete, 0, 16),
    ] {
        let (env, _operators, primary) = healthy_cluster(80).await;
        delay(&env, 3, is_write);
        env.advance(Duration::from_secs(delayed_for)).await;
        fault(&env, primary);
        let elapsed = wait_for_writes(&env, primary).await;
        println!("{name} after {delayed_for} s of delay: writes after {elapsed:?}");
        assert!(elapsed < Duration::from_secs(limit), "{name}: {elapsed:?}");
        wait_until_healthy(&env).await;
    }
}

#[tokio::test(start_paused = true)]
async fn slow_change_of_primary_reports_its_outage() {
    let kill: fn(&TestEnv, Ordinal) = |env, it| env.with_model("shop", |m| m.kill_mysqld(it));
    let switch_over: fn(&TestEnv, Ordinal) = |env, _| {
        env.api.change("mysqlclusters", "shop", |shop| {
            shop["metadata"]["annotations"][manifests::labels::SWITCHOVER] = json!("r-1");
        });
    };
    // The step of the first record that is written after writes have stopped.
    for (fault, step) in [(kill, "Fencing"), (switch_over, "Promoting")] {
        let (env, _operators, primary) = healthy_cluster(80).await;
        delay(&env, 3, is_write);
        env.advance(Duration::from_secs(30)).await;
        fault(&env, primary);
        let is_recorded = |env: &TestEnv| env.status("shop")["ha"]["transition"]["step"] == step;
        env.wait_for(step, is_recorded).await;
        let statuses =
            || ["Available", "Ready"].map(|it| env.condition("shop", it)["status"].clone());
        assert_eq!(statuses(), ["False"; 2], "{step}");
        env.wait_for("a recovery", |_| statuses() == ["True"; 2])
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn slow_pod_writes_succeed_and_delay_neither_promotion_nor_status() {
    for seconds in [10, 30] {
        let (env, _operators, primary) = healthy_cluster(81).await;
        delay(&env, seconds, is_pod_write);
        let started_at = Instant::now();
        env.api.delete("pods", &format!("shop-{primary}"));
        let is_reported = |env: &TestEnv| env.primary("shop").is_some_and(|it| it != primary);
        env.wait_until("a promotion", Duration::from_secs(3), is_reported)
            .await;
        let promoted = started_at.elapsed();
        wait_for_writes(&env, primary).await;
        let labeled = started_at.elapsed();
        wait_until_healthy(&env).await;
        let healthy = started_at.elapsed();
        println!("{seconds} s: promoted {promoted:?}, labeled {labeled:?}, Healthy {healthy:?}");
        env.advance(Duration::from_mins(1)).await;
        assert_idle(&env).await;
    }
}

#[tokio::test(start_paused = true)]
async fn slow_pod_deletion_is_cancelled_when_no_longer_planned() {
    let (env, _operators, _) = healthy_cluster(82).await;
    let (sender, deletions) = std::sync::mpsc::channel();
    env.api.set_faults(Some(Box::new(move |call| {
        let deletes = call.method == "DELETE" && call.name.starts_with("shop-");
        let is_delayed = deletes && call.plural == "pods" && sender.send(()).is_ok();
        is_delayed.then_some(Fault::Delay(Duration::from_secs(4)))
    })));
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["podTemplate"] = json!({"env": [{"name": "A", "value": "b"}]});
    });
    env.wait_for("a rollout", |_| deletions.try_recv().is_ok())
        .await;
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["paused"] = json!(true);
    });
    env.advance(SETTLE_TIME).await;
    assert_eq!(env.deleted(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn deleted_pod_is_recreated_while_reads_are_slow_too() {
    let (env, _operators, primary) = healthy_cluster(83).await;
    delay(&env, 3, |_| true);
    replace_replica_pod(&env, primary).await;
}

async fn replace_replica_pod(env: &TestEnv, primary: Ordinal) {
    let name = format!("shop-{}", (primary.0 + 1) % 3);
    let uid = |env: &TestEnv| {
        let pod = env.api.get("pods", NAMESPACE, &name);
        pod.map(|pod| pod["metadata"]["uid"].clone())
    };
    let before = uid(env);
    env.api.delete("pods", &name);
    let is_recreated = |env: &TestEnv| uid(env).is_some() && uid(env) != before;
    env.wait_for("a new Pod", is_recreated).await;
}

#[tokio::test(start_paused = true)]
async fn graceful_deletion_of_a_pod_needs_no_read() {
    let (env, _operators, primary) = healthy_cluster(85).await;
    // A watch waits for such reads one after another, so a drain would stall the whole cache.
    env.api.set_faults(Some(Box::new(|call| {
        let reads_pod = !call.is_write() && call.plural == "pods" && !call.name.is_empty();
        reads_pod.then_some(Fault::Hang)
    })));
    replace_replica_pod(&env, primary).await;
}

#[tokio::test(start_paused = true)]
async fn identity_label_is_restored_while_pod_writes_are_slow() {
    const LABEL: &str = "app.kubernetes.io/managed-by";
    for seconds in [3, 10] {
        let (env, _operators, _) = healthy_cluster(86).await;
        delay(&env, seconds, is_pod_write);
        env.api.change("pods", "shop-0", |pod| {
            pod["metadata"]["labels"][LABEL] = json!("other");
        });
        let is_restored = |env: &TestEnv| {
            let pod = env.api.get("pods", NAMESPACE, "shop-0").unwrap();
            pod["metadata"]["labels"][LABEL] != "other"
        };
        env.wait_for("the label", is_restored).await;
        env.advance(Duration::from_mins(1)).await;
        assert_eq!(env.deleted(), [""; 0]);
        assert_idle(&env).await;
    }
}

#[tokio::test(start_paused = true)]
async fn webhook_that_hangs_for_one_namespace_does_not_delay_another() {
    let mut durations = Vec::new();
    for stuck_clusters in [0, 20] {
        let env = TestEnv::new(84, &[("shop", 1)]);
        env.api.set_faults(Some(Box::new(|call| {
            (call.is_write() && call.name.starts_with("stuck-")).then_some(Fault::Hang)
        })));
        let _operator = OperatorProcess::start(&env, "operator", 0);
        for index in 0..stuck_clusters {
            let name = format!("stuck-{index}");
            let cluster = json!({
                "apiVersion": GROUP, "kind": "MySQLCluster",
                "metadata": {"name": name, "namespace": "other", "uid": name},
                "spec": {"image": "mysql:9.7", "storage": {"size": "1Gi"}, "replicas": 1},
            });
            env.api.put(GROUP, "mysqlclusters", cluster);
        }
        env.advance(Duration::from_secs(30)).await;
        let started_at = Instant::now();
        env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
        let is_done = |env: &TestEnv| {
            let events = env.api.all("events");
            env.is_healthy("shop") && events.iter().any(|it| it["reason"] == "InstanceCreated")
        };
        env.wait_for("Healthy, with Events", is_done).await;
        durations.push(started_at.elapsed());
    }
    println!("alone and beside the other namespace: {durations:?}");
    assert!(
        durations[1] <= durations[0] + Duration::from_secs(1),
        "{durations:?}"
    );
}

/// As after a drain that evicts the leader and a replica. The primary's agent first responds after
/// the pass that recreates the Pod or, with a slow read of the HA record, during that pass.
#[tokio::test(start_paused = true)]
async fn new_leader_with_work_to_do_does_not_suspect_the_primary() {
    for seconds in [0, 2] {
        let (env, leader) = healthy_shop(82, 3).await;
        env.advance(SETTLE_TIME).await;
        drop(leader);
        let primary = env.primary("shop").unwrap();
        let replica = format!("shop-{}", (primary.0 + 1) % 3);
        env.api.delete("pods", &replica);
        let is_gone = |env: &TestEnv| env.api.get("pods", NAMESPACE, &replica).is_none();
        env.wait_for("the Pod to go", is_gone).await;
        let earlier = env.api.with_store(|store| store.history.len());
        let suspicions = event_messages(&env, "PrimarySuspected");
        let created = event_messages(&env, "InstanceCreated").len();
        delay(&env, seconds, |call| {
            !call.is_write() && (call.plural, call.name) == ("mysqlclusters", "shop")
        });
        env.simulation()
            .unresponsive
            .insert(format!("shop-{primary}"));
        let _next = OperatorProcess::start(&env, "operator-b", 0);
        let has_taken_over = |env: &TestEnv| {
            let leases = env.api.all("leases");
            leases
                .iter()
                .any(|it| it["spec"]["holderIdentity"] == "operator-b")
        };
        env.wait_for("a new leader", has_taken_over).await;
        env.advance(Duration::from_millis(500)).await;
        env.simulation().unresponsive.clear();
        env.advance(Duration::from_secs(5)).await;
        env.api.set_faults(None);
        wait_until_healthy(&env).await;
        env.advance(SETTLE_TIME).await;

        assert_eq!(event_messages(&env, "PrimarySuspected"), suspicions);
        assert!(event_messages(&env, "InstanceCreated").len() > created);
        let was_unclear = env.api.with_store(|store| {
            let mut changes = store.history.iter().skip(earlier);
            changes.any(|change| change.object["status"]["situation"] == "PrimaryUnclear")
        });
        assert!(!was_unclear, "with a delay of {seconds} s");
    }
}
