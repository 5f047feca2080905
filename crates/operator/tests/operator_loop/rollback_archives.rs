//! Status, events and expiry for archives of rolled-back transactions.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::clusters::{SETTLE_TIME, assert_idle, cluster_event_messages};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

const SECONDS_PER_DAY: u64 = 86_400;
const SERVER_UUID: &str = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa";

async fn healthy_cluster(seed: u64, retention: &str) -> (TestEnv, OperatorProcess) {
    let env = TestEnv::new(seed, &[("shop", 3)]);
    let process = OperatorProcess::start(&env, "operator-a", 0);
    let spec = json!({"replicas": 3, "rebuild": {"keepArchiveFor": retention}});
    env.create_cluster("shop", "uid-of-shop", &spec);
    env.wait_for_healthy("shop").await;
    env.advance(SETTLE_TIME).await;
    (env, process)
}

/// An archive of the given age by the wall clock, which the operator uses for expiry.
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
    let mut simulation = env.simulation();
    simulation.archives.insert("shop-1".to_owned(), archives);
}

fn archives_in_status(env: &TestEnv) -> Value {
    env.status("shop")["instances"][1]["archives"].clone()
}

#[tokio::test(start_paused = true)]
async fn reports_archive_once_without_further_writes() {
    let (env, process) = healthy_cluster(11, "30d").await;
    set_archives(&env, vec![archive(7, SECONDS_PER_DAY)]);
    env.wait_for("the status lists the archive", |env| {
        archives_in_status(env)["count"] == 1
    })
    .await;
    assert_idle(&env).await;
    let messages = cluster_event_messages(&env, "TailKept");
    let [note] = messages.as_slice() else {
        panic!("{messages:?}")
    };
    let command =
        format!("kubectl katazuke rolled-back show shop shop-1 {SERVER_UUID}-7 --namespace ");
    assert!(
        note.contains(&format!("{SERVER_UUID}:7")) && note.contains(&command),
        "{note}"
    );
    let status = archives_in_status(&env);
    assert_eq!(status["newest"][0]["gtids"], format!("{SERVER_UUID}:7"));
    assert_eq!(status["newest"][0]["reason"], "Trim");

    // Neither a new leader nor an unresponsive agent causes another Event.
    drop(process);
    let next = OperatorProcess::start(&env, "operator-b", 0);
    env.advance(SETTLE_TIME + SETTLE_TIME).await;
    assert_eq!(cluster_event_messages(&env, "TailKept").len(), 1);
    drop(next);
    env.simulation().unresponsive.insert("shop-1".to_owned());
    let _third = OperatorProcess::start(&env, "operator-c", 0);
    env.wait_for("the cluster is not Healthy", |env| !env.is_healthy("shop"))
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
    env.wait_for("the two expired archives are deleted", |env| {
        archives_in_status(env)["count"] == 1
    })
    .await;
    assert_idle(&env).await;
    assert_eq!(
        archives_in_status(&env)["newest"][0]["name"],
        format!("{SERVER_UUID}-3")
    );
    let messages = cluster_event_messages(&env, "TailDropped");
    assert_eq!(messages.len(), 2, "{messages:?}");
    for (note, number) in messages.iter().zip([1, 2]) {
        let expected = format!(
            "Archive {SERVER_UUID}-{number} of rolled-back transactions {SERVER_UUID}:{number} was deleted"
        );
        assert!(note.contains(&expected), "{note}");
    }
}

#[tokio::test(start_paused = true)]
async fn zero_retention_keeps_archives_forever() {
    let (env, _process) = healthy_cluster(13, "0d").await;
    set_archives(&env, vec![archive(1, 9_000 * SECONDS_PER_DAY)]);
    env.wait_for("the status lists the archive", |env| {
        archives_in_status(env)["count"] == 1
    })
    .await;
    assert_idle(&env).await;
    assert_eq!(archives_in_status(&env)["count"], 1);

    // A user deletes the archive.
    set_archives(&env, Vec::new());
    env.wait_for("the status no longer lists the archive", |env| {
        archives_in_status(env).is_null()
    })
    .await;
    env.advance(SETTLE_TIME).await;
    let messages = cluster_event_messages(&env, "TailDropped");
    assert!(
        messages.len() == 1 && messages[0].contains("deleted manually"),
        "{messages:?}"
    );
}
