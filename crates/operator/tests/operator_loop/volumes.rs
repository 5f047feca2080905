//! PVC expansion, retention and deletion. A rejected expansion does not delay a change of deletion
//! policy.

use fake_api::fault::Fault;
use manifests::labels::{KEPT_BECAUSE, KEPT_SINCE};
use serde_json::{Value, json};

use crate::clusters::{
    SETTLE_TIME, WAIT_TIMEOUT, assert_idle, cluster_event_messages, event_messages,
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

/// As the quota, or a storage class that does not expand volumes.
fn reject_expansion(env: &TestEnv) {
    env.api.set_faults(Some(Box::new(|call| {
        let grows = call.body["spec"]["resources"]["requests"]["storage"] == "9Gi";
        (call.is_write() && call.plural == PVCS && grows).then_some(Fault::Reject(403))
    })));
}

#[tokio::test(start_paused = true)]
async fn applies_deletion_policy_despite_rejected_expansion() {
    let env = TestEnv::new(60, &[("shop", 2)]);
    let _process = start_healthy_cluster(&env, "shop", 2).await;
    update_spec(&env, &json!({"deletion": {"policy": "Delete"}}));
    let says = |env: &TestEnv, what: &str| env.status("shop")["onDeletion"] == what;
    let goes = "The data will be deleted: data-shop-0-0, data-shop-1-0.";
    env.wait_until("the data goes", WAIT_TIMEOUT, |env| says(env, goes))
        .await;
    reject_expansion(&env);
    update_spec(&env, &json!({"storage": {"size": "9Gi"}}));
    let reason = |env: &TestEnv| env.condition("shop", "Reconciled")["reason"].clone();
    let refused = |env: &TestEnv| reason(env) == "VolumeCannotGrow";
    env.wait_until("the report", WAIT_TIMEOUT, refused).await;

    let policy = json!({"policy": "Retain", "protection": true});
    update_spec(&env, &json!({"deletion": policy}));
    let stays = "Deletion is blocked by spec.deletion.protection. Without protection: The data will be \
         retained: data-shop-0-0, data-shop-1-0.";
    env.wait_until("the data stays", WAIT_TIMEOUT, |env| says(env, stays))
        .await;
    for name in ["data-shop-0-0", "data-shop-1-0"] {
        let metadata = get_pvc(&env, name)["metadata"].clone();
        assert_eq!(metadata["ownerReferences"], Value::Null, "{name}");
        assert_eq!(metadata["labels"][manifests::labels::PROTECTED], "true");
        assert_eq!(pvc_size(&env, name), "1Gi");
    }
    assert!(refused(&env));

    update_spec(&env, &json!({"storage": {"size": "1Gi"}}));
    let is_well = |env: &TestEnv| reason(env) == "AsWanted";
    env.wait_until("the old size is as good", WAIT_TIMEOUT, is_well)
        .await;
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn on_deletion_status_reflects_pvc_ownership() {
    let env = TestEnv::new(61, &[("shop", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    update_spec(&env, &json!({"deletion": {"policy": "Delete"}}));
    let says = |env: &TestEnv, what: &str| {
        let said = env.status("shop")["onDeletion"].to_string();
        said.contains(what)
    };
    let goes = "The data will be deleted: data-shop-0-0";
    env.wait_until("the data goes", WAIT_TIMEOUT, |env| says(env, goes))
        .await;
    env.api.set_faults(Some(Box::new(|call| {
        (call.is_write() && call.plural == PVCS).then_some(Fault::Reject(403))
    })));
    update_spec(&env, &json!({"deletion": {"policy": "Retain"}}));
    let though =
        "data-shop-0-0. The cluster still owns these PVCs although spec.deletion.policy is Retain";
    env.wait_until("it still goes", WAIT_TIMEOUT, |env| says(env, though))
        .await;
    env.advance(SETTLE_TIME).await;
    assert!(says(&env, though));
}

#[tokio::test(start_paused = true)]
async fn expands_only_used_pvcs_and_sizes_new_ones_like_primary() {
    let env = TestEnv::new(62, &[("shop", 3)]);
    let _process = start_healthy_cluster(&env, "shop", 2).await;
    update_spec(&env, &json!({"replicas": 1}));
    let marked = |env: &TestEnv| {
        let marks = get_pvc(env, "data-shop-1-0")["metadata"]["annotations"].clone();
        marks[KEPT_SINCE].is_string()
    };
    env.wait_until("one is kept", WAIT_TIMEOUT, marked).await;
    update_spec(&env, &json!({"storage": {"size": "9Gi"}}));
    let has = |name: &'static str| move |env: &TestEnv| pvc_size(env, name) == "9Gi";
    env.wait_until("the used one grows", WAIT_TIMEOUT, has("data-shop-0-0"))
        .await;
    assert_idle(&env).await;
    assert_eq!(pvc_size(&env, "data-shop-1-0"), "1Gi");

    update_spec(&env, &json!({"storage": {"size": "2Gi"}, "replicas": 3}));
    let is_there = |env: &TestEnv| env.is_healthy("shop") && has("data-shop-2-0")(env);
    env.wait_until("a new one is as large", WAIT_TIMEOUT, is_there)
        .await;
    let said = env.condition("shop", "Reconciled");
    assert_eq!(said["reason"], "VolumesLarger");
    let message = said["message"].as_str().unwrap();
    let wanted = "PVCs cannot shrink to spec.storage.size (2Gi) and keep their size: data-shop-0-0 has \
         9Gi, data-shop-2-0 has 9Gi";
    assert!(message.starts_with(wanted), "{message}");
    assert_eq!(pvc_size(&env, "data-shop-1-0"), "2Gi", "in use again");
}

/// A replica is made anew on another volume; the name of the one that it was on.
async fn rebuild_replica(env: &TestEnv) -> String {
    let primary = env.primary("shop").unwrap();
    let of = (0..3).find(|of| *of != primary.0).unwrap();
    let old = format!("data-shop-{of}-0");
    let new = format!("data-shop-{of}-1");
    let uid = get_pvc(env, &old)["metadata"]["uid"].clone();
    let uid = uid.as_str().unwrap();
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/rebuild"] =
            json!(format!("instance=shop-{of} volume={uid}"));
    });
    let is_over = |env: &TestEnv| env.is_healthy("shop") && !get_pvc(env, &new).is_null();
    env.wait_until("it is on another volume", WAIT_TIMEOUT, is_over)
        .await;
    env.advance(SETTLE_TIME).await;
    old
}

fn annotate_pvc(env: &TestEnv, name: &str, marks: &Value) {
    env.api.change(PVCS, name, |claim| {
        for (key, value) in marks.as_object().unwrap() {
            claim["metadata"]["annotations"][key] = value.clone();
        }
    });
}

/// The mark is compared with the clock of the machine, which is not the test's: so it is
/// the mark that is set back.
#[tokio::test(start_paused = true)]
async fn replaced_pvc_expires_across_leaders_unless_manually_retained() {
    let env = TestEnv::new(63, &[("shop", 3)]);
    let process = start_healthy_cluster(&env, "shop", 3).await;
    let old = rebuild_replica(&env).await;
    assert_idle(&env).await;
    let why = get_pvc(&env, &old)["metadata"]["annotations"][KEPT_BECAUSE].clone();
    assert_eq!(why, "it was replaced by generation 1");
    let until = |env: &TestEnv| env.status("shop")["retainedVolumes"][0]["deleteAfter"].clone();
    assert!(until(&env).is_string());

    let long_ago = "2026-01-01T00:00:00Z";
    annotate_pvc(
        &env,
        &old,
        &json!({KEPT_BECAUSE: "evidence", KEPT_SINCE: long_ago}),
    );
    assert_idle(&env).await;
    assert!(!get_pvc(&env, &old).is_null(), "a person keeps it");
    assert_eq!(until(&env), Value::Null);

    env.api.set_faults(Some(Box::new(|call| {
        let deletes = *call.method == http::Method::DELETE && call.plural == PVCS;
        deletes.then_some(Fault::Reject(500))
    })));
    annotate_pvc(&env, &old, &json!({KEPT_BECAUSE: why}));
    let given_up = |env: &TestEnv| env.status("shop")["ha"]["givenUp"].clone();
    let is_recorded = |env: &TestEnv| given_up(env)[0]["generation"] == 0;
    env.wait_until("it is recorded", WAIT_TIMEOUT, is_recorded)
        .await;
    drop(process);
    env.api.set_faults(None);
    assert!(!get_pvc(&env, &old).is_null(), "recorded first");

    let _next = OperatorProcess::start(&env, "operator-b", 0);
    let is_over = |env: &TestEnv| {
        env.is_healthy("shop") && get_pvc(env, &old).is_null() && given_up(env).is_null()
    };
    env.wait_until("it is gone", WAIT_TIMEOUT, is_over).await;
    assert_idle(&env).await;
    assert_eq!(env.api.all(PVCS).len(), 3);
    let told = cluster_event_messages(&env, "VolumeGivenUp");
    let wanted = format!(
        "PVC {old} will be deleted: it was replaced by generation 1, and its retention period \
         of 30d has expired (the longer of keepOldVolumeFor and keepArchiveFor in \
         spec.rebuild)."
    );
    assert_eq!(told, [wanted]);
    assert_eq!(env.violation(), None);
}

/// Nobody takes the label off any more, and the garbage collector is refused in silence.
#[tokio::test(start_paused = true)]
async fn reports_protected_pvc_after_cluster_deletion() {
    let env = TestEnv::new(67, &[("shop", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    let protected = json!({"policy": "Delete", "protection": true});
    update_spec(&env, &json!({"deletion": protected}));
    let is_protected = |env: &TestEnv| {
        let metadata = get_pvc(env, "data-shop-0-0")["metadata"].clone();
        metadata["labels"][manifests::labels::PROTECTED] == "true"
            && metadata["ownerReferences"].is_array()
    };
    env.wait_until("it is protected", WAIT_TIMEOUT, is_protected)
        .await;
    update_spec(
        &env,
        &json!({"paused": true, "deletion": {"policy": "Delete"}}),
    );
    env.advance(SETTLE_TIME).await;
    env.api.delete("mysqlclusters", "shop");
    let notes = |env: &TestEnv| event_messages(env, "VolumeStillProtected");
    let is_told = |env: &TestEnv| !notes(env).is_empty();
    env.wait_until("the report", WAIT_TIMEOUT, is_told).await;
    let way_out = "kubectl --namespace db label pvc data-shop-0-0 mysql.katazuke.dev/protected-";
    let notes = notes(&env);
    assert!(notes[0].ends_with(way_out), "{notes:?}");
    assert!(is_protected(&env), "only a person takes the label off");
}
