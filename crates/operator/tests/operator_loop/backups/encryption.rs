//! Turning client-side encryption on and off, and losing a key.

use super::jobs::{emit_warning, wait_for_problem};
use super::predecessor::count_events;
use super::*;

const ARCHIVER_POD: &str = "shop-archiver-x";

fn has_keys(workload: &Value) -> bool {
    workload["spec"].to_string().contains("--encryption-dir")
}

async fn set_secret(env: &TestEnv, name: Option<&str>) {
    env.api.change("mysqlclusters", "shop", |it| {
        it["spec"]["backup"]["store"]["encryptionSecretName"] = json!(name);
    });
    env.wait_for("the Deployment is updated", |env| {
        has_keys(&get(env, "deployments", "shop-archiver").unwrap()) == name.is_some()
    })
    .await;
}

fn roll_out_archiver(env: &TestEnv, state: &Value) {
    let deployment = get(env, "deployments", "shop-archiver").unwrap();
    env.api.change("pods", ARCHIVER_POD, |pod| {
        pod["spec"] = deployment["spec"]["template"]["spec"].clone();
        pod["spec"]["nodeName"] = json!("node-1");
        pod["status"]["containerStatuses"][0]["state"] = state.clone();
    });
}

#[tokio::test(start_paused = true)]
async fn a_new_key_causes_one_backup_and_a_removed_key_is_reported() {
    let env = new_env(181, &[("shop", 1)]);
    let process = OperatorProcess::start(&env, "operator-a", 0);
    start_backed_up_cluster(&env).await;
    set_secret(&env, Some("keys")).await;
    roll_out_archiver(&env, &json!({"running": {}}));
    update_catalog(
        &env,
        "encryption",
        json!({"currentKey": "b", "backupOutdated": true}),
    );
    assert!(has_keys(&wait_for(&env, "jobs", "shop-backup").await));
    assert_eq!(env.status("shop")["backupState"], "OK");
    let keys = json!({"currentKey": "b", "neededKeys": ["a", "b"], "plaintextRemains": true});
    finish_backup(&env, json!({"encryption": keys})).await;

    let mut lost = keys.clone();
    lost["missingKeys"] = json!(["a"]);
    update_catalog(&env, "encryption", lost.clone());
    wait_for_problem(&env, "BackedUp", "the private key of a to").await;
    // A new leader keeps the report while the archiver is silent.
    let routes = std::mem::take(&mut env.simulation().status_routes);
    drop(process);
    let _process = OperatorProcess::start(&env, "operator-b", 0);
    env.advance(Duration::from_mins(1)).await;
    assert_eq!(env.status("shop")["backup"]["encryption"], lost);
    assert_eq!(env.status("shop")["backupState"], "EncryptionKeyMissing");
    env.simulation().status_routes = routes;
    update_catalog(&env, "encryption", keys);
    wait_for_reason(&env, "BackedUp", "BackupSucceeded").await;

    set_secret(&env, None).await;
    update_catalog(
        &env,
        "encryption",
        json!({"neededKeys": ["b"], "missingKeys": ["b"]}),
    );
    env.advance(Duration::from_mins(1)).await;
    assert_eq!(
        env.status("shop")["warnings"][0]["reason"],
        "EncryptionTurnedOff"
    );
    let events = [
        "EncryptionKeyMissing",
        "EncryptionTurnedOff",
        "BackupNeeded",
    ];
    assert_eq!(events.map(|it| count_events(&env, it)), [1, 1, 0]);
    assert_eq!(count_triggers(&env, "EncryptionKeyChanged"), 1);
    assert!(env.deleted().iter().all(|name| name.ends_with("-x")));
}

#[tokio::test(start_paused = true)]
async fn no_backup_starts_until_the_archiver_has_the_secret() {
    let env = new_env(182, &[("shop", 1)]);
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    start_backed_up_cluster(&env).await;
    set_secret(&env, Some("keys")).await;
    create_backup(&env, "manual", "shop");
    env.wait_for("the old Pod is reported", |env| {
        let status = get(env, "mysqlbackups", "manual").unwrap()["status"].to_string();
        status.contains("EncryptionNotApplied")
    })
    .await;

    roll_out_archiver(&env, &json!({"waiting": {"reason": "ContainerCreating"}}));
    let cause = r#"MountVolume.SetUp failed for volume "encryption" : secret "keys" not found"#;
    emit_warning(
        &env,
        &get(&env, "pods", ARCHIVER_POD).unwrap(),
        "FailedMount",
        cause,
    );
    wait_for_problem(&env, "Archiving", r#"secret "keys" not found"#).await;
    assert_eq!(names(&env, "jobs"), [""; 0]);

    roll_out_archiver(&env, &json!({"running": {}}));
    assert!(has_keys(&wait_for(&env, "jobs", "shop-backup").await));
}
