//! Cluster lifecycle tests that check the operator's API writes, and shared test helpers.

use std::time::Duration;

use fake_api::fault::Fault;
use serde_json::{Value, json};

use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};
use crate::fake::world::World;

pub(crate) const LONG: Duration = Duration::from_mins(2);
/// Time for status messages to stabilize.
pub(crate) const SETTLES: Duration = Duration::from_secs(12);
/// Longer than any timer that could cause a spurious write.
pub(crate) const REST: Duration = Duration::from_secs(130);

pub(crate) async fn begin(scene: &Scene, name: &str, replicas: u32) -> Life {
    let life = Life::begin(scene, "operator-a", 0);
    scene.create_cluster(
        name,
        &format!("uid-of-{name}"),
        &json!({"replicas": replicas}),
    );
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy(name))
        .await;
    life
}

pub(crate) fn uids(scene: &Scene, plural: &str) -> Vec<Value> {
    let all = scene.api.all(plural);
    all.iter().map(|o| o["metadata"]["uid"].clone()).collect()
}

/// Lets the status stabilize, then asserts that no writes or events follow.
pub(crate) async fn is_quiet(scene: &Scene) {
    scene.pass(SETTLES).await;
    let before = scene.api.writes_and_events().len();
    scene.pass(REST).await;
    let after = scene.api.writes_and_events();
    assert_eq!(after[before..], [] as [String; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_agent_is_reached_over_tls_under_its_own_name() {
    let world = World::start(1);
    world.create_cluster("shop");
    world.until_healthy("shop").await;
}

#[tokio::test(start_paused = true)]
async fn three_instances_are_made_and_then_nothing_is_written_whatever_clients_write() {
    let scene = Scene::new(1, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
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
            scene.api.get(plural, NAMESPACE, name).is_some(),
            "{plural} {name}"
        );
    }
    scene.pass(SETTLES).await;
    let (before, commits) = (
        scene.api.writes_and_events(),
        scene.stage("shop", |s| s.acknowledged()),
    );
    scene.pass(REST).await;
    assert_eq!(
        scene.api.writes_and_events()[before.len()..],
        [] as [String; 0]
    );
    let more = scene.stage("shop", |stage| stage.acknowledged()) - commits;
    assert!(more > 100, "clients wrote: {more}");
    assert_eq!(scene.violation(), None);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_tells_and_writes_nothing_about_what_was_so_before() {
    let scene = Scene::new(2, &[("shop", 3)]);
    let life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    drop(life);
    let before = scene.api.writes_and_events();
    let _next = Life::begin(&scene, "operator-b", 0);
    scene.pass(SETTLES + SETTLES).await;
    assert_eq!(
        scene.api.writes_and_events()[before.len()..],
        [] as [String; 0]
    );
}

#[tokio::test(start_paused = true)]
async fn a_record_that_was_changed_meanwhile_is_never_overwritten() {
    let scene = Scene::new(3, &[("shop", 1)]);
    let mut refused = 0;
    // The first three writes of the record meet a resource that has changed.
    scene.api.set_faults(Some(Box::new(move |call| {
        let record = call.plural == "mysqlclusters" && !call.body["status"]["ha"].is_null();
        if record && call.writes() && refused < 3 {
            assert!(
                call.body["metadata"]["resourceVersion"].is_string(),
                "{}",
                call.body
            );
            refused += 1;
            return Some(Fault::Refuse(409));
        }
        None
    })));
    let _life = begin(&scene, "shop", 1).await;
    let mut versions: Vec<u64> = scene.api.with(|store| {
        let clusters = store
            .history
            .iter()
            .filter(|change| change.place.plural == "mysqlclusters");
        clusters
            .filter_map(|change| change.object["status"]["ha"]["version"].as_u64())
            .collect()
    });
    versions.dedup();
    let wanted: Vec<u64> = (1..=versions.len() as u64).collect();
    assert_eq!(
        versions, wanted,
        "every accepted write raised the version by one"
    );
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_never_answered_holds_a_cluster_up_for_seconds_only() {
    let scene = Scene::new(4, &[("shop", 1)]);
    let mut hung = 0;
    scene.api.set_faults(Some(Box::new(move |call| {
        let hangs = call.plural == "mysqlclusters" && !call.name.is_empty() && hung < 2;
        hung += u32::from(hangs);
        hangs.then_some(Fault::Hang)
    })));
    let _life = begin(&scene, "shop", 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_record_of_one_cluster_is_said_and_stops_no_other() {
    let scene = Scene::new(5, &[("bad", 1), ("good", 1)]);
    let life = begin(&scene, "bad", 1).await;
    scene.pass(SETTLES).await;
    scene.api.change("mysqlclusters", "bad", |bad| {
        bad["status"]["ha"]["watermark"] = json!("torn");
    });
    let said = |scene: &Scene| scene.status("bad")["situation"] == "RecordUnreadable";
    scene.until("that is said", LONG, said).await;
    let status = scene.status("bad");
    let why = status["why"].as_str().unwrap();
    assert!(
        why.starts_with(
            "The HA record is invalid, so automatic failover and recovery are suspended"
        ) && why.contains("failed to parse status.ha.watermark: "),
        "{why}"
    );
    assert_eq!(status["ha"]["watermark"], "torn", "what is there stays");
    let conditions = status["conditions"].as_array().unwrap();
    let ready = conditions
        .iter()
        .find(|one| one["type"] == "Ready")
        .unwrap();
    assert_eq!(
        (&ready["status"], &ready["reason"]),
        (&json!("False"), &json!("RecordUnreadable"))
    );
    scene.pass(SETTLES).await;
    let before = scene.api.writes().len();
    scene.create_cluster("good", "uid-of-good", &json!({"replicas": 1}));
    scene
        .until("the other is Healthy", LONG, |scene| {
            scene.is_healthy("good")
        })
        .await;
    let touched: Vec<String> = scene.api.writes()[before..]
        .iter()
        .filter(|write| write.contains("bad"))
        .cloned()
        .collect();
    assert_eq!(
        touched,
        [] as [String; 0],
        "nothing is done on a record that cannot be read"
    );
    assert!(life.metrics.text().contains(r#"reason="ReadRecord""#));
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_never_answers_stops_no_other_cluster() {
    let scene = Scene::new(6, &[("bad", 1), ("good", 1)]);
    scene.ground.lock().unwrap().mute.insert("bad-0".to_owned());
    let life = Life::begin(&scene, "operator-a", 0);
    scene.create_cluster("bad", "uid-of-bad", &json!({"replicas": 1}));
    scene
        .until("it has a Pod", LONG, |scene| {
            scene.api.get("pods", NAMESPACE, "bad-0").is_some()
        })
        .await;
    scene.create_cluster("good", "uid-of-good", &json!({"replicas": 1}));
    scene
        .until("the other is Healthy", Duration::from_secs(30), |scene| {
            scene.is_healthy("good")
        })
        .await;
    assert!(!scene.is_healthy("bad"));
    scene.ground.lock().unwrap().mute.clear();
    scene
        .until("it is Healthy once its agent answers", LONG, |scene| {
            scene.is_healthy("bad")
        })
        .await;
    assert_eq!(life.metrics.panics.get(), 0);
}

fn refuse_spec(scene: &Scene) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["config"] = json!({"sync_binlog": "0"});
    });
}

#[tokio::test(start_paused = true)]
async fn a_refused_spec_is_said_and_the_database_goes_on() {
    let scene = Scene::new(7, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    refuse_spec(&scene);
    let reconciled = |scene: &Scene| scene.condition("shop", "Reconciled");
    let refused = |scene: &Scene| reconciled(scene)["reason"] == "SpecRefused";
    scene.until("the spec is refused", LONG, refused).await;
    let message = reconciled(&scene)["message"].clone();
    assert!(
        message.as_str().unwrap().contains("sync_binlog"),
        "{message}"
    );
    assert_eq!(scene.status("shop")["situation"], "Healthy");
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_was_deleted_is_made_again_on_the_same_claim_also_while_the_spec_is_refused() {
    let scene = Scene::new(8, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    let uid = |plural: &str, name: &str| {
        let object = scene.api.get(plural, NAMESPACE, name).unwrap_or_default();
        object["metadata"]["uid"].clone()
    };
    let (claim, pod) = (
        uid("persistentvolumeclaims", "data-shop-0-0"),
        uid("pods", "shop-0"),
    );
    refuse_spec(&scene);
    scene.api.delete("pods", "shop-0");
    let is_new = |_: &Scene| ![pod.clone(), Value::Null].contains(&uid("pods", "shop-0"));
    scene.until("the Pod is there again", LONG, is_new).await;
    assert_eq!(uid("persistentvolumeclaims", "data-shop-0-0"), claim);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_cluster_leaves_no_metrics_and_is_not_made_again() {
    let scene = Scene::new(9, &[("shop", 1)]);
    scene.ground.lock().unwrap().refuse_next = 3;
    let life = begin(&scene, "shop", 1).await;
    let text = life.metrics.text();
    assert!(
        text.contains(r#"cluster_refusals_total{namespace="db",cluster="shop""#),
        "{text}"
    );
    scene.api.delete("mysqlclusters", "shop");
    let forgotten = |_: &Scene| !life.metrics.text().contains(r#"cluster="shop""#);
    scene.until("the metrics are gone", LONG, forgotten).await;
    scene
        .until("the Pod is gone", LONG, |scene| {
            scene.api.all("pods").is_empty()
        })
        .await;
    scene.pass(SETTLES).await;
    assert_eq!(scene.api.all("pods"), [] as [Value; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_retained_volume_says_what_was_last_on_it_until_it_is_used_again() {
    let scene = Scene::new(9, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    scene.api.delete("mysqlclusters", "shop");
    let marks = |scene: &Scene| {
        let claims = scene.api.all("persistentvolumeclaims");
        let annotations = claims[0]["metadata"]["annotations"].clone();
        let of = |key: &str| annotations[key].as_str().map(str::to_owned);
        (
            of(manifests::labels::RETAINED_SINCE).is_some(),
            of(manifests::labels::RETAINED_GTIDS),
        )
    };
    let marked = |scene: &Scene| marks(scene).0;
    scene.until("the claim is marked", LONG, marked).await;
    let (_, gtids) = marks(&scene);
    assert!(gtids.is_some_and(|gtids| gtids.contains(':')));
    let adopts = json!({"replicas": 1, "adopt": {"clusterUid": "uid-of-shop"}});
    scene.create_cluster("shop", "uid-of-the-second", &adopts);
    scene
        .until("the heir is Healthy", LONG, |scene| {
            scene.is_healthy("shop")
        })
        .await;
    let unmarked = |scene: &Scene| marks(scene) == (false, None);
    scene.until("the marks are gone", LONG, unmarked).await;
}

#[tokio::test(start_paused = true)]
async fn a_pull_secret_that_does_not_exist_is_named_and_holds_nothing_back() {
    let scene = Scene::new(12, &[("shop", 1)]);
    let _life = Life::begin(&scene, "operator-a", 0);
    let pull = json!({"imagePullSecrets": [{"name": "registry"}]});
    let spec = json!({"replicas": 1, "podTemplate": pull});
    scene.create_cluster("shop", "uid-of-shop", &spec);
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("shop"))
        .await;
    let said = |scene: &Scene| scene.condition("shop", "ReferencesResolved");
    let named = |scene: &Scene| said(scene)["reason"] == "SecretMissing";
    scene.until("the Secret is named", LONG, named).await;
    let message = said(&scene)["message"].as_str().unwrap().to_owned();
    let wanted = "Secret registry, referenced by spec.podTemplate.imagePullSecrets, does not exist in \
         namespace db";
    assert!(message.contains(wanted), "{message}");
}

/// Returns the messages of all events with this reason.
pub(crate) fn told(scene: &Scene, reason: &str) -> Vec<String> {
    notes(scene, |event| event["reason"] == reason)
}

/// Returns the messages of MySQLCluster events with this reason. This excludes the copies that are
/// published on Pods.
pub(crate) fn told_of_cluster(scene: &Scene, reason: &str) -> Vec<String> {
    notes(scene, |event| {
        event["reason"] == reason && event["regarding"]["kind"] == "MySQLCluster"
    })
}

fn notes(scene: &Scene, is_wanted: impl Fn(&Value) -> bool) -> Vec<String> {
    let events = scene.api.all("events");
    let wanted = events.iter().filter(|event| is_wanted(event));
    wanted
        .map(|event| event["note"].as_str().unwrap_or_default().to_owned())
        .collect()
}

#[tokio::test(start_paused = true)]
async fn a_role_label_that_somebody_takes_is_taken_back_and_that_is_told() {
    let scene = Scene::new(10, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    let wanted = json!({"metadata": {"labels": {manifests::labels::ROLE: "replica"}}});
    scene.apply_as("argocd", "pods", "shop-0", &wanted);
    let role = |scene: &Scene| {
        let pod = scene
            .api
            .get("pods", NAMESPACE, "shop-0")
            .unwrap_or_default();
        pod["metadata"]["labels"][manifests::labels::ROLE].clone()
    };
    scene
        .until("it is back", LONG, |scene| role(scene) == "primary")
        .await;
    let heard = |scene: &Scene| {
        told(scene, "FieldTaken")
            .iter()
            .any(|note| note.contains("argocd"))
    };
    scene.until("that is told", LONG, heard).await;
}

#[tokio::test(start_paused = true)]
async fn one_conflict_may_be_taken_in_one_field_and_yielded_in_another_and_both_are_told() {
    let scene = Scene::new(11, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    let wanted = json!({"spec": {
        "type": "LoadBalancer", "selector": {manifests::labels::CLUSTER: "another"},
    }});
    scene.apply_as("argocd", "services", "shop-primary", &wanted);
    let spec = |scene: &Scene| {
        let service = scene.api.get("services", NAMESPACE, "shop-primary");
        service.unwrap_or_default()["spec"].clone()
    };
    let back = |scene: &Scene| spec(scene)["selector"][manifests::labels::CLUSTER] == "shop";
    scene.until("the selector is back", LONG, back).await;
    assert_eq!(spec(&scene)["type"], "LoadBalancer");
    for (reason, field) in [
        ("FieldTaken", ".spec.selector"),
        ("FieldConflict", ".spec.type"),
    ] {
        let heard = |scene: &Scene| told(scene, reason).iter().any(|note| note.contains(field));
        scene.until(reason, LONG, heard).await;
    }
    // No fight.
    is_quiet(&scene).await;
}
