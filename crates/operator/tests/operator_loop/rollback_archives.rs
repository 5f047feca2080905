//! Status, events and expiry for archives of rolled-back transactions.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::clusters::{SETTLE_TIME, WAIT_TIMEOUT, assert_idle, cluster_event_messages};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

const SECONDS_PER_DAY: u64 = 86_400;
const SERVER_UUID: &str = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa";

async fn healthy_cluster(seed: u64, keep: &str) -> (TestEnv, OperatorProcess) {
    let env = TestEnv::new(seed, &[("shop", 3)]);
    let process = OperatorProcess::start(&env, "operator-a", 0);
    let spec = json!({"replicas": 3, "rebuild": {"keepArchiveFor": keep}});
    env.create_cluster("shop", "uid-of-shop", &spec);
    env.wait_until("it is Healthy", WAIT_TIMEOUT, |env| env.is_healthy("shop"))
        .await;
    env.advance(SETTLE_TIME).await;
    (env, process)
}

/// So old by the clock of the machine, which is the operator's.
fn archive(number: u64, age_seconds: u64) -> wire::RollbackArchive {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    wire::RollbackArchive {
        name: format!("{SERVER_UUID}-{number}"),
        uuid: SERVER_UUID.parse().unwrap(),
        epoch: number,
        gtids: format!("{SERVER_UUID}:{number}").parse().unwrap(),
        bytes: 100,
        at_seconds: Some(now.as_secs() - age_seconds),
        kept: gtid::GtidSet::default(),
        reason: wire::RollbackArchiveReason::Trim,
    }
}

fn set_archives(env: &TestEnv, archives: Vec<wire::RollbackArchive>) {
    let mut ground = env.simulation.lock().unwrap();
    ground.archives.insert("shop-1".to_owned(), archives);
}

fn archives_in_status(env: &TestEnv) -> Value {
    env.status("shop")["instances"][1]["archives"].clone()
}

#[tokio::test(start_paused = true)]
async fn reports_archive_once_without_further_writes() {
    let (env, process) = healthy_cluster(11, "30d").await;
    set_archives(&env, vec![archive(7, SECONDS_PER_DAY)]);
    env.wait_until("it is in the status", WAIT_TIMEOUT, |env| {
        archives_in_status(env)["count"] == 1
    })
    .await;
    assert_idle(&env).await;
    let told = cluster_event_messages(&env, "TailKept");
    let [note] = told.as_slice() else {
        panic!("{told:?}")
    };
    let read =
        format!("kubectl katazuke rolled-back show shop shop-1 {SERVER_UUID}-7 --namespace ");
    assert!(
        note.contains(&format!("{SERVER_UUID}:7")) && note.contains(&read),
        "{note}"
    );
    let status = archives_in_status(&env);
    assert_eq!(status["newest"][0]["gtids"], format!("{SERVER_UUID}:7"));
    assert_eq!(status["newest"][0]["reason"], "Trim");

    // Another leader tells nothing of it, and a silent agent is no news either.
    drop(process);
    let next = OperatorProcess::start(&env, "operator-b", 0);
    env.advance(SETTLE_TIME + SETTLE_TIME).await;
    assert_eq!(cluster_event_messages(&env, "TailKept").len(), 1);
    drop(next);
    env.simulation
        .lock()
        .unwrap()
        .unresponsive
        .insert("shop-1".to_owned());
    let _third = OperatorProcess::start(&env, "operator-c", 0);
    env.wait_until("it is not Healthy", WAIT_TIMEOUT, |env| {
        !env.is_healthy("shop")
    })
    .await;
    env.advance(SETTLE_TIME).await;
    assert_eq!(archives_in_status(&env), status);
    assert_eq!(
        cluster_event_messages(&env, "TailDropped"),
        [] as [String; 0]
    );
}

#[tokio::test(start_paused = true)]
async fn deletes_expired_archives_and_emits_events() {
    let (env, _process) = healthy_cluster(12, "2d").await;
    set_archives(
        &env,
        vec![
            archive(1, 9 * SECONDS_PER_DAY),
            archive(2, 3 * SECONDS_PER_DAY),
            archive(3, SECONDS_PER_DAY),
        ],
    );
    env.wait_until("two of them are gone", WAIT_TIMEOUT, |env| {
        archives_in_status(env)["count"] == 1
    })
    .await;
    assert_idle(&env).await;
    assert_eq!(
        archives_in_status(&env)["newest"][0]["name"],
        format!("{SERVER_UUID}-3")
    );
    let told = cluster_event_messages(&env, "TailDropped");
    assert_eq!(told.len(), 2, "{told:?}");
    for (note, number) in told.iter().zip([1, 2]) {
        let what = format!(
            "Archive {SERVER_UUID}-{number} of rolled-back transactions {SERVER_UUID}:{number} was deleted"
        );
        assert!(note.contains(&what), "{note}");
    }
}

#[tokio::test(start_paused = true)]
async fn zero_retention_keeps_archives_forever() {
    let (env, _process) = healthy_cluster(13, "0d").await;
    set_archives(&env, vec![archive(1, 9_000 * SECONDS_PER_DAY)]);
    env.wait_until("it is in the status", WAIT_TIMEOUT, |env| {
        archives_in_status(env)["count"] == 1
    })
    .await;
    assert_idle(&env).await;
    assert_eq!(archives_in_status(&env)["count"], 1);

    // Dropped by hand.
    set_archives(&env, Vec::new());
    env.wait_until("it is gone from the status", WAIT_TIMEOUT, |env| {
        archives_in_status(env).is_null()
    })
    .await;
    env.advance(SETTLE_TIME).await;
    let told = cluster_event_messages(&env, "TailDropped");
    assert!(
        told.len() == 1 && told[0].contains("deleted manually"),
        "{told:?}"
    );
}
