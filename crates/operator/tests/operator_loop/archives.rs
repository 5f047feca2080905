//! Status, events and expiry for archives of rolled-back transactions.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::clusters::{LONG, SETTLES, is_quiet, told_of_cluster};
use crate::fake::life::Life;
use crate::fake::scene::Scene;

const DAY: u64 = 86_400;
const A: &str = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa";

async fn healthy(seed: u64, keep: &str) -> (Scene, Life) {
    let scene = Scene::new(seed, &[("shop", 3)]);
    let life = Life::begin(&scene, "operator-a", 0);
    let spec = json!({"replicas": 3, "rebuild": {"keepArchiveFor": keep}});
    scene.create_cluster("shop", "uid-of-shop", &spec);
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("shop"))
        .await;
    scene.pass(SETTLES).await;
    (scene, life)
}

/// So old by the clock of the machine, which is the operator's.
fn archive(number: u64, age_seconds: u64) -> wire::Archive {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    wire::Archive {
        name: format!("{A}-{number}"),
        uuid: A.parse().unwrap(),
        epoch: number,
        gtids: format!("{A}:{number}").parse().unwrap(),
        bytes: 100,
        at_seconds: Some(now.as_secs() - age_seconds),
        kept: gtid::GtidSet::default(),
        reason: wire::ArchiveReason::Trim,
    }
}

fn keep(scene: &Scene, archives: Vec<wire::Archive>) {
    let mut ground = scene.ground.lock().unwrap();
    ground.archives.insert("shop-1".to_owned(), archives);
}

fn in_status(scene: &Scene) -> Value {
    scene.status("shop")["instances"][1]["archives"].clone()
}

#[tokio::test(start_paused = true)]
async fn an_archive_is_in_the_status_told_once_and_nothing_is_written_while_it_lies_there() {
    let (scene, life) = healthy(11, "30d").await;
    keep(&scene, vec![archive(7, DAY)]);
    scene
        .until("it is in the status", LONG, |scene| {
            in_status(scene)["count"] == 1
        })
        .await;
    is_quiet(&scene).await;
    let told = told_of_cluster(&scene, "TailKept");
    let [note] = told.as_slice() else {
        panic!("{told:?}")
    };
    let read = format!("kubectl katazuke rolled-back show shop shop-1 {A}-7 --namespace ");
    assert!(
        note.contains(&format!("{A}:7")) && note.contains(&read),
        "{note}"
    );
    let status = in_status(&scene);
    assert_eq!(status["newest"][0]["gtids"], format!("{A}:7"));
    assert_eq!(status["newest"][0]["reason"], "Trim");

    // Another leader tells nothing of it, and a silent agent is no news either.
    drop(life);
    let next = Life::begin(&scene, "operator-b", 0);
    scene.pass(SETTLES + SETTLES).await;
    assert_eq!(told_of_cluster(&scene, "TailKept").len(), 1);
    drop(next);
    scene
        .ground
        .lock()
        .unwrap()
        .mute
        .insert("shop-1".to_owned());
    let _third = Life::begin(&scene, "operator-c", 0);
    scene
        .until("it is not Healthy", LONG, |scene| !scene.is_healthy("shop"))
        .await;
    scene.pass(SETTLES).await;
    assert_eq!(in_status(&scene), status);
    assert_eq!(told_of_cluster(&scene, "TailDropped"), [] as [String; 0]);
}

#[tokio::test(start_paused = true)]
async fn archives_that_are_old_enough_are_dropped_one_after_the_other_and_that_is_told() {
    let (scene, _life) = healthy(12, "2d").await;
    keep(
        &scene,
        vec![archive(1, 9 * DAY), archive(2, 3 * DAY), archive(3, DAY)],
    );
    scene
        .until("two of them are gone", LONG, |scene| {
            in_status(scene)["count"] == 1
        })
        .await;
    is_quiet(&scene).await;
    assert_eq!(in_status(&scene)["newest"][0]["name"], format!("{A}-3"));
    let told = told_of_cluster(&scene, "TailDropped");
    assert_eq!(told.len(), 2, "{told:?}");
    for (note, number) in told.iter().zip([1, 2]) {
        let what =
            format!("Archive {A}-{number} of rolled-back transactions {A}:{number} was deleted");
        assert!(note.contains(&what), "{note}");
    }
}

#[tokio::test(start_paused = true)]
async fn archives_of_any_age_stay_for_ever_where_the_spec_says_so() {
    let (scene, _life) = healthy(13, "0d").await;
    keep(&scene, vec![archive(1, 9_000 * DAY)]);
    scene
        .until("it is in the status", LONG, |scene| {
            in_status(scene)["count"] == 1
        })
        .await;
    is_quiet(&scene).await;
    assert_eq!(in_status(&scene)["count"], 1);

    // Dropped by hand.
    keep(&scene, Vec::new());
    scene
        .until("it is gone from the status", LONG, |scene| {
            in_status(scene).is_null()
        })
        .await;
    scene.pass(SETTLES).await;
    let told = told_of_cluster(&scene, "TailDropped");
    assert!(
        told.len() == 1 && told[0].contains("deleted manually"),
        "{told:?}"
    );
}
