//! Watches that fail, hang or deliver objects that do not deserialize.

use std::time::Duration;

use fake_api::fault::Fault;
use manifests::labels::RETAINED_SINCE;
use serde_json::{Value, json};

use crate::clusters::{SETTLE_TIME, start_healthy_cluster};
use crate::fake::log;
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{GROUP, NAMESPACE, TestEnv};

fn set_replicas(env: &TestEnv, replicas: u64) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["replicas"] = json!(replicas);
    });
}

fn count_lines(lines: &[Value], text: &str) -> usize {
    let lines = lines.iter();
    lines.filter(|line| line.to_string().contains(text)).count()
}

#[tokio::test(start_paused = true)]
async fn unreadable_cluster_is_reported_and_affects_no_other() {
    let env = TestEnv::new(1, &[("shop", 1), ("till", 1)]);
    let process = start_healthy_cluster(&env, "shop", 1).await;
    env.advance(SETTLE_TIME).await;
    log::start_capture();
    set_replicas(&env, 3_000_000_000);
    env.advance(SETTLE_TIME).await;
    env.api.break_watches(0, true);
    env.advance(SETTLE_TIME).await;
    let lines = log::take_lines();
    assert_eq!(count_lines(&lines, "failed to deserialize an object"), 1);
    let counter = r#"errors_total{step="watch",reason="ObjectUnreadable"} 1"#;
    assert!(process.metrics.encode().contains(counter));
    let events = env.api.all("events");
    assert_eq!(count_lines(&events, r#""reason":"ObjectUnreadable""#), 1);
    assert_eq!(env.condition("shop", "Ready")["reason"], "ObjectUnreadable");
    let why = env.status("shop")["why"].to_string();
    assert!(why.contains("cannot read MySQLCluster shop") && why.contains("3000000000"));

    // A new leader has no readable version, and must not treat the cluster as deleted.
    drop(process);
    let _process = OperatorProcess::start(&env, "operator-b", 0);
    let backup = json!({
        "apiVersion": GROUP, "kind": "MySQLBackup",
        "metadata": {"name": "nightly", "namespace": NAMESPACE},
        "spec": {"cluster": "shop"},
    });
    env.api.put(GROUP, "mysqlbackups", backup);
    env.create_cluster("till", "uid-of-till", &json!({"replicas": 1}));
    env.wait_for_healthy("till").await;
    env.advance(Duration::from_mins(4)).await;
    let pvcs = env.api.all("persistentvolumeclaims");
    assert_eq!(count_lines(&pvcs, RETAINED_SINCE), 0);
    assert_eq!(env.api.all("mysqlbackups")[0]["status"], Value::Null);
    assert_eq!(env.deleted(), [] as [String; 0]);

    set_replicas(&env, 1);
    let is_ready = |env: &TestEnv| env.condition("shop", "Ready")["status"] == "True";
    env.wait_for("shop is Ready", is_ready).await;
}

#[tokio::test(start_paused = true)]
async fn forbidden_list_backs_off_and_is_logged_once() {
    let env = TestEnv::new(2, &[]);
    env.api.set_faults(Some(Box::new(|call| {
        (call.plural == "nodes").then_some(Fault::Reject(403))
    })));
    let process = OperatorProcess::start(&env, "operator-a", 0);
    log::start_capture();
    env.advance(Duration::from_mins(1)).await;
    let calls = process.crash_injector.calls();
    let lists = calls.iter().filter(|call| call.contains("nodes"));
    // After 0, 0.5, 1.5, 3.5 and 7.5 seconds, and then every five.
    assert_eq!(lists.count(), 15);
    assert_eq!(count_lines(&log::take_lines(), "refused by the test"), 1);
}

#[tokio::test(start_paused = true)]
async fn silent_watch_is_replaced_within_30_seconds() {
    let env = TestEnv::new(3, &[("shop", 1)]);
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    env.advance(Duration::from_secs(1)).await;
    env.api.silence_watches(0);
    env.advance(Duration::from_secs(1)).await;
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
    env.advance(Duration::from_secs(20)).await;
    assert_eq!(env.status("shop"), Value::Null, "the watch is silent");
    let has_status = |env: &TestEnv| !env.status("shop").is_null();
    env.wait_until(
        "the operator writes a status",
        Duration::from_secs(10),
        has_status,
    )
    .await;
}
