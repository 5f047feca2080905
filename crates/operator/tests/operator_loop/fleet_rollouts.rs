//! New agents and images reach many clusters, a few at a time.

use std::cell::Cell;
use std::time::Duration;

use fake_api::fault::Fault;
use manifests::labels::{ACCEPTED_SPEC, AGENT_IMAGE, UPDATE_AGENTS};
use serde_json::{Value, json};

use crate::clusters::{SETTLE_TIME, assert_idle, event_messages};
use crate::fake::images::{agent, image};
use crate::fake::operator_process::{OperatorProcess, ROLLOUTS_MAX};
use crate::fake::test_env::{NAMESPACE, TestEnv};

const OLD: &str = "katazuke:test";
const NEW: &str = "katazuke:next";
const TIMEOUT: Duration = Duration::from_mins(10);

async fn start(clusters: &[(&str, u32)]) -> (TestEnv, OperatorProcess) {
    let env = TestEnv::new(70, clusters);
    let process = OperatorProcess::start(&env, "operator-a", 0);
    for (name, replicas) in clusters {
        env.create_cluster(name, name, &json!({"replicas": replicas}));
    }
    for (name, _) in clusters {
        env.wait_for_healthy(name).await;
    }
    env.advance(SETTLE_TIME).await;
    (env, process)
}

fn install(
    env: &TestEnv,
    process: OperatorProcess,
    name: &str,
    image: &'static str,
) -> OperatorProcess {
    drop(process);
    env.simulation().operator_image = Some(image);
    OperatorProcess::start(env, name, 0)
}

fn change(env: &TestEnv, names: &[&str], part: &str, key: &str, value: &Value) {
    for name in names {
        env.api.change("mysqlclusters", name, |cluster| match part {
            "spec" => cluster["spec"][key] = value.clone(),
            _ => cluster["metadata"][part][key] = value.clone(),
        });
    }
}

fn request_agents(env: &TestEnv, names: &[&str]) {
    change(env, names, "annotations", UPDATE_AGENTS, &json!("1"));
}

fn pods(env: &TestEnv, name: &str) -> Vec<Value> {
    let pod = |ordinal| env.api.get("pods", NAMESPACE, &format!("{name}-{ordinal}"));
    (0..3).filter_map(pod).collect()
}

fn has_agent(env: &TestEnv, name: &str, expected: &str) -> bool {
    env.is_healthy(name) && pods(env, name).iter().all(|pod| agent(pod) == expected)
}

fn has_reason(env: &TestEnv, names: &[&str], reason: &str) -> bool {
    let mut conditions = names.iter().map(|name| env.condition(name, "UpToDate"));
    conditions.all(|it| it["reason"] == reason)
}

async fn wait_for_reason(env: &TestEnv, names: &[&str], reason: &str) {
    env.wait_until(reason, TIMEOUT, |env| has_reason(env, names, reason))
        .await;
}

fn deleted_instances(env: &TestEnv) -> Vec<String> {
    let mut deleted = env.deleted();
    deleted.retain(|name| !name.ends_with("-image-check"));
    deleted
}

#[tokio::test(start_paused = true)]
async fn window_gets_the_new_agents_and_the_other_clusters_are_reported() {
    let (env, process) = start(&[("a", 1), ("b", 3)]).await;
    let window = json!({"schedule": "2 0 * * *", "duration": "10m"});
    change(&env, &["a"], "spec", "maintenanceWindow", &window);
    let next = install(&env, process, "operator-b", NEW);
    wait_for_reason(&env, &["a"], "WaitingForWindow").await;
    wait_for_reason(&env, &["b"], "AgentsOutdated").await;
    assert_eq!(env.deleted(), [] as [String; 0]);

    wait_for_reason(&env, &["a"], "UpToDate").await;
    assert!(has_agent(&env, "a", NEW));
    assert_eq!(env.deleted(), ["pods/a-0"]);
    assert_eq!(
        env.condition("b", "UpToDate")["message"],
        "The agent of b-0, b-1, b-2 is not katazuke:next. Run `kubectl katazuke restart b \
         --namespace db`, or set spec.maintenanceWindow. `kubectl katazuke update-agents` updates \
         many clusters."
    );
    assert_eq!(env.condition("b", "Ready")["status"], "True");
    let series = r#"cluster="b",condition="UpToDate",status="False"} 1"#;
    assert!(next.metrics.encode().contains(series));
}

#[tokio::test(start_paused = true)]
async fn one_request_updates_all_within_the_limit_across_a_change_of_leader() {
    let names = ["a", "b", "c", "d"];
    let (env, process) = start(&[("a", 3), ("b", 3), ("c", 3), ("d", 3), ("small", 1)]).await;
    let process = install(&env, process, "operator-b", NEW);
    request_agents(&env, &["a", "b", "c", "d", "small"]);
    let most = Cell::new(0);
    let count_mixed = |env: &TestEnv| {
        let is_mixed = |name: &&&str| {
            let pods = pods(env, name);
            let has = |image| pods.iter().any(|pod| agent(pod) == image);
            pods.len() < 3 || (has(OLD) && has(NEW))
        };
        let count = names.iter().filter(is_mixed).count();
        most.set(most.get().max(count));
        count
    };
    env.wait_until("the limit", TIMEOUT, |env| count_mixed(env) == ROLLOUTS_MAX)
        .await;
    assert_eq!(
        names.iter().filter(|it| has_agent(&env, it, NEW)).count(),
        1
    );

    let _next = install(&env, process, "operator-c", NEW);
    env.wait_until("all are updated", TIMEOUT, |env| {
        count_mixed(env) == 0 && has_reason(env, &names, "UpToDate")
    })
    .await;
    assert_eq!(most.get(), ROLLOUTS_MAX);
    assert!(names.iter().all(|it| has_agent(&env, it, NEW)));
    assert_eq!(env.deleted().len(), 12);
    assert!(has_reason(&env, &["small"], "AgentsOutdated") && has_agent(&env, "small", OLD));
    assert_eq!(event_messages(&env, "AnnotationUnknown"), [] as [String; 0]);
}

#[tokio::test(start_paused = true)]
async fn broken_agent_stops_at_the_first_cluster_until_a_corrected_release() {
    let names = ["a", "b"];
    let (env, process) = start(&[("a", 3), ("b", 3)]).await;
    let process = install(&env, process, "operator-b", "katazuke:missing");
    request_agents(&env, &names);
    wait_for_reason(&env, &names, "RolloutStopped").await;
    env.wait_for("the previous agent", |env| {
        names.iter().all(|it| has_agent(env, it, OLD))
    })
    .await;
    let deleted = env.deleted();
    assert_eq!(deleted, [deleted[0].as_str(); 2]);
    let message = env.condition("b", "UpToDate")["message"].to_string();
    assert!(message.contains("ImagePullBackOff"), "{message}");

    let process = install(&env, process, "operator-c", "katazuke:missing");
    env.advance(SETTLE_TIME * 3).await;
    env.api.delete("pods", "b-2");
    env.advance(SETTLE_TIME).await;
    env.wait_for("b-2 has the previous agent", |env| has_agent(env, "b", OLD))
        .await;
    assert_eq!(env.deleted()[deleted.len()..], ["pods/b-2"]);

    let _next = install(&env, process, "operator-d", NEW);
    wait_for_reason(&env, &names, "UpToDate").await;
    assert!(names.iter().all(|it| has_agent(&env, it, NEW)));
}

#[tokio::test(start_paused = true)]
async fn failed_start_stops_the_image_for_the_other_clusters() {
    let names = ["a", "b", "c"];
    let (env, _process) = start(&[("a", 1), ("b", 1), ("c", 1)]).await;
    change(&env, &names, "spec", "image", &json!("mysql:crashing"));
    let stopped = |env: &TestEnv| {
        names
            .into_iter()
            .filter(|it| has_reason(env, &[it], "RolloutStopped"))
            .collect::<Vec<_>>()
    };
    env.wait_for("two are stopped", |env| {
        stopped(env).len() == 2 && names.iter().all(|it| env.is_healthy(it))
    })
    .await;
    assert_idle(&env).await;
    let deleted = deleted_instances(&env);
    assert_eq!(deleted, [deleted[0].as_str(); 2]);
    let name = stopped(&env)[0];
    let statuses = ["Reconciled", "Ready"].map(|it| env.condition(name, it)["status"].clone());
    assert_eq!(statuses, ["Unknown", "False"]);

    change(&env, &names, "spec", "image", &json!("mysql:9.7.9"));
    wait_for_reason(&env, &names, "UpToDate").await;
    assert!(
        names
            .iter()
            .all(|it| image(&pods(&env, it)[0]) == "mysql:9.7.9")
    );
}

#[tokio::test(start_paused = true)]
async fn cluster_that_waits_for_a_backup_frees_its_place() {
    let (env, _process) = start(&[("a", 1), ("b", 1)]).await;
    env.simulation().adjust_state = Some(|state| {
        if let wire::MysqldState::Running { server } = &mut state.mysqld {
            server.donating = state.instance == "a-0";
        }
    });
    env.advance(SETTLE_TIME).await;
    let new = json!("mysql:9.7.9");
    change(&env, &["a"], "spec", "image", &new);
    wait_for_reason(&env, &["a"], "RolloutRunning").await;
    change(&env, &["b"], "spec", "image", &new);
    wait_for_reason(&env, &["b"], "RolloutQueued").await;
    wait_for_reason(&env, &["b"], "UpToDate").await;
    assert_eq!(deleted_instances(&env), ["pods/b-0"]);
    wait_for_reason(&env, &["a"], "RolloutRunning").await;
    assert_eq!(
        env.condition("a", "UpToDate")["message"],
        "The Pods of a-0 differ in spec.image. A rolling restart is in progress."
    );
    env.simulation().adjust_state = None;
    wait_for_reason(&env, &["a"], "UpToDate").await;
}

#[tokio::test(start_paused = true)]
async fn cluster_in_a_terminating_namespace_frees_its_place() {
    let (env, _process) = start(&[("a", 1), ("b", 1)]).await;
    env.api.set_faults(Some(Box::new(|call| {
        let is_of_a = call.body["metadata"]["name"] == "a-image-check";
        is_of_a.then_some(Fault::NamespaceTerminating)
    })));
    for name in ["a", "b"] {
        change(&env, &[name], "spec", "image", &json!("mysql:9.7.9"));
        env.advance(SETTLE_TIME).await;
    }
    wait_for_reason(&env, &["b"], "UpToDate").await;
    assert_eq!(deleted_instances(&env), ["pods/b-0"]);
}

#[tokio::test(start_paused = true)]
async fn rewritten_agent_image_is_updated_once() {
    let (env, process) = start(&[("a", 3)]).await;
    env.api.with_store(|store| {
        store.admission = Some(|_, object| {
            if let Some(image) = object.pointer_mut("/spec/initContainers/0/image")
                && *image == NEW
            {
                *image = json!("mirror/katazuke@sha256:1f");
            }
        });
    });
    let _next = install(&env, process, "operator-b", NEW);
    request_agents(&env, &["a"]);
    wait_for_reason(&env, &["a"], "RolloutRunning").await;
    wait_for_reason(&env, &["a"], "UpToDate").await;
    assert_idle(&env).await;
    assert_eq!(env.deleted().len(), 3);
}

/// The Pods and the ConfigMap are as 0.5.0 leaves them while a change waits for the window.
#[tokio::test(start_paused = true)]
async fn config_map_of_0_5_0_is_migrated_without_a_restart() {
    let (env, process) = start(&[("a", 1)]).await;
    change(&env, &["a"], "spec", "config", &json!({"back_log": "50"}));
    wait_for_reason(&env, &["a"], "RolloutRunning").await;
    wait_for_reason(&env, &["a"], "UpToDate").await;
    drop(process);
    let stored = |env: &TestEnv| {
        let map = env.api.get("configmaps", NAMESPACE, "a-config").unwrap();
        let json = map["metadata"]["annotations"][ACCEPTED_SPEC].as_str();
        json.map(|it| serde_json::from_str::<Value>(it).unwrap())
    };
    let before = stored(&env).unwrap();
    let state = json!({
        "resources": before["resources"], "podTemplate": before["podTemplate"],
        "started": {"isRestarting": false},
    });
    env.api.change("configmaps", "a-config", |map| {
        map["metadata"]["annotations"] = json!({
            "mysql.katazuke.dev/accepted-image": "mysql:9.7",
            "mysql.katazuke.dev/image-history": r#"{"working":{"image":"mysql:9.7","series":[9,7]}}"#,
            "mysql.katazuke.dev/maintenance-state": state.to_string(),
        });
    });
    env.api.change("pods", "a-0", |pod| {
        let annotations = pod["metadata"]["annotations"].as_object_mut().unwrap();
        annotations.remove(AGENT_IMAGE).unwrap();
    });
    for (field, value) in [
        (
            "maintenanceWindow",
            json!({"schedule": "0 12 * * *", "duration": "1h"}),
        ),
        ("image", json!("mysql:9.7.9")),
        ("config", json!({"back_log": "60"})),
        ("resources", json!({"requests": {"memory": "2Gi"}})),
    ] {
        change(&env, &["a"], "spec", field, &value);
    }
    env.simulation().operator_image = Some(NEW);
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    wait_for_reason(&env, &["a"], "WaitingForWindow").await;
    assert_idle(&env).await;
    assert_eq!(deleted_instances(&env).len(), 1);
    let mut expected = before;
    expected["history"]["started"] = json!({"isRestarting": false});
    assert_eq!(stored(&env), Some(expected));
}
