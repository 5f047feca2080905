//! Mistakes in a new cluster's manifest are corrected by applying it again.

use std::time::Duration;

use fake_api::fault::Fault;
use manifests::labels::{KEPT_BECAUSE, ROLE};
use serde_json::{Value, json};

use crate::clusters::{WAIT_TIMEOUT, assert_idle};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use crate::settings::update_spec;

const PVCS: &str = "persistentvolumeclaims";
const FIRST_PVC: &str = "data-shop-0-0";

/// Admission that binds PVCs of the classes `fast` and `slow`, unless they request 9Ti.
pub(crate) fn provision(plural: &str, object: &mut Value) {
    if plural != PVCS || !object["status"].is_null() {
        return;
    }
    let spec = &object["spec"];
    let has_class = matches!(spec["storageClassName"].as_str(), Some("fast" | "slow"));
    if has_class && spec["resources"]["requests"]["storage"] != "9Ti" {
        object["spec"]["volumeName"] = json!("volume");
        object["status"] = json!({"phase": "Bound"});
    } else {
        object["status"] = json!({"phase": "Pending"});
    }
}

pub(crate) fn storage(class: &str, size: &str) -> Value {
    json!({"storage": {"storageClassName": class, "size": size}})
}

/// The name, class and size of each PVC.
pub(crate) fn pvcs(env: &TestEnv) -> Vec<String> {
    let describe = |pvc: &Value| {
        let fields = [
            &pvc["metadata"]["name"],
            &pvc["spec"]["storageClassName"],
            &pvc["spec"]["resources"]["requests"]["storage"],
        ];
        fields.map(|it| it.as_str().unwrap_or("-")).join(" ")
    };
    env.api.all(PVCS).iter().map(describe).collect()
}

fn deleted_pvcs(env: &TestEnv) -> Vec<String> {
    let mut deleted = env.deleted();
    deleted.retain(|it| it.starts_with(PVCS));
    deleted
}

fn new_env(replicas: u32) -> (TestEnv, OperatorProcess) {
    let env = TestEnv::new(31, &[("shop", replicas)]);
    env.api
        .with_store(|store| store.admission = Some(provision));
    let process = OperatorProcess::start(&env, "operator-a", 0);
    (env, process)
}

async fn create_stuck_cluster(env: &TestEnv, replicas: u32, mut spec: Value) {
    spec["replicas"] = json!(replicas);
    env.create_cluster("shop", "uid-of-shop", &spec);
    env.advance(Duration::from_secs(30)).await;
    assert_eq!(env.status("shop")["situation"], "Bootstrapping");
}

async fn wait_until_healthy(env: &TestEnv) {
    env.wait_until("Healthy", WAIT_TIMEOUT, |env| env.is_healthy("shop"))
        .await;
    assert_idle(env).await;
}

#[tokio::test(start_paused = true)]
async fn unbound_pvcs_are_recreated_from_the_corrected_spec() {
    for mistake in [storage("fats", "1Gi"), storage("fast", "9Ti"), json!({})] {
        let (env, _process) = new_env(2);
        create_stuck_cluster(&env, 2, mistake).await;
        assert_eq!(env.deleted(), [""; 0]);
        update_spec(&env, &storage("fast", "1Gi"));
        wait_until_healthy(&env).await;
        assert_eq!(
            pvcs(&env),
            ["data-shop-0-0 fast 1Gi", "data-shop-1-0 fast 1Gi"]
        );
    }
}

#[tokio::test(start_paused = true)]
async fn unbound_pvc_of_a_deleted_attempt_is_recreated() {
    let (env, _process) = new_env(1);
    create_stuck_cluster(&env, 1, storage("fats", "1Gi")).await;
    env.api.delete("mysqlclusters", "shop");
    env.advance(Duration::from_secs(30)).await;
    let mut spec = storage("fast", "1Gi");
    spec["replicas"] = json!(1);
    env.create_cluster("shop", "second-uid", &spec);
    wait_until_healthy(&env).await;
    assert_eq!(pvcs(&env), ["data-shop-0-0 fast 1Gi"]);
}

#[tokio::test(start_paused = true)]
async fn pending_pvc_that_may_stand_for_data_is_not_deleted() {
    let changes: [fn(&mut Value); 5] = [
        |pvc| pvc["spec"]["volumeName"] = json!("restored"),
        |pvc| pvc["spec"]["selector"] = json!({"matchLabels": {"a": "b"}}),
        |pvc| pvc["spec"]["dataSource"] = json!({"kind": "VolumeSnapshot", "name": "a"}),
        |pvc| pvc["metadata"]["labels"][ROLE] = json!("primary"),
        |pvc| pvc["metadata"]["annotations"][KEPT_BECAUSE] = json!("needed"),
    ];
    for change in changes {
        let (env, _process) = new_env(1);
        create_stuck_cluster(&env, 1, storage("fats", "1Gi")).await;
        env.api.change(PVCS, FIRST_PVC, change);
        update_spec(&env, &storage("fast", "1Gi"));
        env.advance(Duration::from_secs(30)).await;
        assert_eq!(env.deleted(), [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn pvc_that_is_bound_during_its_deletion_survives() {
    let (env, _process) = new_env(1);
    create_stuck_cluster(&env, 1, storage("fats", "1Gi")).await;
    env.api.set_faults(Some(Box::new(|call| {
        (call.method == "DELETE").then_some(Fault::Delay(Duration::from_secs(2)))
    })));
    update_spec(&env, &storage("fast", "1Gi"));
    env.advance(Duration::from_secs(1)).await;
    env.api.change(PVCS, FIRST_PVC, |pvc| {
        pvc["spec"]["volumeName"] = json!("late");
    });
    env.advance(Duration::from_secs(30)).await;
    assert_eq!(deleted_pvcs(&env), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn no_pod_binds_a_pvc_until_the_quota_admits_all() {
    let (env, _process) = new_env(2);
    env.api.set_faults(Some(Box::new(|call| {
        (call.is_write() && call.name == "data-shop-1-0").then_some(Fault::Reject(403))
    })));
    create_stuck_cluster(&env, 2, storage("fast", "1Gi")).await;
    assert_eq!(env.api.all("pods").len(), 0);
    env.api.set_faults(None);
    wait_until_healthy(&env).await;
}

#[tokio::test(start_paused = true)]
async fn unsuitable_bound_volume_is_replaced_and_retained() {
    let other_nodes = json!({"podTemplate": {"nodeSelector": {"pool": "db"}}});
    for (correction, expected) in [
        (storage("fast", "1Gi"), "data-shop-0-1 fast 1Gi"),
        (storage("slow", "2Gi"), "data-shop-0-1 slow 2Gi"),
        (other_nodes, "data-shop-0-1 slow 1Gi"),
    ] {
        let (env, _process) = new_env(1);
        env.api.set_faults(Some(Box::new(|call| {
            let size = &call.body["spec"]["resources"]["requests"]["storage"];
            (call.name == FIRST_PVC && size == "2Gi").then_some(Fault::Reject(403))
        })));
        env.simulation.lock().unwrap().refuse_next = u32::MAX;
        create_stuck_cluster(&env, 1, storage("slow", "1Gi")).await;
        update_spec(&env, &correction);
        env.wait_until("a new PVC", WAIT_TIMEOUT, |env| pvcs(env).len() == 2)
            .await;
        env.simulation.lock().unwrap().refuse_next = 0;
        wait_until_healthy(&env).await;
        assert_eq!(pvcs(&env), ["data-shop-0-0 slow 1Gi", expected]);
    }
}

#[tokio::test(start_paused = true)]
async fn cluster_that_lost_its_status_keeps_its_volume() {
    let (env, _process) = new_env(1);
    let mut spec = storage("slow", "1Gi");
    spec["image"] = json!("mysql:missing");
    create_stuck_cluster(&env, 1, spec).await;
    env.api.change(PVCS, FIRST_PVC, |pvc| {
        pvc["metadata"]["labels"][ROLE] = json!("primary");
    });
    update_spec(&env, &storage("fast", "1Gi"));
    env.advance(Duration::from_secs(30)).await;
    assert_eq!(pvcs(&env), ["data-shop-0-0 slow 1Gi"]);
}

#[tokio::test(start_paused = true)]
async fn surplus_instances_are_removed_without_a_primary() {
    let (env, _process) = new_env(3);
    create_stuck_cluster(&env, 3, storage("fats", "1Gi")).await;
    update_spec(&env, &json!({"replicas": 1}));
    env.wait_until("one instance", WAIT_TIMEOUT, |env| {
        env.api.all("pods").len() == 1 && pvcs(env) == ["data-shop-0-0 fats 1Gi"]
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn running_pod_gets_the_corrected_spec_while_another_cannot_start() {
    let (env, _process) = new_env(2);
    env.simulation
        .lock()
        .unwrap()
        .unresponsive
        .insert("shop-1".to_owned());
    create_stuck_cluster(&env, 2, storage("fast", "1Gi")).await;
    update_spec(&env, &json!({"resources": {"requests": {"cpu": "2"}}}));
    env.wait_until("the new request", WAIT_TIMEOUT, |env| {
        let pod = env.api.get("pods", NAMESPACE, "shop-0").unwrap_or_default();
        pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] == "2"
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn source_is_removed_before_the_copy_has_finished() {
    let (env, _process) = new_env(1);
    let mut spec = storage("fast", "1Gi");
    spec["source"] = json!({"host": "old", "secretName": "old"});
    env.simulation.lock().unwrap().refuse_next = u32::MAX;
    create_stuck_cluster(&env, 1, spec).await;
    assert_eq!(env.status("shop")["ha"]["standby"], true);
    update_spec(&env, &json!({"source": null}));
    env.wait_until("a new PVC", WAIT_TIMEOUT, |env| pvcs(env).len() == 2)
        .await;
    env.simulation.lock().unwrap().refuse_next = 0;
    wait_until_healthy(&env).await;
    assert_eq!(env.status("shop")["ha"]["standby"], Value::Null);
}

#[tokio::test(start_paused = true)]
async fn volume_that_new_scheduling_rules_exclude_is_replaced() {
    let (env, _process) = new_env(1);
    let mut spec = storage("fast", "1Gi");
    spec["image"] = json!("mysql:missing");
    create_stuck_cluster(&env, 1, spec).await;
    update_spec(&env, &json!({"resources": {"requests": {"cpu": "2"}}}));
    env.advance(Duration::from_secs(30)).await;
    assert_eq!(pvcs(&env).len(), 1);
    env.api.change("pods", "shop-0", |pod| {
        pod["status"]["conditions"] = json!([{"type": "PodScheduled", "status": "False"}]);
    });
    env.wait_until("a new PVC", WAIT_TIMEOUT, |env| pvcs(env).len() == 2)
        .await;
}

#[tokio::test(start_paused = true)]
async fn unbound_replacement_of_a_deleted_attempt_is_not_taken_for_data() {
    let (env, _process) = new_env(1);
    let mut spec = storage("fast", "1Gi");
    spec["image"] = json!("mysql:missing");
    create_stuck_cluster(&env, 1, spec).await;
    update_spec(&env, &json!({"storage": {"size": "1Gi"}}));
    env.wait_until("a new PVC", WAIT_TIMEOUT, |env| pvcs(env).len() == 2)
        .await;
    env.api.delete("mysqlclusters", "shop");
    env.advance(Duration::from_secs(30)).await;
    let mut spec = storage("fast", "1Gi");
    spec["replicas"] = json!(1);
    env.create_cluster("shop", "second-uid", &spec);
    wait_until_healthy(&env).await;
    assert_eq!(pvcs(&env), ["data-shop-0-0 fast 1Gi"]);
}
