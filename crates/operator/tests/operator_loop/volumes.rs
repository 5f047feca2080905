//! PVC expansion, retention and deletion. A rejected expansion does not delay a change of deletion
//! policy.

use fake_api::fault::Fault;
use manifests::labels::{KEPT_BECAUSE, KEPT_SINCE};
use serde_json::{Value, json};

use crate::clusters::{LONG, SETTLES, begin, is_quiet, told, told_of_cluster};
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

const CLAIMS: &str = "persistentvolumeclaims";

fn set(scene: &Scene, spec: &Value) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        for (key, value) in spec.as_object().unwrap() {
            shop["spec"][key] = value.clone();
        }
    });
}

fn claim(scene: &Scene, name: &str) -> Value {
    scene.api.get(CLAIMS, NAMESPACE, name).unwrap_or_default()
}

fn size(scene: &Scene, name: &str) -> Value {
    claim(scene, name)["spec"]["resources"]["requests"]["storage"].clone()
}

/// As the quota, or a storage class that does not expand volumes.
fn refuse_growth(scene: &Scene) {
    scene.api.set_faults(Some(Box::new(|call| {
        let grows = call.body["spec"]["resources"]["requests"]["storage"] == "9Gi";
        (call.writes() && call.plural == CLAIMS && grows).then_some(Fault::Refuse(403))
    })));
}

#[tokio::test(start_paused = true)]
async fn a_policy_reaches_the_volumes_whose_new_size_is_refused() {
    let scene = Scene::new(60, &[("shop", 2)]);
    let _life = begin(&scene, "shop", 2).await;
    set(&scene, &json!({"deletion": {"policy": "Delete"}}));
    let says = |scene: &Scene, what: &str| scene.status("shop")["onDeletion"] == what;
    let goes = "The data will be deleted: data-shop-0-0, data-shop-1-0.";
    scene
        .until("the data goes", LONG, |scene| says(scene, goes))
        .await;
    refuse_growth(&scene);
    set(&scene, &json!({"storage": {"size": "9Gi"}}));
    let reason = |scene: &Scene| scene.condition("shop", "Reconciled")["reason"].clone();
    let refused = |scene: &Scene| reason(scene) == "VolumeCannotGrow";
    scene.until("that is told", LONG, refused).await;

    let policy = json!({"policy": "Retain", "protection": true});
    set(&scene, &json!({"deletion": policy}));
    let stays = "Deletion is blocked by spec.deletion.protection. Without protection: The data will be \
         retained: data-shop-0-0, data-shop-1-0.";
    scene
        .until("the data stays", LONG, |scene| says(scene, stays))
        .await;
    for name in ["data-shop-0-0", "data-shop-1-0"] {
        let metadata = claim(&scene, name)["metadata"].clone();
        assert_eq!(metadata["ownerReferences"], Value::Null, "{name}");
        assert_eq!(metadata["labels"][manifests::labels::PROTECTED], "true");
        assert_eq!(size(&scene, name), "1Gi");
    }
    assert!(refused(&scene));

    set(&scene, &json!({"storage": {"size": "1Gi"}}));
    let is_well = |scene: &Scene| reason(scene) == "AsWanted";
    scene.until("the old size is as good", LONG, is_well).await;
    is_quiet(&scene).await;
}

#[tokio::test(start_paused = true)]
async fn what_a_deletion_takes_along_is_what_the_claims_say() {
    let scene = Scene::new(61, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    set(&scene, &json!({"deletion": {"policy": "Delete"}}));
    let says = |scene: &Scene, what: &str| {
        let said = scene.status("shop")["onDeletion"].to_string();
        said.contains(what)
    };
    let goes = "The data will be deleted: data-shop-0-0";
    scene
        .until("the data goes", LONG, |scene| says(scene, goes))
        .await;
    scene.api.set_faults(Some(Box::new(|call| {
        (call.writes() && call.plural == CLAIMS).then_some(Fault::Refuse(403))
    })));
    set(&scene, &json!({"deletion": {"policy": "Retain"}}));
    let though =
        "data-shop-0-0. The cluster still owns these PVCs although spec.deletion.policy is Retain";
    scene
        .until("it still goes", LONG, |scene| says(scene, though))
        .await;
    scene.pass(SETTLES).await;
    assert!(says(&scene, though));
}

#[tokio::test(start_paused = true)]
async fn only_volumes_in_use_grow_and_a_new_one_is_as_large_as_the_primarys() {
    let scene = Scene::new(62, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 2).await;
    set(&scene, &json!({"replicas": 1}));
    let marked = |scene: &Scene| {
        let marks = claim(scene, "data-shop-1-0")["metadata"]["annotations"].clone();
        marks[KEPT_SINCE].is_string()
    };
    scene.until("one is kept", LONG, marked).await;
    set(&scene, &json!({"storage": {"size": "9Gi"}}));
    let has = |name: &'static str| move |scene: &Scene| size(scene, name) == "9Gi";
    scene
        .until("the used one grows", LONG, has("data-shop-0-0"))
        .await;
    is_quiet(&scene).await;
    assert_eq!(size(&scene, "data-shop-1-0"), "1Gi");

    set(&scene, &json!({"storage": {"size": "2Gi"}, "replicas": 3}));
    let is_there = |scene: &Scene| scene.is_healthy("shop") && has("data-shop-2-0")(scene);
    scene.until("a new one is as large", LONG, is_there).await;
    let said = scene.condition("shop", "Reconciled");
    assert_eq!(said["reason"], "VolumesLarger");
    let message = said["message"].as_str().unwrap();
    let wanted = "PVCs cannot shrink to spec.storage.size (2Gi) and keep their size: data-shop-0-0 has \
         9Gi, data-shop-2-0 has 9Gi";
    assert!(message.starts_with(wanted), "{message}");
    assert_eq!(size(&scene, "data-shop-1-0"), "2Gi", "in use again");
}

/// A replica is made anew on another volume; the name of the one that it was on.
async fn replaced(scene: &Scene) -> String {
    let primary = scene.primary("shop").unwrap();
    let of = (0..3).find(|of| *of != primary.0).unwrap();
    let (old, new) = (format!("data-shop-{of}-0"), format!("data-shop-{of}-1"));
    let uid = claim(scene, &old)["metadata"]["uid"].clone();
    let uid = uid.as_str().unwrap();
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/rebuild"] =
            json!(format!("instance=shop-{of} volume={uid}"));
    });
    let is_over = |scene: &Scene| scene.is_healthy("shop") && !claim(scene, &new).is_null();
    scene.until("it is on another volume", LONG, is_over).await;
    scene.pass(SETTLES).await;
    old
}

fn mark(scene: &Scene, name: &str, marks: &Value) {
    scene.api.change(CLAIMS, name, |claim| {
        for (key, value) in marks.as_object().unwrap() {
            claim["metadata"]["annotations"][key] = value.clone();
        }
    });
}

/// The mark is compared with the clock of the machine, which is not the test's: so it is
/// the mark that is set back.
#[tokio::test(start_paused = true)]
async fn a_volume_that_was_replaced_goes_after_its_time_whoever_leads_and_unless_a_person_keeps_it()
{
    let scene = Scene::new(63, &[("shop", 3)]);
    let life = begin(&scene, "shop", 3).await;
    let old = replaced(&scene).await;
    is_quiet(&scene).await;
    let why = claim(&scene, &old)["metadata"]["annotations"][KEPT_BECAUSE].clone();
    assert_eq!(why, "it was replaced by generation 1");
    let until = |scene: &Scene| scene.status("shop")["retainedVolumes"][0]["deleteAfter"].clone();
    assert!(until(&scene).is_string());

    let long_ago = "2026-01-01T00:00:00Z";
    mark(
        &scene,
        &old,
        &json!({KEPT_BECAUSE: "evidence", KEPT_SINCE: long_ago}),
    );
    is_quiet(&scene).await;
    assert!(!claim(&scene, &old).is_null(), "a person keeps it");
    assert_eq!(until(&scene), Value::Null);

    scene.api.set_faults(Some(Box::new(|call| {
        let deletes = *call.method == http::Method::DELETE && call.plural == CLAIMS;
        deletes.then_some(Fault::Refuse(500))
    })));
    mark(&scene, &old, &json!({KEPT_BECAUSE: why}));
    let given_up = |scene: &Scene| scene.status("shop")["ha"]["givenUp"].clone();
    let is_recorded = |scene: &Scene| given_up(scene)[0]["generation"] == 0;
    scene.until("it is recorded", LONG, is_recorded).await;
    drop(life);
    scene.api.set_faults(None);
    assert!(!claim(&scene, &old).is_null(), "recorded first");

    let _next = Life::begin(&scene, "operator-b", 0);
    let is_over = |scene: &Scene| {
        scene.is_healthy("shop") && claim(scene, &old).is_null() && given_up(scene).is_null()
    };
    scene.until("it is gone", LONG, is_over).await;
    is_quiet(&scene).await;
    assert_eq!(scene.api.all(CLAIMS).len(), 3);
    let told = told_of_cluster(&scene, "VolumeGivenUp");
    let wanted = format!(
        "PVC {old} will be deleted: it was replaced by generation 1, and its retention period \
         of 30d has expired (the longer of keepOldVolumeFor and keepArchiveFor in \
         spec.rebuild)."
    );
    assert_eq!(told, [wanted]);
    assert_eq!(scene.violation(), None);
}

/// Nobody takes the label off any more, and the garbage collector is refused in silence.
#[tokio::test(start_paused = true)]
async fn a_volume_that_its_label_keeps_after_its_cluster_is_told_with_the_way_out() {
    let scene = Scene::new(67, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    let protected = json!({"policy": "Delete", "protection": true});
    set(&scene, &json!({"deletion": protected}));
    let is_protected = |scene: &Scene| {
        let metadata = claim(scene, "data-shop-0-0")["metadata"].clone();
        metadata["labels"][manifests::labels::PROTECTED] == "true"
            && metadata["ownerReferences"].is_array()
    };
    scene.until("it is protected", LONG, is_protected).await;
    set(
        &scene,
        &json!({"paused": true, "deletion": {"policy": "Delete"}}),
    );
    scene.pass(SETTLES).await;
    scene.api.delete("mysqlclusters", "shop");
    let notes = |scene: &Scene| told(scene, "VolumeStillProtected");
    let is_told = |scene: &Scene| !notes(scene).is_empty();
    scene.until("it is told", LONG, is_told).await;
    let way_out = "kubectl --namespace db label pvc data-shop-0-0 mysql.katazuke.dev/protected-";
    let notes = notes(&scene);
    assert!(notes[0].ends_with(way_out), "{notes:?}");
    assert!(is_protected(&scene), "only a person takes the label off");
}
