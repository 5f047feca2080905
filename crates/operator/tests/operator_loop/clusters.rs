//! Cluster lifecycle tests that check the operator's API writes, and shared test helpers.

use std::time::Duration;

use fake_api::fault::Fault;
use katazuke_core::replication::disruption::CALM_MILLISECONDS;
use serde_json::{Value, json};

use crate::fake::operator_process::OperatorProcess;
pub(crate) use crate::fake::test_env::WAIT_TIMEOUT;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use crate::fake::tls_env::TlsTestEnv;

/// Time for status messages to stabilize.
pub(crate) const SETTLE_TIME: Duration = Duration::from_secs(12);
/// Longer than any timer that could cause a spurious write.
pub(crate) const IDLE_PERIOD: Duration = Duration::from_secs(130);

pub(crate) async fn start_healthy_cluster(
    env: &TestEnv,
    name: &str,
    replicas: u32,
) -> OperatorProcess {
    let process = OperatorProcess::start(env, "operator-a", 0);
    env.create_cluster(
        name,
        &format!("uid-of-{name}"),
        &json!({"replicas": replicas}),
    );
    env.wait_for_healthy(name).await;
    process
}

/// Returns a new environment in which the cluster `shop` is Healthy, and its operator.
pub(crate) async fn healthy_shop(seed: u64, replicas: u32) -> (TestEnv, OperatorProcess) {
    let env = TestEnv::new(seed, &[("shop", replicas)]);
    let process = start_healthy_cluster(&env, "shop", replicas).await;
    (env, process)
}

/// Starts `shop` as a standby of one instance that waits for the demotion of its source.
pub(crate) async fn start_standby(env: &TestEnv) -> OperatorProcess {
    let process = OperatorProcess::start(env, "operator-a", 0);
    let secret = json!({
        "metadata": {"name": "east", "namespace": NAMESPACE},
        "data": {"user": "dQ==", "password": "cA=="},
    });
    env.api.put("v1", "secrets", secret);
    let source =
        json!({"host": "east", "secretName": "east", "tls": "Required", "promote": "WhenDemoted"});
    env.create_cluster(
        "shop",
        "uid-of-shop",
        &json!({"replicas": 1, "source": source}),
    );
    let has_primary = |env: &TestEnv| env.status("shop")["primary"] == "shop-0";
    env.wait_for("a primary", has_primary).await;
    process
}

pub(crate) fn uids(env: &TestEnv, plural: &str) -> Vec<Value> {
    let all = env.api.all(plural);
    all.iter().map(|o| o["metadata"]["uid"].clone()).collect()
}

/// Lets the status stabilize, then asserts that no writes or events follow.
pub(crate) async fn assert_idle(env: &TestEnv) {
    env.advance(SETTLE_TIME).await;
    // A hold on the PodDisruptionBudget outlasts the replicas' lag.
    let clusters = env.api.all("mysqlclusters");
    if clusters
        .iter()
        .any(|it| it["status"]["disruption"].is_object())
    {
        env.advance(Duration::from_millis(CALM_MILLISECONDS)).await;
    }
    let before = env.api.writes_and_events().len();
    env.advance(IDLE_PERIOD).await;
    let after = env.api.writes_and_events();
    assert_eq!(after[before..], [] as [String; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn connects_to_agent_over_tls() {
    let env = TlsTestEnv::start().await;
    env.create_cluster("shop");
    env.wait_until_healthy("shop").await;
}

#[tokio::test(start_paused = true)]
async fn creates_three_instances_and_stays_idle_under_load() {
    let (env, _process) = healthy_shop(1, 3).await;
    for (plural, name) in [
        ("secrets", "shop-ca"),
        ("secrets", "shop-app"),
        ("secrets", "shop-tls-2"),
        ("services", "shop"),
        ("services", "shop-primary"),
        ("services", "shop-replica"),
        ("configmaps", "shop-config"),
        ("poddisruptionbudgets", "shop"),
        ("persistentvolumeclaims", "data-shop-2-0"),
        ("pods", "shop-2"),
    ] {
        assert!(
            env.api.get(plural, NAMESPACE, name).is_some(),
            "{plural} {name}"
        );
    }
    env.advance(SETTLE_TIME).await;
    let before = env.api.writes_and_events();
    let commits = env.with_model("shop", |s| s.acknowledged());
    env.advance(IDLE_PERIOD).await;
    assert_eq!(
        env.api.writes_and_events()[before.len()..],
        [] as [String; 0]
    );
    let new_commits = env.with_model("shop", |model| model.acknowledged()) - commits;
    assert!(new_commits > 100, "acknowledged writes: {new_commits}");
    assert_eq!(env.violation(), None);
}

#[tokio::test(start_paused = true)]
async fn new_leader_repeats_no_writes_or_events() {
    let (env, process) = healthy_shop(2, 3).await;
    env.advance(SETTLE_TIME).await;
    drop(process);
    let before = env.api.writes_and_events();
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    env.advance(SETTLE_TIME + SETTLE_TIME).await;
    assert_eq!(
        env.api.writes_and_events()[before.len()..],
        [] as [String; 0]
    );
}

#[tokio::test(start_paused = true)]
async fn never_overwrites_concurrently_modified_record() {
    let env = TestEnv::new(3, &[("shop", 1)]);
    let mut rejected = 0;
    // The first three writes of the HA record fail with a conflict.
    env.api.set_faults(Some(Box::new(move |call| {
        let record = call.plural == "mysqlclusters" && !call.body["status"]["ha"].is_null();
        if record && call.is_write() && rejected < 3 {
            assert!(
                call.body["metadata"]["resourceVersion"].is_string(),
                "{}",
                call.body
            );
            rejected += 1;
            return Some(Fault::Reject(409));
        }
        None
    })));
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    let mut versions: Vec<u64> = env.api.with_store(|store| {
        let clusters = store
            .history
            .iter()
            .filter(|change| change.key.plural == "mysqlclusters");
        clusters
            .filter_map(|change| change.object["status"]["ha"]["version"].as_u64())
            .collect()
    });
    versions.dedup();
    let expected: Vec<u64> = (1..=versions.len() as u64).collect();
    assert_eq!(
        versions, expected,
        "each accepted write must increment the HA record version by one"
    );
}

#[tokio::test(start_paused = true)]
async fn hung_api_request_times_out() {
    let env = TestEnv::new(4, &[("shop", 1)]);
    let mut hung = 0;
    env.api.set_faults(Some(Box::new(move |call| {
        let hangs = call.plural == "mysqlclusters" && !call.name.is_empty() && hung < 2;
        hung += u32::from(hangs);
        hangs.then_some(Fault::Hang)
    })));
    let _process = start_healthy_cluster(&env, "shop", 1).await;
}

#[tokio::test(start_paused = true)]
async fn corrupt_record_is_reported_and_does_not_block_other_clusters() {
    let env = TestEnv::new(5, &[("bad", 1), ("good", 1)]);
    let process = start_healthy_cluster(&env, "bad", 1).await;
    env.advance(SETTLE_TIME).await;
    env.api.change("mysqlclusters", "bad", |bad| {
        bad["status"]["ha"]["watermark"] = json!("torn");
    });
    let is_reported = |env: &TestEnv| env.status("bad")["situation"] == "RecordUnreadable";
    env.wait_for("the situation is RecordUnreadable", is_reported)
        .await;
    let status = env.status("bad");
    let why = status["why"].as_str().unwrap();
    assert!(
        why.starts_with(
            "The HA record is invalid, so automatic failover and recovery are suspended"
        ) && why.contains("failed to parse status.ha.watermark: "),
        "{why}"
    );
    assert_eq!(
        status["ha"]["watermark"], "torn",
        "the corrupt HA record must not be overwritten"
    );
    let conditions = status["conditions"].as_array().unwrap();
    let ready = conditions
        .iter()
        .find(|condition| condition["type"] == "Ready")
        .unwrap();
    assert_eq!(
        (&ready["status"], &ready["reason"]),
        (&json!("False"), &json!("RecordUnreadable"))
    );
    env.advance(SETTLE_TIME).await;
    let before = env.api.writes().len();
    env.create_cluster("good", "uid-of-good", &json!({"replicas": 1}));
    env.wait_for_healthy("good").await;
    let corrupt_cluster_writes: Vec<String> = env.api.writes()[before..]
        .iter()
        .filter(|write| write.contains("bad"))
        .cloned()
        .collect();
    assert_eq!(
        corrupt_cluster_writes,
        [] as [String; 0],
        "the operator must not act on an unreadable HA record"
    );
    assert!(process.metrics.encode().contains(r#"reason="ReadRecord""#));
}

#[tokio::test(start_paused = true)]
async fn unresponsive_agent_does_not_block_other_clusters() {
    let env = TestEnv::new(6, &[("bad", 1), ("good", 1)]);
    env.simulation().unresponsive.insert("bad-0".to_owned());
    let process = OperatorProcess::start(&env, "operator-a", 0);
    env.create_cluster("bad", "uid-of-bad", &json!({"replicas": 1}));
    env.wait_for("Pod bad-0 exists", |env| {
        env.api.get("pods", NAMESPACE, "bad-0").is_some()
    })
    .await;
    env.create_cluster("good", "uid-of-good", &json!({"replicas": 1}));
    env.wait_until("cluster good is Healthy", Duration::from_secs(30), |env| {
        env.is_healthy("good")
    })
    .await;
    assert!(!env.is_healthy("bad"));
    env.simulation().unresponsive.clear();
    env.wait_for_healthy("bad").await;
    assert_eq!(process.metrics.panics.get(), 0);
}

fn set_invalid_spec(env: &TestEnv) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["config"] = json!({"sync_binlog": "0"});
    });
}

#[tokio::test(start_paused = true)]
async fn invalid_spec_is_reported_and_cluster_stays_healthy() {
    let (env, _process) = healthy_shop(7, 1).await;
    set_invalid_spec(&env);
    let reconciled = |env: &TestEnv| env.condition("shop", "Reconciled");
    let rejected = |env: &TestEnv| reconciled(env)["reason"] == "SpecRefused";
    env.wait_for("the spec is refused", rejected).await;
    let message = reconciled(&env)["message"].clone();
    assert!(
        message.as_str().unwrap().contains("sync_binlog"),
        "{message}"
    );
    assert_eq!(env.status("shop")["situation"], "Healthy");
}

#[tokio::test(start_paused = true)]
async fn recreates_pod_on_same_pvc_despite_invalid_spec() {
    let (env, _process) = healthy_shop(8, 1).await;
    let uid = |plural: &str, name: &str| {
        let object = env.api.get(plural, NAMESPACE, name).unwrap_or_default();
        object["metadata"]["uid"].clone()
    };
    let pvc = uid("persistentvolumeclaims", "data-shop-0-0");
    let pod = uid("pods", "shop-0");
    set_invalid_spec(&env);
    env.api.delete("pods", "shop-0");
    let is_new = |_: &TestEnv| ![pod.clone(), Value::Null].contains(&uid("pods", "shop-0"));
    env.wait_for("the Pod is recreated", is_new).await;
    assert_eq!(uid("persistentvolumeclaims", "data-shop-0-0"), pvc);
}

#[tokio::test(start_paused = true)]
async fn deleted_cluster_leaves_no_metrics_or_pods() {
    let env = TestEnv::new(9, &[("shop", 1)]);
    env.simulation().refuse_next = 3;
    let process = start_healthy_cluster(&env, "shop", 1).await;
    let text = process.metrics.encode();
    assert!(
        text.contains(r#"cluster_refusals_total{namespace="db",cluster="shop""#),
        "{text}"
    );
    env.api.delete("mysqlclusters", "shop");
    let metrics_removed = |_: &TestEnv| !process.metrics.encode().contains(r#"cluster="shop""#);
    env.wait_for("the cluster's metrics are removed", metrics_removed)
        .await;
    env.wait_for("the Pod is deleted", |env| env.api.all("pods").is_empty())
        .await;
    env.advance(SETTLE_TIME).await;
    assert_eq!(env.api.all("pods"), [] as [Value; 0]);
}

#[tokio::test(start_paused = true)]
async fn retained_pvc_is_annotated_until_reused() {
    let (env, _process) = healthy_shop(9, 1).await;
    env.api.delete("mysqlclusters", "shop");
    let retention_annotations = |env: &TestEnv| {
        let pvcs = env.api.all("persistentvolumeclaims");
        let annotations = pvcs[0]["metadata"]["annotations"].clone();
        let annotation = |key: &str| annotations[key].as_str().map(str::to_owned);
        (
            annotation(manifests::labels::RETAINED_SINCE).is_some(),
            annotation(manifests::labels::RETAINED_GTIDS),
        )
    };
    let is_annotated = |env: &TestEnv| retention_annotations(env).0;
    env.wait_for("the PVC is annotated as retained", is_annotated)
        .await;
    let (_, gtids) = retention_annotations(&env);
    assert!(gtids.is_some_and(|gtids| gtids.contains(':')));
    let spec = json!({"replicas": 1, "adopt": {"clusterUid": "uid-of-shop"}});
    env.create_cluster("shop", "uid-of-the-second", &spec);
    env.wait_for_healthy("shop").await;
    let is_not_annotated = |env: &TestEnv| retention_annotations(env) == (false, None);
    env.wait_for("the retention annotations are removed", is_not_annotated)
        .await;
}

#[tokio::test(start_paused = true)]
async fn missing_pull_secret_is_reported_without_blocking() {
    let env = TestEnv::new(12, &[("shop", 1)]);
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    let pull = json!({"imagePullSecrets": [{"name": "registry"}]});
    let spec = json!({"replicas": 1, "podTemplate": pull});
    env.create_cluster("shop", "uid-of-shop", &spec);
    env.wait_for_healthy("shop").await;
    let condition = |env: &TestEnv| env.condition("shop", "ReferencesResolved");
    let is_reported = |env: &TestEnv| condition(env)["reason"] == "SecretMissing";
    env.wait_for("reason SecretMissing", is_reported).await;
    let message = condition(&env)["message"].as_str().unwrap().to_owned();
    let expected = "Secret registry, referenced by spec.podTemplate.imagePullSecrets, does not exist in \
         namespace db";
    assert!(message.contains(expected), "{message}");
}

/// Returns the messages of all events with this reason.
pub(crate) fn event_messages(env: &TestEnv, reason: &str) -> Vec<String> {
    matching_event_messages(env, |event| event["reason"] == reason)
}

/// Returns the messages of MySQLCluster events with this reason. This excludes the copies that are
/// published on Pods.
pub(crate) fn cluster_event_messages(env: &TestEnv, reason: &str) -> Vec<String> {
    matching_event_messages(env, |event| {
        event["reason"] == reason && event["regarding"]["kind"] == "MySQLCluster"
    })
}

fn matching_event_messages(env: &TestEnv, is_wanted: impl Fn(&Value) -> bool) -> Vec<String> {
    let events = env.api.all("events");
    let matching = events.iter().filter(|event| is_wanted(event));
    matching
        .map(|event| event["note"].as_str().unwrap_or_default().to_owned())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn reclaims_role_label_and_emits_event() {
    let (env, _process) = healthy_shop(10, 1).await;
    let patch = json!({"metadata": {"labels": {manifests::labels::ROLE: "replica"}}});
    env.apply_as("argocd", "pods", "shop-0", &patch);
    let role = |env: &TestEnv| {
        let pod = env.api.get("pods", NAMESPACE, "shop-0").unwrap_or_default();
        pod["metadata"]["labels"][manifests::labels::ROLE].clone()
    };
    env.wait_for("the role label is restored", |env| role(env) == "primary")
        .await;
    let has_event = |env: &TestEnv| {
        event_messages(env, "FieldTaken")
            .iter()
            .any(|note| note.contains("argocd"))
    };
    env.wait_for("a FieldTaken Event", has_event).await;
}

#[tokio::test(start_paused = true)]
async fn resolves_and_reports_conflicts_per_field() {
    let (env, _process) = healthy_shop(11, 1).await;
    let patch = json!({"spec": {
        "type": "LoadBalancer", "selector": {manifests::labels::CLUSTER: "another"},
    }});
    env.apply_as("argocd", "services", "shop-primary", &patch);
    let spec = |env: &TestEnv| {
        let service = env.api.get("services", NAMESPACE, "shop-primary");
        service.unwrap_or_default()["spec"].clone()
    };
    let is_restored = |env: &TestEnv| spec(env)["selector"][manifests::labels::CLUSTER] == "shop";
    env.wait_for("the Service selector is restored", is_restored)
        .await;
    assert_eq!(spec(&env)["type"], "LoadBalancer");
    for (reason, field) in [
        ("FieldTaken", ".spec.selector"),
        ("FieldConflict", ".spec.type"),
    ] {
        let has_event = |env: &TestEnv| {
            event_messages(env, reason)
                .iter()
                .any(|note| note.contains(field))
        };
        env.wait_for(reason, has_event).await;
    }
    // The conflict must not cause an update loop.
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn a_creation_takes_few_writes_and_reports_every_step() {
    let (env, _process) = healthy_shop(41, 3).await;
    assert_idle(&env).await;
    let writes = env.api.writes_and_events();
    assert!(writes.len() <= 55, "{writes:#?}");
    let events = json!(env.api.all("events")).to_string();
    for expected in [
        "Created Service shop-primary.",
        "Created Secret shop-tls-2.",
        "shop-2: The Pod was created.",
        "ClusterBootstrapped",
        "InstanceCloning",
        "InstanceCloned",
        "InstanceRejoined",
        "PrimaryOpened",
        "ClusterHealthy",
    ] {
        assert!(events.contains(expected), "{expected}");
    }
}
