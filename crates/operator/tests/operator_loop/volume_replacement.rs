//! Changing the storage class, restarts, and PVCs that a user retains.

use fake_api::fault::Fault;
use manifests::labels::{KEPT_BECAUSE, KEPT_SINCE};
use serde_json::{Value, json};

use crate::clusters::{assert_idle, healthy_shop};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use crate::settings::update_spec;

const PVCS: &str = "persistentvolumeclaims";

fn pvc(env: &TestEnv, name: &str) -> Value {
    env.api.get(PVCS, NAMESPACE, name).unwrap_or_default()
}

fn reports(env: &TestEnv, text: &str) -> bool {
    env.status("shop")["why"].to_string().contains(text)
}

pub(crate) fn create_class(env: &TestEnv, name: &str) {
    let class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": name}, "provisioner": "test",
    });
    env.api.put("storage.k8s.io/v1", "storageclasses", class);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_replaced_until_the_class_is_known_to_exist() {
    let (env, _process) = healthy_shop(69, 3).await;
    let storage = json!({"storageClassName": "fats", "size": "2Gi", "replaceVolumes": true});
    update_spec(&env, &json!({"storage": storage}));
    env.wait_for("the refusal", |env| {
        reports(env, "StorageClass fats does not exist")
    })
    .await;
    assert_idle(&env).await;
    let fail_with = |code| {
        env.api.set_faults(Some(Box::new(move |call| {
            (call.plural == "storageclasses").then_some(Fault::Reject(code))
        })));
    };
    fail_with(500);
    env.wait_for("the API error", |env| {
        reports(env, "Failed to read StorageClass fats")
    })
    .await;
    assert_idle(&env).await;
    assert_eq!(crate::volume_growth::sizes(&env), ["1Gi"; 3]);
    assert_eq!(env.deleted(), [""; 0]);

    fail_with(403);
    env.wait_for("the missing proof", |env| {
        reports(env, "may not read StorageClass fats")
    })
    .await;
    assert_idle(&env).await;
    assert_eq!(env.deleted(), [""; 0]);

    let namespace = &env.api.all(PVCS)[0]["metadata"]["namespace"];
    let bound = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "other", "namespace": namespace},
        "spec": {"storageClassName": "fats", "volumeName": "volume"},
    });
    env.api.put("v1", PVCS, bound);
    env.wait_for("a new PVC", |env| env.api.all(PVCS).len() == 5)
        .await;
}

#[tokio::test(start_paused = true)]
async fn class_change_replaces_every_pvc_once_across_leaders() {
    let (env, process) = healthy_shop(70, 3).await;
    create_class(&env, "fast");
    let storage = json!({"storageClassName": "fast", "size": "2Gi", "replaceVolumes": true});
    update_spec(&env, &json!({"storage": storage}));
    env.wait_for("one replacement", |env| reports(env, "2 of 3 left"))
        .await;
    assert_eq!(env.condition("shop", "Ready")["status"], "False");
    drop(process);
    let _process = OperatorProcess::start(&env, "operator-b", 0);
    for count in [5, 6] {
        let exists = |env: &TestEnv| env.api.all(PVCS).len() >= count;
        env.wait_for("the next PVC", exists).await;
    }
    env.wait_for_healthy("shop").await;
    assert_idle(&env).await;
    assert_eq!(env.api.all(PVCS).len(), 6);
    for ordinal in 0..3 {
        let [old, new] = [0, 1].map(|it| pvc(&env, &format!("data-shop-{ordinal}-{it}")));
        assert_eq!(new["spec"]["storageClassName"], "fast");
        assert_eq!(new["spec"]["resources"]["requests"]["storage"], "2Gi");
        assert_eq!(old["spec"]["resources"]["requests"]["storage"], "1Gi");
        let reason = &old["metadata"]["annotations"][KEPT_BECAUSE];
        assert_eq!(reason, "it was replaced by generation 1");
    }
    assert_eq!(env.violation(), None);
}

#[tokio::test(start_paused = true)]
async fn reports_pvcs_of_another_class_that_are_not_being_replaced() {
    let (env, _process) = healthy_shop(74, 1).await;
    update_spec(
        &env,
        &json!({"storage": {"storageClassName": "fast", "size": "1Gi"}}),
    );
    let is_reported =
        |env: &TestEnv| env.condition("shop", "Reconciled")["reason"] == "VolumeClassDiffers";
    env.wait_for("reason VolumeClassDiffers", is_reported).await;
    let message = env.condition("shop", "Reconciled")["message"].to_string();
    assert!(message.contains("fast: data-shop-0-0."), "{message}");
    assert!(env.is_healthy("shop"));
}

#[tokio::test(start_paused = true)]
async fn shrinking_is_refused_while_the_used_space_is_unknown() {
    let (env, _process) = healthy_shop(71, 3).await;
    update_spec(
        &env,
        &json!({"storage": {"size": "500Mi", "replaceVolumes": true}}),
    );
    env.wait_for("status.why reports that the PVCs are not replaced", |env| {
        reports(env, "are not replaced")
    })
    .await;
    assert_idle(&env).await;
    assert_eq!(env.api.all(PVCS).len(), 3);
}

#[tokio::test(start_paused = true)]
async fn restart_annotation_replaces_every_pod() {
    let (env, _process) = healthy_shop(72, 3).await;
    let key = "kubectl.kubernetes.io/restartedAt";
    update_spec(&env, &json!({"podTemplate": {"annotations": {key: "now"}}}));
    let is_restarted = |env: &TestEnv| {
        let pods = env.api.all("pods");
        env.is_healthy("shop")
            && pods
                .iter()
                .all(|it| it["metadata"]["annotations"][key] == "now")
    };
    env.wait_for("new Pods", is_restarted).await;
    let deleted = env.deleted();
    assert_eq!(
        deleted.iter().filter(|it| it.contains("pod")).count(),
        3,
        "{deleted:?}"
    );
    assert_eq!(env.violation(), None);
}

#[tokio::test(start_paused = true)]
async fn kept_because_annotation_retains_pvc_on_scale_down() {
    for policy in ["Delete", "Retain"] {
        let (env, _process) = healthy_shop(73, 3).await;
        let name = "data-shop-2-0";
        env.api.change(PVCS, name, |pvc| {
            pvc["metadata"]["annotations"][KEPT_BECAUSE] = json!("evidence");
        });
        update_spec(
            &env,
            &json!({"replicas": 2, "deletion": {"onScaleDown": policy}}),
        );
        let annotation =
            |env: &TestEnv, key| pvc(env, name)["metadata"]["annotations"][key].clone();
        let is_done =
            |env: &TestEnv| env.is_healthy("shop") && annotation(env, KEPT_SINCE).is_string();
        env.wait_for("the scale-down", is_done).await;
        assert_idle(&env).await;
        assert_eq!(annotation(&env, KEPT_BECAUSE), "evidence", "{policy}");
    }
}
