//! PVC expansion, retention and deletion. A rejected expansion does not delay a change of deletion
//! policy.

use fake_api::fault::Fault;
use manifests::labels::{KEPT_BECAUSE, KEPT_SINCE};
use serde_json::{Value, json};

use crate::clusters::{
    SETTLE_TIME, assert_idle, cluster_event_messages, event_messages, healthy_shop,
    start_healthy_cluster,
};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use crate::settings::update_spec;

const PVCS: &str = "persistentvolumeclaims";

fn get_pvc(env: &TestEnv, name: &str) -> Value {
    env.api.get(PVCS, NAMESPACE, name).unwrap_or_default()
}

fn pvc_size(env: &TestEnv, name: &str) -> Value {
    get_pvc(env, name)["spec"]["resources"]["requests"]["storage"].clone()
}

/// Rejects PVC expansion, as a ResourceQuota or a StorageClass without volume expansion does.
fn reject_expansion(env: &TestEnv) {
    env.api.set_faults(Some(Box::new(|call| {
        let is_expansion = call.body["spec"]["resources"]["requests"]["storage"] == "9Gi";
        (call.is_write() && call.plural == PVCS && is_expansion).then_some(Fault::Reject(403))
    })));
}

#[tokio::test(start_paused = true)]
async fn applies_deletion_policy_despite_rejected_expansion() {
    let (env, _process) = healthy_shop(60, 2).await;
    update_spec(&env, &json!({"deletion": {"policy": "Delete"}}));
    let on_deletion_matches = |env: &TestEnv, what: &str| env.status("shop")["onDeletion"] == what;
    let will_delete = "The data will be deleted: data-shop-0-0, data-shop-1-0.";
    env.wait_for(
        "status.onDeletion reports that the PVCs will be deleted",
        |env| on_deletion_matches(env, will_delete),
    )
    .await;
    reject_expansion(&env);
    update_spec(&env, &json!({"storage": {"size": "9Gi"}}));
    let reason = |env: &TestEnv| env.condition("shop", "Reconciled")["reason"].clone();
    let refused = |env: &TestEnv| reason(env) == "VolumeCannotGrow";
    env.wait_for("reason VolumeCannotGrow", refused).await;

    let policy = json!({"policy": "Retain", "protection": true});
    update_spec(&env, &json!({"deletion": policy}));
    let will_retain = "Deletion is blocked by spec.deletion.protection. Without protection: The data will be \
         retained: data-shop-0-0, data-shop-1-0.";
    env.wait_for(
        "status.onDeletion reports that the PVCs will be retained",
        |env| on_deletion_matches(env, will_retain),
    )
    .await;
    for name in ["data-shop-0-0", "data-shop-1-0"] {
        let metadata = get_pvc(&env, name)["metadata"].clone();
        assert_eq!(metadata["ownerReferences"], Value::Null, "{name}");
        assert_eq!(metadata["labels"][manifests::labels::PROTECTED], "true");
        assert_eq!(pvc_size(&env, name), "1Gi");
    }
    assert!(refused(&env));

    update_spec(&env, &json!({"storage": {"size": "1Gi"}}));
    let is_reconciled = |env: &TestEnv| reason(env) == "AsWanted";
    env.wait_for("reason AsWanted after reverting the size", is_reconciled)
        .await;
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn on_deletion_status_reflects_pvc_ownership() {
    let (env, _process) = healthy_shop(61, 1).await;
    update_spec(&env, &json!({"deletion": {"policy": "Delete"}}));
    let on_deletion_matches = |env: &TestEnv, what: &str| {
        let reported = env.status("shop")["onDeletion"].to_string();
        reported.contains(what)
    };
    let will_delete = "The data will be deleted: data-shop-0-0";
    env.wait_for(
        "status.onDeletion reports that the PVCs will be deleted",
        |env| on_deletion_matches(env, will_delete),
    )
    .await;
    env.api.set_faults(Some(Box::new(|call| {
        (call.is_write() && call.plural == PVCS).then_some(Fault::Reject(403))
    })));
    update_spec(&env, &json!({"deletion": {"policy": "Retain"}}));
    let still_owned =
        "data-shop-0-0. The cluster still owns these PVCs although spec.deletion.policy is Retain";
    env.wait_for(
        "status.onDeletion reports that the cluster still owns the PVC",
        |env| on_deletion_matches(env, still_owned),
    )
    .await;
    env.advance(SETTLE_TIME).await;
    assert!(on_deletion_matches(&env, still_owned));
}

#[tokio::test(start_paused = true)]
async fn expands_only_used_pvcs_and_sizes_new_ones_like_primary() {
    let env = TestEnv::new(62, &[("shop", 3)]);
    let _process = start_healthy_cluster(&env, "shop", 2).await;
    update_spec(&env, &json!({"replicas": 1}));
    let is_retained = |env: &TestEnv| {
        let annotations = get_pvc(env, "data-shop-1-0")["metadata"]["annotations"].clone();
        annotations[KEPT_SINCE].is_string()
    };
    env.wait_for("the removed instance's PVC is retained", is_retained)
        .await;
    update_spec(&env, &json!({"storage": {"size": "9Gi"}}));
    let is_expanded = |name: &'static str| move |env: &TestEnv| pvc_size(env, name) == "9Gi";
    env.wait_for("the PVC in use is expanded", is_expanded("data-shop-0-0"))
        .await;
    assert_idle(&env).await;
    assert_eq!(pvc_size(&env, "data-shop-1-0"), "1Gi");

    update_spec(&env, &json!({"storage": {"size": "2Gi"}, "replicas": 3}));
    let is_scaled_up = |env: &TestEnv| env.is_healthy("shop") && is_expanded("data-shop-2-0")(env);
    env.wait_for("the new PVC is as large as the primary's", is_scaled_up)
        .await;
    let reported = env.condition("shop", "Reconciled");
    assert_eq!(reported["reason"], "VolumesLarger");
    let message = reported["message"].as_str().unwrap();
    let expected = "PVCs cannot shrink to spec.storage.size (2Gi) and keep their size: data-shop-0-0 has \
         9Gi, data-shop-2-0 has 9Gi";
    assert!(message.starts_with(expected), "{message}");
    assert_eq!(
        pvc_size(&env, "data-shop-1-0"),
        "2Gi",
        "a reused PVC must be expanded to the spec"
    );
}

/// Rebuilds a replica on a new PVC, and returns the name of its old PVC.
async fn rebuild_replica(env: &TestEnv) -> String {
    let primary = env.primary("shop").unwrap();
    let ordinal = (0..3).find(|ordinal| *ordinal != primary.0).unwrap();
    let old = format!("data-shop-{ordinal}-0");
    let new = format!("data-shop-{ordinal}-1");
    let uid = get_pvc(env, &old)["metadata"]["uid"].clone();
    let uid = uid.as_str().unwrap();
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/rebuild"] =
            json!(format!("instance=shop-{ordinal} volume={uid}"));
    });
    let is_done = |env: &TestEnv| env.is_healthy("shop") && !get_pvc(env, &new).is_null();
    env.wait_for("the replica runs on a new PVC", is_done).await;
    env.advance(SETTLE_TIME).await;
    old
}

fn annotate_pvc(env: &TestEnv, name: &str, annotations: &Value) {
    env.api.change(PVCS, name, |pvc| {
        for (key, value) in annotations.as_object().unwrap() {
            pvc["metadata"]["annotations"][key] = value.clone();
        }
    });
}

/// Retention uses the wall clock instead of virtual time, so the test backdates the annotation.
#[tokio::test(start_paused = true)]
async fn replaced_pvc_expires_across_leaders_unless_manually_retained() {
    let (env, process) = healthy_shop(63, 3).await;
    let old = rebuild_replica(&env).await;
    assert_idle(&env).await;
    let why = get_pvc(&env, &old)["metadata"]["annotations"][KEPT_BECAUSE].clone();
    assert_eq!(why, "it was replaced by generation 1");
    let delete_after =
        |env: &TestEnv| env.status("shop")["retainedVolumes"][0]["deleteAfter"].clone();
    assert!(delete_after(&env).is_string());

    let long_ago = "2026-01-01T00:00:00Z";
    annotate_pvc(
        &env,
        &old,
        &json!({KEPT_BECAUSE: "evidence", KEPT_SINCE: long_ago}),
    );
    assert_idle(&env).await;
    assert!(
        !get_pvc(&env, &old).is_null(),
        "a manually retained PVC must not expire"
    );
    assert_eq!(delete_after(&env), Value::Null);

    env.api.set_faults(Some(Box::new(|call| {
        let is_pvc_delete = *call.method == http::Method::DELETE && call.plural == PVCS;
        is_pvc_delete.then_some(Fault::Reject(500))
    })));
    annotate_pvc(&env, &old, &json!({KEPT_BECAUSE: why}));
    let given_up = |env: &TestEnv| env.status("shop")["ha"]["givenUp"].clone();
    let is_recorded = |env: &TestEnv| given_up(env)[0]["generation"] == 0;
    env.wait_for("status.ha.givenUp lists the PVC", is_recorded)
        .await;
    drop(process);
    env.api.set_faults(None);
    assert!(
        !get_pvc(&env, &old).is_null(),
        "the PVC must be recorded before it is deleted"
    );

    let _next = OperatorProcess::start(&env, "operator-b", 0);
    let is_done = |env: &TestEnv| {
        env.is_healthy("shop") && get_pvc(env, &old).is_null() && given_up(env).is_null()
    };
    env.wait_for("the expired PVC is deleted", is_done).await;
    assert_idle(&env).await;
    assert_eq!(env.api.all(PVCS).len(), 3);
    let messages = cluster_event_messages(&env, "VolumeGivenUp");
    let expected = format!(
        "PVC {old} will be deleted: it was replaced by generation 1, and its retention period \
         of 30d has expired (the longer of keepOldVolumeFor and keepArchiveFor in \
         spec.rebuild)."
    );
    assert_eq!(messages, [expected]);
    assert_eq!(env.violation(), None);
}

/// After the cluster is deleted, the operator no longer removes the protection label, and nothing
/// else reports that the garbage collector cannot delete the PVC.
#[tokio::test(start_paused = true)]
async fn reports_protected_pvc_after_cluster_deletion() {
    let (env, _process) = healthy_shop(67, 1).await;
    let protected = json!({"policy": "Delete", "protection": true});
    update_spec(&env, &json!({"deletion": protected}));
    let is_protected = |env: &TestEnv| {
        let metadata = get_pvc(env, "data-shop-0-0")["metadata"].clone();
        metadata["labels"][manifests::labels::PROTECTED] == "true"
            && metadata["ownerReferences"].is_array()
    };
    env.wait_for("the PVC has the protection label", is_protected)
        .await;
    update_spec(
        &env,
        &json!({"paused": true, "deletion": {"policy": "Delete"}}),
    );
    env.advance(SETTLE_TIME).await;
    env.api.delete("mysqlclusters", "shop");
    let messages = |env: &TestEnv| event_messages(env, "VolumeStillProtected");
    let has_event = |env: &TestEnv| !messages(env).is_empty();
    env.wait_for("a VolumeStillProtected Event", has_event)
        .await;
    let command = "kubectl --namespace db label pvc data-shop-0-0 mysql.katazuke.dev/protected-";
    let messages = messages(&env);
    assert!(messages[0].ends_with(command), "{messages:?}");
    assert!(
        is_protected(&env),
        "only a user may remove the protection label"
    );
}
