//! A lagging API server shows the operator outdated objects, such as a deleted cluster with the
//! same name. This must not cause deletions in the current cluster.

use std::time::Duration;

use fake_api::fault::Lag;
use serde_json::json;

use crate::clusters::uids;
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

const LONG: Duration = Duration::from_mins(2);
const BEHIND: Duration = Duration::from_secs(30);

/// Made, deleted with its volumes kept, and made again under the same name.
async fn made_again(seed: u64, policy: &str) -> Scene {
    let scene = Scene::new(seed, &[("shop", 1)]);
    let life = Life::begin(&scene, "operator-a", 0);
    let spec = json!({"replicas": 1, "deletion": {"policy": policy}});
    scene.create_cluster("shop", "uid-of-the-first", &spec);
    scene
        .until("the first is Healthy", LONG, |scene| {
            scene.is_healthy("shop")
        })
        .await;
    scene.pass(Duration::from_secs(10)).await;
    scene.delete_foreground("shop");
    let gone = |scene: &Scene| scene.api.get("mysqlclusters", NAMESPACE, "shop").is_none();
    scene.until("the first is gone", LONG, gone).await;
    drop(life);
    let spec = json!({"replicas": 1, "deletion": {"policy": "Retain"}});
    scene.create_cluster("shop", "uid-of-the-second", &spec);
    scene
}

#[tokio::test(start_paused = true)]
async fn the_deletion_of_a_former_cluster_is_not_taken_for_that_of_the_present_one() {
    for seed in 0..3 {
        let scene = made_again(seed, "Retain").await;
        let claims = uids(&scene, "persistentvolumeclaims");
        assert_eq!(claims.len(), 1);
        let behind = BEHIND * u32::try_from(seed + 1).unwrap() / 3;
        scene.api.set_lag(
            1,
            Lag {
                behind,
                ..Lag::default()
            },
        );
        let before = scene.deleted();
        let _late = Life::begin(&scene, "operator-b", 1);
        let behind = |scene: &Scene| scene.status("shop")["situation"] == "StatusBehind";
        scene
            .until("it sees what it must not use", LONG, behind)
            .await;
        scene.pass(BEHIND).await;
        assert_eq!(uids(&scene, "persistentvolumeclaims"), claims);
        assert!(scene.stage("shop", |stage| {
            stage.holds_data(katazuke_core::Ordinal(0), 0)
        }));
        assert_eq!(scene.deleted()[before.len()..], [] as [String; 0]);
        assert_eq!(scene.violation(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_made_again_after_its_data_was_deleted_is_made_although_lists_are_old() {
    let scene = made_again(7, "Delete").await;
    scene.api.set_lag(
        1,
        Lag {
            behind: BEHIND,
            ..Lag::default()
        },
    );
    let before = scene.deleted();
    let _late = Life::begin(&scene, "operator-b", 1);
    scene
        .until("the second is Healthy", LONG, |scene| {
            scene.is_healthy("shop")
        })
        .await;
    assert_eq!(scene.deleted()[before.len()..], [] as [String; 0]);
    assert_eq!(
        scene.cluster("shop")["metadata"]["uid"],
        "uid-of-the-second"
    );
}

#[tokio::test(start_paused = true)]
async fn a_rollout_deletes_each_pod_once_also_when_lists_and_watches_are_old() {
    let scene = Scene::new(5, &[("shop", 3)]);
    let _life = Life::begin(&scene, "operator-a", 0);
    scene.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("shop"))
        .await;
    scene.api.set_lag(
        0,
        Lag {
            behind: Duration::from_secs(4),
            twice: true,
            misses: 0,
        },
    );
    let before = uids(&scene, "pods");
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["config"] = json!({"max_connections": "321"});
    });
    let rolled = |scene: &Scene| {
        let now = uids(scene, "pods");
        scene.is_healthy("shop") && now.len() == 3 && now.iter().all(|uid| !before.contains(uid))
    };
    scene.until("all are restarted", LONG * 4, rolled).await;
    scene.pass(BEHIND).await;
    let mut deleted = scene.deleted();
    deleted.sort();
    assert_eq!(deleted, ["pods/shop-0", "pods/shop-1", "pods/shop-2"]);
}

/// Its view is from before a switchover, and gets no newer while it leads: what it
/// writes for that it writes once, and not again at every pass.
#[tokio::test(start_paused = true)]
async fn a_leader_that_is_told_nothing_new_does_not_write_again_and_again() {
    let scene = Scene::new(5, &[("shop", 3)]);
    let life = Life::begin(&scene, "operator-a", 0);
    scene.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("shop"))
        .await;
    scene.pass(BEHIND * 4).await;
    let primary = scene.status("shop")["primary"].clone();
    let to = if primary == "shop-1" { 2 } else { 1 };
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/switchover"] =
            json!(format!("monday to={to}"));
    });
    scene
        .until("it has handed over", LONG, |scene| {
            scene.status("shop")["primary"] == format!("shop-{to}") && scene.is_healthy("shop")
        })
        .await;
    scene.pass(BEHIND).await;
    drop(life);
    scene.api.set_lag(
        1,
        Lag {
            behind: BEHIND * 4,
            ..Lag::default()
        },
    );
    let before = scene.api.writes_and_events().len();
    let late = Life::begin(&scene, "operator-b", 1);
    scene.pass(BEHIND * 2).await;
    let written = scene.api.writes_and_events()[before..].to_vec();
    let leads = late.metrics.text().contains("katazuke_leading 1");
    assert!(leads, "{}", late.metrics.text());
    let roles = |write: &&String| write.contains("katazuke/routing");
    let roles = written.iter().filter(roles).count();
    // The former primary's, and the next one's in its two steps (decision 0004).
    assert!((1..=3).contains(&roles), "{written:#?}");
    assert!(written.len() < 10, "{written:#?}");
}
