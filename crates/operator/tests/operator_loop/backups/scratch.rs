//! Scratch volumes on StorageClasses that retain or delete their volumes.

use fake_api::store::mounted_pvcs;

use super::jobs::{expire_start, wait_for_problem};
use super::*;
use crate::clusters::assert_idle;
use crate::volume_replacement::create_class;

const PVCS: &str = "persistentvolumeclaims";
const DATA: &str = "data-shop-0-0";
const FIRST: &str = "shop-scratch-0";
const SECOND: &str = "shop-scratch-1";
const EPHEMERAL: &str = "an ephemeral volume";

async fn start(class: &str) -> (TestEnv, OperatorProcess) {
    let env = new_env(83, &[("shop", 1)]);
    for (name, policy, can_expand) in [
        ("retaining", "Retain", true),
        ("fixed", "Retain", false),
        ("deleting", "Delete", true),
    ] {
        create_class(&env, name);
        env.api.change("storageclasses", name, |it| {
            it["reclaimPolicy"] = json!(policy);
            it["allowVolumeExpansion"] = json!(can_expand);
        });
    }
    let process = OperatorProcess::start(&env, "operator-a", 0);
    start_backed_up_cluster(&env).await;
    set_scratch(&env, class, "50Gi").await;
    (env, process)
}

async fn set_scratch(env: &TestEnv, class: &str, size: &str) {
    env.api.change("mysqlclusters", "shop", |it| {
        it["spec"]["backup"]["scratch"] = json!({"storageClassName": class, "size": size});
    });
    env.advance(Duration::from_secs(5)).await;
}

fn request_backup(env: &TestEnv) {
    let number = env.api.all("mysqlbackups").len();
    create_backup(env, &format!("manual-{number}"), "shop");
}

/// Waits for the Job, binds its scratch PVC and returns the PVC's name.
async fn bind(env: &TestEnv) -> String {
    let job = wait_for(env, "jobs", "shop-backup").await;
    let name = mounted_pvcs(&job["spec"]["template"])
        .next()
        .unwrap_or(EPHEMERAL);
    env.api.change(PVCS, name, |it| {
        it["metadata"]["annotations"]["volume.kubernetes.io/selected-node"] = json!("node-1");
        it["spec"]["volumeName"] = json!("pv-1");
    });
    name.to_owned()
}

async fn back_up(env: &TestEnv) -> String {
    request_backup(env);
    let pvc = bind(env).await;
    finish_backup(env, json!({})).await;
    pvc
}

fn size(env: &TestEnv, pvc: &str) -> Value {
    get(env, PVCS, pvc).unwrap()["spec"]["resources"]["requests"]["storage"].clone()
}

#[tokio::test(start_paused = true)]
async fn ten_backups_share_one_pvc_until_backups_are_disabled() {
    let (env, _process) = start("retaining").await;
    let data = get(&env, PVCS, DATA);
    assert_eq!(back_up(&env).await, FIRST);
    let pvc = get(&env, PVCS, FIRST);
    let lag = fake_api::fault::Lag {
        delay: Duration::from_secs(1),
        ..fake_api::fault::Lag::default()
    };
    env.api.set_lag(0, lag);
    for _ in 0..3 {
        request_backup(&env);
        assert_eq!(bind(&env).await, FIRST);
        finish_job(&env, "shop-backup", 137, &json!("killed")).await;
        assert_eq!([back_up(&env).await, back_up(&env).await], [FIRST; 2]);
    }
    assert_idle(&env).await;
    assert_eq!(names(&env, PVCS), [DATA, FIRST]);
    assert_eq!([get(&env, PVCS, DATA), get(&env, PVCS, FIRST)], [data, pvc]);
    assert!(!env.status("shop").to_string().contains(FIRST));

    crate::settings::update_spec(&env, &json!({"backup": null}));
    env.wait_for("only the data PVC", |env| names(env, PVCS) == [DATA])
        .await;
}

#[tokio::test(start_paused = true)]
async fn pvc_follows_the_size_and_the_class() {
    let (env, _process) = start("retaining").await;
    for (class, wanted, pvc, expected) in [
        ("retaining", "50Gi", FIRST, "50Gi"),
        ("retaining", "60Gi", FIRST, "60Gi"),
        ("retaining", "50Gi", FIRST, "60Gi"),
        ("fixed", "50Gi", SECOND, "50Gi"),
        ("fixed", "60Gi", FIRST, "60Gi"),
    ] {
        set_scratch(&env, class, wanted).await;
        assert_eq!(back_up(&env).await, pvc, "{class} {wanted}");
        assert_eq!(names(&env, PVCS), [DATA, pvc]);
        assert_eq!(size(&env, pvc), expected);
    }
    set_scratch(&env, "deleting", "50Gi").await;
    assert_eq!(back_up(&env).await, EPHEMERAL);
    assert_eq!(names(&env, PVCS), [DATA]);
}

#[tokio::test(start_paused = true)]
async fn unbound_pvc_is_replaced_by_a_smaller_one() {
    let (env, _process) = start("retaining").await;
    request_backup(&env);
    wait_for(&env, "jobs", "shop-backup").await;
    finish_job(&env, "shop-backup", 137, &json!("killed")).await;
    set_scratch(&env, "retaining", "40Gi").await;
    assert_eq!(back_up(&env).await, SECOND);
    assert_eq!(names(&env, PVCS), [DATA, SECOND]);
    assert_eq!(size(&env, SECOND), "40Gi");
}

#[tokio::test(start_paused = true)]
async fn pvc_on_a_lost_node_is_replaced_although_it_never_terminates() {
    let (env, _process) = start("retaining").await;
    request_backup(&env);
    assert_eq!(bind(&env).await, FIRST);
    env.api.change(PVCS, FIRST, |it| {
        it["metadata"]["finalizers"] = json!(["kubernetes.io/pvc-protection"]);
    });
    create_pod(&env, &get(&env, "jobs", "shop-backup").unwrap(), &json!({}));
    let cause = "2 node(s) didn't match PersistentVolume's node affinity";
    env.api.change("pods", "shop-backup-x", |pod| {
        let condition = json!({"type": "PodScheduled", "status": "False", "message": cause});
        pod["status"] = json!({"conditions": [condition]});
    });
    wait_for_problem(&env, "BackedUp", cause).await;
    assert!(get(&env, PVCS, FIRST).unwrap()["metadata"]["deletionTimestamp"].is_null());

    expire_start(&env);
    let has_ended = |env: &TestEnv| get(env, "pods", "shop-backup-x").is_none();
    env.wait_for("the Job is deleted", has_ended).await;
    assert_eq!([back_up(&env).await, back_up(&env).await], [SECOND; 2]);
}

#[tokio::test(start_paused = true)]
async fn refused_volume_is_reported_and_the_backup_finishes_once_it_is_allowed() {
    let (env, _process) = start("deleting").await;
    for (class, wanted, problem, pvc) in [
        (
            "deleting",
            "40Gi",
            "create a scratch volume of 40Gi",
            EPHEMERAL,
        ),
        (
            "retaining",
            "50Gi",
            "create a scratch volume of 50Gi",
            FIRST,
        ),
        (
            "retaining",
            "60Gi",
            "expand PVC shop-scratch-0 to 60Gi",
            FIRST,
        ),
    ] {
        set_scratch(&env, class, wanted).await;
        env.api.set_faults(Some(Box::new(|call| {
            (call.plural == PVCS && call.is_write()).then_some(Fault::Reject(403))
        })));
        request_backup(&env);
        wait_for_problem(&env, "BackedUp", problem).await;
        assert_eq!(names(&env, "jobs"), [""; 0]);
        env.api.set_faults(None);
        assert_eq!(bind(&env).await, pvc);
        finish_backup(&env, json!({})).await;
    }
    assert_eq!(env.deleted(), ["pods/shop-backup-x"; 4]);
}

#[tokio::test(start_paused = true)]
async fn unreadable_class_gets_a_pvc_that_is_deleted_with_the_cluster() {
    let (env, _process) = start("retaining").await;
    let fail_with = |code| {
        env.api.set_faults(Some(Box::new(move |call| {
            (call.plural == "storageclasses").then_some(Fault::Reject(code))
        })));
    };
    fail_with(500);
    request_backup(&env);
    wait_for_problem(&env, "BackedUp", "failed to read StorageClass retaining").await;
    fail_with(403);
    assert_eq!(bind(&env).await, FIRST);

    env.api.delete("mysqlclusters", "shop");
    env.wait_for("no scratch PVC", |env| get(env, PVCS, FIRST).is_none())
        .await;
}
