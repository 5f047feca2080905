//! Planned work waits for the maintenance window, and nothing else does.

use std::time::Duration;

use manifests::labels::{RESTARTED_AT, START_MAINTENANCE, SWITCHOVER};
use serde_json::{Value, json};

use crate::backups::enable_backups;
use crate::clusters::{SETTLE_TIME, WAIT_TIMEOUT, assert_idle, event_messages};
use crate::fake::images::{UpgradeAnswer, image};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use crate::images::{deleted_instances, instance_pods, start, wait_for_image};
use crate::settings::{my_cnf, update_spec, wait_for_unreconciled};

const OLD: &str = "mysql:8.4";
const NEW: &str = "mysql:9.7";
/// The time from the start of a test until the window opens.
const OPENS: Duration = Duration::from_mins(2);
const NONE: [&str; 0] = [];

fn window(schedule: &str) -> Value {
    json!({"schedule": schedule, "duration": "1m", "timeZone": "Asia/Tokyo"})
}

async fn start_with_window() -> (TestEnv, OperatorProcess) {
    let (env, process) = start(OLD, 3).await;
    update_spec(&env, &json!({"maintenanceWindow": window("2 9 * * *")}));
    env.advance(SETTLE_TIME).await;
    (env, process)
}

async fn advance_to(env: &TestEnv, time: Duration) {
    let now = Duration::from_millis(env.clock.now());
    env.advance(time.checked_sub(now).unwrap()).await;
}

async fn wait_for_pending(env: &TestEnv, work: &[&str]) -> Value {
    env.advance(SETTLE_TIME).await;
    env.wait_for(&format!("{work:?} is pending"), |env| {
        env.status("shop")["maintenance"]["pending"] == json!(work)
            && env.is_healthy("shop")
            && env.condition("shop", "Ready")["status"] == "True"
    })
    .await;
    env.status("shop")["maintenance"].clone()
}

async fn wait_for_deletions(env: &TestEnv, count: usize) {
    env.wait_for(&format!("{count} deletions"), |env| {
        deleted_instances(env).len() >= count
    })
    .await;
}

fn annotate(env: &TestEnv, key: &str, value: &Value) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"][key] = value.clone();
    });
}

fn memory(amount: &str) -> Value {
    json!({"limits": {"memory": amount}})
}

/// A value from each instance's Pod, in the order of the ordinals.
fn of_pods(env: &TestEnv, pointer: &str) -> Value {
    let pods = instance_pods(env).into_iter();
    pods.map(|pod| pod.pointer(pointer).cloned().unwrap_or_default())
        .collect()
}

fn memory_limits(env: &TestEnv) -> Value {
    of_pods(env, "/spec/containers/0/resources/limits/memory")
}

#[tokio::test(start_paused = true)]
async fn change_waits_through_a_failover_and_rolls_out_in_the_window() {
    let (env, process) = start_with_window().await;
    let opens = Duration::from_mins(5);
    update_spec(&env, &json!({"maintenanceWindow": window("5 9 * * *")}));
    let config = json!({"back_log": "50", "max_connections": "70"});
    update_spec(
        &env,
        &json!({"image": NEW, "config": config, "resources": memory("2Gi")}),
    );
    let pending = wait_for_pending(&env, &["Upgrade"]).await;
    assert_eq!(pending["startsAt"], "2027-01-01T00:05:00Z");
    let message = "The pending upgrade will start in the maintenance window at \
                   2027-01-01T00:05:00Z. To start now, run `kubectl katazuke maintenance start \
                   shop --namespace db`.";
    let status = env.status("shop");
    assert!(status["why"].as_str().unwrap().ends_with(message));
    assert_eq!(
        status["observedGeneration"],
        env.cluster("shop")["metadata"]["generation"]
    );
    assert_eq!(env.condition("shop", "Healthy")["status"], "True");
    assert!(my_cnf(&env).contains("max_connections") && !my_cnf(&env).contains("back_log"));

    drop(process);
    let before = env.api.writes_and_events().len();
    let _next = OperatorProcess::start(&env, "operator-b", 1);
    assert_idle(&env).await;
    let mut writes = env.api.writes_and_events().split_off(before);
    // The dry run of the pending Pod.
    writes.retain(|write| !write.contains("pods"));
    assert_eq!(writes, NONE);

    let primary = env.primary("shop").unwrap();
    env.with_model("shop", |model| model.kill_mysqld(primary));
    env.wait_until("a failover", Duration::from_secs(5), |env| {
        env.primary("shop").is_some_and(|new| new != primary)
    })
    .await;
    assert_eq!(wait_for_pending(&env, &["Upgrade"]).await, pending);
    assert_eq!(deleted_instances(&env), NONE);

    env.api.delete("pods", "shop-2");
    assert_eq!(wait_for_pending(&env, &["Upgrade"]).await, pending);
    advance_to(&env, opens.saturating_sub(Duration::from_secs(1))).await;
    assert_eq!(deleted_instances(&env), ["pods/shop-2"]);
    assert!(instance_pods(&env).iter().all(|pod| image(pod) == OLD));
    assert_eq!(memory_limits(&env), json!([null, null, null]));

    advance_to(&env, opens + Duration::from_secs(3)).await;
    assert_eq!(
        event_messages(&env, "MaintenanceStarted"),
        ["Starting the upgrade in the maintenance window."]
    );
    wait_for_image(&env, NEW).await;
    assert_eq!(deleted_instances(&env).len(), 4);
    assert_eq!(memory_limits(&env), json!(["2Gi", "2Gi", "2Gi"]));
    assert!(my_cnf(&env).contains("back_log"));
    assert_eq!(env.status("shop")["maintenance"], Value::Null);
    let postponed = format!(
        "{message} The changed dynamic variables apply now, before the new resources; check that \
         they fit the current memory."
    );
    assert_eq!(event_messages(&env, "MaintenancePostponed"), [postponed]);
    assert_eq!(env.violation(), None);
}

#[tokio::test(start_paused = true)]
async fn rollout_outlasts_its_window_and_its_leader_without_later_changes() {
    let (env, process) = start_with_window().await;
    update_spec(&env, &json!({"image": NEW}));
    advance_to(&env, OPENS).await;
    wait_for_deletions(&env, 1).await;
    drop(process);
    advance_to(&env, OPENS + Duration::from_mins(1)).await;
    update_spec(&env, &json!({"resources": memory("2Gi")}));
    let _next = OperatorProcess::start(&env, "operator-b", 1);
    wait_for_image(&env, NEW).await;
    let pending = wait_for_pending(&env, &["Restart"]).await;
    assert_eq!(pending["startsAt"], "2027-01-02T00:02:00Z");
    assert_eq!(deleted_instances(&env).len(), 3);
    assert_eq!(memory_limits(&env), json!([null, null, null]));
}

#[tokio::test(start_paused = true)]
async fn request_starts_only_the_work_that_it_names() {
    let (env, _process) = start_with_window().await;
    update_spec(&env, &json!({"maintenanceWindow": window("0 0 * * SUN")}));
    // The last change repeats the first, whose annotation remains.
    let mut requests = Vec::new();
    for (round, amount) in ["2Gi", "3Gi", "2Gi"].into_iter().enumerate() {
        update_spec(&env, &json!({"resources": memory(amount)}));
        requests.push(wait_for_pending(&env, &["Restart"]).await["id"].clone());
        annotate(&env, START_MAINTENANCE, &requests[0]);
        if round > 0 {
            env.advance(SETTLE_TIME).await;
            assert_eq!(deleted_instances(&env).len(), 3 * round);
            annotate(&env, START_MAINTENANCE, &requests[round]);
        }
        env.wait_for(amount, |env| {
            env.is_healthy("shop") && memory_limits(env) == json!([amount, amount, amount])
        })
        .await;
    }
    assert_eq!(event_messages(&env, "AnnotationUnknown"), NONE);
}

#[tokio::test(start_paused = true)]
async fn scaling_switchover_and_requested_restart_leave_the_upgrade_pending() {
    let (env, _process) = start_with_window().await;
    update_spec(&env, &json!({"image": NEW}));
    let pending = wait_for_pending(&env, &["Upgrade"]).await;
    annotate(&env, SWITCHOVER, &json!("first to=shop-1"));
    env.wait_for("a switchover", |env| {
        env.status("shop")["primary"] == "shop-1"
    })
    .await;
    let template = json!({"annotations": {RESTARTED_AT: "now"}});
    update_spec(&env, &json!({"podTemplate": template}));
    wait_for_deletions(&env, 3).await;
    wait_for_image(&env, OLD).await;
    update_spec(&env, &json!({"replicas": 2}));
    wait_for_deletions(&env, 4).await;
    assert_eq!(wait_for_pending(&env, &["Upgrade"]).await, pending);
    assert_eq!(of_pods(&env, "/spec/containers/0/image"), json!([OLD, OLD]));

    update_spec(&env, &json!({"image": OLD}));
    env.advance(SETTLE_TIME).await;
    assert_eq!(env.status("shop")["maintenance"], Value::Null);
    assert_eq!(event_messages(&env, "MaintenanceStarted"), NONE);
}

fn environment_from(env: &TestEnv, name: &str) -> Value {
    let metadata = json!({"name": name, "namespace": NAMESPACE});
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
    env.api.put("v1", "configmaps", map);
    json!({"envFrom": [{"configMapRef": {"name": name}}]})
}

/// The Pods need a ConfigMap that has been deleted.
async fn start_without_environment() -> (TestEnv, OperatorProcess) {
    let (env, process) = start(OLD, 3).await;
    update_spec(&env, &json!({"podTemplate": environment_from(&env, "a")}));
    wait_for_deletions(&env, 3).await;
    wait_for_image(&env, OLD).await;
    update_spec(&env, &json!({"maintenanceWindow": window("0 0 * * SUN")}));
    env.advance(SETTLE_TIME).await;
    env.api.delete("configmaps", "a");
    (env, process)
}

const ENVIRONMENT: &str = "/spec/containers/0/envFrom/0/configMapRef/name";

#[tokio::test(start_paused = true)]
async fn correction_replaces_only_the_pod_that_cannot_start() {
    for (new_image, expected, work) in [
        ("mysql:8.4.9", "mysql:8.4.9", "Restart"),
        (NEW, OLD, "Upgrade"),
    ] {
        let (env, _process) = start_without_environment().await;
        env.api.delete("pods", "shop-2");
        env.advance(SETTLE_TIME * 2).await;
        assert!(!env.is_healthy("shop"));
        let template = environment_from(&env, "b");
        update_spec(
            &env,
            &json!({"image": new_image, "podTemplate": template, "resources": memory("2Gi")}),
        );
        wait_for_pending(&env, &[work]).await;
        assert_eq!(of_pods(&env, ENVIRONMENT), json!(["a", "a", "b"]));
        assert_eq!(memory_limits(&env), json!([null, null, "2Gi"]));
        assert_eq!(image(&instance_pods(&env)[2]), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn pod_that_cannot_start_gets_the_pending_template_with_what_it_needs() {
    for (resources, limit, settings) in [
        (json!({"requests": {"memory": "1Gi"}}), Value::Null, 0),
        (memory("2Gi"), json!("2Gi"), 1),
    ] {
        let (env, _process) = start_without_environment().await;
        let template = environment_from(&env, "b");
        update_spec(
            &env,
            &json!({"config": {"back_log": "50"}, "podTemplate": template, "resources": resources}),
        );
        wait_for_pending(&env, &["Restart"]).await;
        env.api.delete("pods", "shop-2");
        wait_for_pending(&env, &["Restart"]).await;
        assert_eq!(of_pods(&env, ENVIRONMENT), json!(["a", "a", "b"]));
        assert_eq!(memory_limits(&env), json!([null, null, limit]));
        assert_eq!(my_cnf(&env).matches("back_log").count(), settings);
    }
}

#[tokio::test(start_paused = true)]
async fn pending_template_reaches_backups_but_no_instance_after_a_pause() {
    let (env, _process) = start_with_window().await;
    let template = json!({"env": [{"name": "HTTPS_PROXY", "value": "new-proxy"}]});
    update_spec(
        &env,
        &json!({"podTemplate": template, "resources": memory("2Gi")}),
    );
    let pending = wait_for_pending(&env, &["Restart"]).await;
    for paused in [true, false] {
        update_spec(&env, &json!({"paused": paused}));
        env.advance(Duration::from_secs(2)).await;
    }
    env.api.delete("pods", "shop-2");
    assert_eq!(wait_for_pending(&env, &["Restart"]).await, pending);
    assert_eq!(memory_limits(&env), json!([null, null, null]));
    assert!(!json!(instance_pods(&env)).to_string().contains("new-proxy"));

    let job = enable_backups(&env).await;
    let archiver = env.api.get("deployments", NAMESPACE, "shop-archiver");
    for object in [job, archiver.unwrap()] {
        assert!(object.to_string().contains("new-proxy"), "{object}");
    }
}

#[tokio::test(start_paused = true)]
async fn restart_does_not_start_while_an_instance_is_missing() {
    let (env, _process) = start_with_window().await;
    update_spec(&env, &json!({"resources": memory("2Gi")}));
    annotate(&env, manifests::labels::FENCED, &json!("shop-2"));
    advance_to(&env, OPENS + SETTLE_TIME).await;
    let why = env.status("shop")["why"].to_string();
    assert!(why.contains("once all instances are serving"), "{why}");
    advance_to(&env, OPENS + Duration::from_mins(1)).await;
    annotate(&env, manifests::labels::FENCED, &json!(""));
    let pending = wait_for_pending(&env, &["Restart"]).await;
    assert_eq!(pending["startsAt"], "2027-01-02T00:02:00Z");
    assert_eq!(deleted_instances(&env), NONE);
}

#[tokio::test(start_paused = true)]
async fn upgrade_is_checked_when_it_is_postponed_and_when_it_starts() {
    let (env, _process) = start_with_window().await;
    update_spec(&env, &json!({"image": "mysql:latest"}));
    wait_for_unreconciled(&env, &["is not supported"]).await;
    assert_eq!(env.status("shop")["maintenance"], Value::Null);
    update_spec(&env, &json!({"image": NEW}));
    wait_for_pending(&env, &["Upgrade"]).await;
    let problem = [("shop-0".to_owned(), UpgradeAnswer::Problem)];
    env.simulation().upgrade_answers = problem.into();
    advance_to(&env, OPENS + Duration::from_mins(1) + SETTLE_TIME).await;
    wait_for_unreconciled(&env, &["is held"]).await;
    env.simulation().upgrade_answers.clear();
    wait_for_pending(&env, &["Upgrade"]).await;
    assert_eq!(deleted_instances(&env), NONE);
}

#[tokio::test(start_paused = true)]
async fn invalid_window_is_reported_and_removing_it_starts_the_work() {
    let (env, _process) = start(OLD, 3).await;
    let never = window("0 0 30 2 *");
    update_spec(&env, &json!({"maintenanceWindow": never, "image": NEW}));
    wait_for_unreconciled(&env, &["spec.maintenanceWindow.schedule", "no date"]).await;
    env.advance(SETTLE_TIME).await;
    assert_eq!(env.condition("shop", "Ready")["status"], "False");
    assert_eq!(deleted_instances(&env), NONE);
    update_spec(&env, &json!({"maintenanceWindow": null}));
    wait_for_image(&env, NEW).await;
}

#[tokio::test(start_paused = true)]
async fn volume_replacement_pauses_when_the_window_closes() {
    let (env, process) = start_with_window().await;
    let pvcs = |env: &TestEnv| env.api.all("persistentvolumeclaims").len();
    crate::volume_replacement::create_class(&env, "fast");
    let storage = json!({"storageClassName": "fast", "size": "1Gi", "replaceVolumes": true});
    update_spec(&env, &json!({"storage": storage}));
    wait_for_pending(&env, &["VolumeReplacement"]).await;
    advance_to(&env, OPENS).await;
    assert_eq!(pvcs(&env), 3);
    wait_for_deletions(&env, 1).await;
    drop(process);
    advance_to(&env, OPENS + Duration::from_mins(1)).await;
    let _next = OperatorProcess::start(&env, "operator-b", 1);
    let pending = wait_for_pending(&env, &["VolumeReplacement"]).await;
    env.advance(SETTLE_TIME).await;
    assert_eq!(pvcs(&env), 4);

    annotate(&env, START_MAINTENANCE, &pending["id"]);
    env.wait_until("six PVCs", WAIT_TIMEOUT * 2, |env| {
        pvcs(env) == 6 && env.is_healthy("shop")
    })
    .await;
    assert_eq!(
        event_messages(&env, "MaintenanceStarted"),
        ["in the maintenance window", "on request"]
            .map(|cause| format!("Starting the volume replacement {cause}."))
    );
    assert_eq!(env.violation(), None);
}
