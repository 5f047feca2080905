//! Name conflicts between clusters, malformed or missing annotations, and terminating namespaces.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::clusters::{LONG, REST, SETTLES, begin, is_quiet, told, told_of_cluster};
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};
use fake_api::fault::Fault;

fn service(scene: &Scene, name: &str) -> Value {
    let service = scene.api.get("services", NAMESPACE, name);
    service.unwrap_or_default()
}

/// What was made for a cluster, whatever its kind.
fn made_for(scene: &Scene, cluster: &str) -> Vec<String> {
    scene.api.with(|store| {
        let label = manifests::labels::CLUSTER;
        let ours = store
            .all()
            .filter(|(_, object)| object["metadata"]["labels"][label] == cluster);
        ours.map(|(place, _)| place.words()).collect()
    })
}

fn create(scene: &Scene, name: &str) {
    scene.create_cluster(name, &format!("uid-of-{name}"), &json!({"replicas": 1}));
}

async fn until_healthy(scene: &Scene, name: &str) {
    scene
        .until(&format!("{name} is Healthy"), LONG, |s| s.is_healthy(name))
        .await;
}

async fn the_later_one_makes_nothing(first: &str, later: &str, shared: &str) {
    let scene = Scene::new(40, &[(first, 2), (later, 1)]);
    let _life = begin(&scene, first, 2).await;
    scene.pass(SETTLES).await;
    let before = service(&scene, shared);
    create(&scene, later);
    let refused = |scene: &Scene| scene.condition(later, "Reconciled")["reason"] == "NameTaken";
    scene.until("the name is refused", LONG, refused).await;
    let said = format!(
        "MySQLCluster {later} needs Service {shared}, but MySQLCluster {first} already uses \
         that name. The cluster cannot be provisioned. Delete MySQLCluster {later} and recreate \
         it with a different name"
    );
    assert_eq!(scene.condition(later, "Reconciled")["message"], said);
    is_quiet(&scene).await;
    let why = scene.status(later)["why"].clone();
    assert!(why.as_str().unwrap().contains(&said), "{why}");
    assert_eq!(told(&scene, "ReconcileFailed"), [said]);
    assert_eq!(made_for(&scene, later), [] as [String; 0]);
    assert_eq!(service(&scene, shared), before);

    // The name stays taken while the object itself is away.
    scene.api.delete("services", shared);
    let back = |scene: &Scene| service(scene, shared)["spec"] == before["spec"];
    scene.until("the Service is back", LONG, back).await;
    scene.api.delete("pods", &format!("{first}-1"));
    scene.pass(SETTLES).await;
    until_healthy(&scene, first).await;
    assert_eq!(made_for(&scene, later), [] as [String; 0]);

    scene.delete_foreground(first);
    until_healthy(&scene, later).await;
}

#[tokio::test(start_paused = true)]
async fn a_cluster_never_takes_the_headless_service_of_another() {
    the_later_one_makes_nothing("x-primary", "x", "x-primary").await;
    the_later_one_makes_nothing("x-replica", "x", "x-replica").await;
}

#[tokio::test(start_paused = true)]
async fn a_cluster_never_takes_the_service_in_front_of_another() {
    the_later_one_makes_nothing("x", "x-primary", "x-primary").await;
    the_later_one_makes_nothing("x", "x-replica", "x-replica").await;
}

#[tokio::test(start_paused = true)]
async fn of_two_clusters_that_come_at_once_one_has_the_name_and_the_other_makes_nothing() {
    let scene = Scene::new(41, &[("x", 1), ("x-primary", 1)]);
    // Between a look and what rests on it there is time for the other.
    scene.api.set_faults(Some(Box::new(|call| {
        let time = Duration::from_millis(20);
        (call.plural == "services").then_some(Fault::Delay(time))
    })));
    let _life = Life::begin(&scene, "operator-a", 0);
    create(&scene, "x");
    create(&scene, "x-primary");
    let one = |scene: &Scene| scene.is_healthy("x") || scene.is_healthy("x-primary");
    scene.until("one is Healthy", LONG, one).await;
    let other = match scene.is_healthy("x") {
        true => "x-primary",
        false => "x",
    };
    is_quiet(&scene).await;
    assert_eq!(scene.condition(other, "Reconciled")["reason"], "NameTaken");
    assert_eq!(made_for(&scene, other), [] as [String; 0]);
}

/// Both were made by a version that did not look.
#[tokio::test(start_paused = true)]
async fn a_cluster_that_serves_without_one_of_its_names_says_so_and_does_not_fight() {
    let scene = Scene::new(42, &[("x", 1), ("other", 1)]);
    let _life = begin(&scene, "x", 1).await;
    create(&scene, "other");
    until_healthy(&scene, "other").await;
    scene.api.change("services", "x-replica", |service| {
        let metadata = &mut service["metadata"];
        metadata["labels"][manifests::labels::CLUSTER] = json!("other");
        metadata["labels"][manifests::labels::CLUSTER_UID] = json!("uid-of-other");
        metadata["ownerReferences"][0]["name"] = json!("other");
        metadata["ownerReferences"][0]["uid"] = json!("uid-of-other");
    });
    let refused = |scene: &Scene| scene.condition("x", "Reconciled")["reason"] == "NameTaken";
    scene.until("that is said", LONG, refused).await;
    is_quiet(&scene).await;
    assert!(scene.is_healthy("x"));
}

#[tokio::test(start_paused = true)]
async fn an_instance_may_be_called_like_another_cluster() {
    let scene = Scene::new(43, &[("x", 2), ("x-1", 2)]);
    let _life = begin(&scene, "x", 2).await;
    scene.create_cluster("x-1", "uid-of-x-1", &json!({"replicas": 2}));
    until_healthy(&scene, "x-1").await;
    is_quiet(&scene).await;
    for cluster in ["x", "x-1"] {
        assert!(scene.is_healthy(cluster), "{cluster}");
        assert_eq!(scene.condition(cluster, "Reconciled")["status"], "True");
    }
}

#[tokio::test(start_paused = true)]
async fn a_switchover_that_cannot_be_read_moves_nothing_and_says_how_to_write_it() {
    let scene = Scene::new(44, &[("shop", 2)]);
    let _life = begin(&scene, "shop", 2).await;
    let epoch = scene.status("shop")["ha"]["epoch"].clone();
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"][manifests::labels::SWITCHOVER] = json!("to=shop-0");
    });
    let said = |scene: &Scene| !told_of_cluster(scene, "SwitchoverRefused").is_empty();
    scene.until("it is refused", LONG, said).await;
    is_quiet(&scene).await;
    let notes = told_of_cluster(&scene, "SwitchoverRefused");
    assert_eq!(notes.len(), 1, "{notes:?}");
    assert!(notes[0].contains("`maintenance-1 to=shop-1`"), "{notes:?}");
    let why = scene.status("shop")["why"].clone();
    assert!(why.as_str().unwrap().contains(&notes[0]), "{why}");
    assert_eq!(scene.status("shop")["ha"]["epoch"], epoch);
}

#[tokio::test(start_paused = true)]
async fn a_pod_without_its_mark_is_not_restarted_but_one_of_another_spec_is() {
    let scene = Scene::new(45, &[("shop", 2)]);
    let _life = begin(&scene, "shop", 2).await;
    for pod in ["shop-0", "shop-1"] {
        scene.api.change("pods", pod, |pod| {
            let annotations = pod["metadata"]["annotations"].as_object_mut().unwrap();
            annotations.remove(manifests::SPEC_HASH).unwrap();
        });
    }
    scene.pass(REST).await;
    assert_eq!(scene.deleted(), [] as [String; 0]);
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["image"] = json!("mysql:9.8");
    });
    let restarted = |scene: &Scene| {
        let pods = scene.api.all("pods");
        pods.len() == 2
            && pods
                .iter()
                .all(|pod| pod["spec"]["containers"][0]["image"] == "mysql:9.8")
    };
    scene
        .until("both are of the new spec", LONG, restarted)
        .await;
}

#[tokio::test(start_paused = true)]
async fn in_a_namespace_that_ends_what_is_missing_is_asked_for_less_and_less_often() {
    let scene = Scene::new(46, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    let tries = Arc::new(Mutex::new(Vec::new()));
    let (noted, begun) = (tries.clone(), Instant::now());
    scene.api.set_faults(Some(Box::new(move |call| {
        let makes = call.plural == "pods" && *call.method == http::Method::POST;
        if makes {
            noted.lock().unwrap().push(begun.elapsed());
        }
        makes.then_some(Fault::NamespaceEnds)
    })));
    scene.api.delete("pods", "shop-2");
    scene.pass(Duration::from_secs(40)).await;
    let tries = tries.lock().unwrap().clone();
    assert!((3..=4).contains(&tries.len()), "{tries:?}");
    let pauses: Vec<Duration> = tries
        .windows(2)
        .map(|two| two[1].saturating_sub(two[0]))
        .collect();
    let longer = |two: &[Duration]| two[1] >= two[0] * 3 / 2;
    assert!(pauses.windows(2).all(longer), "{pauses:?}");
    let notes = told_of_cluster(&scene, "ActionFailed");
    assert_eq!(notes.len(), 1, "{notes:?}");
    let why = scene.status("shop")["why"].clone();
    assert!(why.as_str().unwrap().contains("being terminated"), "{why}");
}
