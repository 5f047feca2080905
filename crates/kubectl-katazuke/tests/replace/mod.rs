//! `restore --replace`, with interruptions, concurrent changes and refusals.

mod other_namespace;
mod world;

use fake_api::crash::{CrashInjector, CrashTiming};
use fake_api::fault::Fault;
use manifests::InstanceGeneration;
use manifests::labels::ADOPT_VOLUMES;
use manifests::replacement::{REPLACE_REQUEST, REPLACED, RESTORED_VOLUME};
use serde_json::json;

use crate::fake_backend::FakeBackend;
use world::{CLUSTERS, PVCS, World, manifest};

const UNCONFIRMED: &str = "--backup b1";
const RESTORE: &str = "--backup b1 --yes";
const GO_BACK: &str = "--volumes-of old --yes";
const REPLACED_OBJECTS: [&str; 4] = [
    "data-shop-0-0 old 3Gi",
    "data-shop-0-1000 current 3Gi",
    "data-shop-1-0 old 3Gi",
    "data-shop-1-1000 current 3Gi",
];

async fn expect(world: &World, flags: &str, expected_code: u8, words: &str) {
    let (output, code) = world.run(flags).await;
    assert!(
        code == expected_code && output.contains(words),
        "{code}: {output}"
    );
}

async fn assert_restores(world: &World) {
    expect(
        world,
        RESTORE,
        0,
        "--replace --volumes-of old --namespace db",
    )
    .await;
    let cluster = world.cluster();
    let metadata = &cluster["metadata"];
    let volume = format!("{}/1000", metadata["uid"].as_str().unwrap());
    assert_eq!(
        metadata["annotations"],
        json!({REPLACED: "older,old", REPLACE_REQUEST: UNCONFIRMED, RESTORED_VOLUME: volume})
    );
    assert_eq!(metadata["labels"], manifest()["metadata"]["labels"]);
    assert_eq!(cluster["spec"], manifest()["spec"]);
    let writes = world.api.writes();
    assert_eq!(
        writes
            .iter()
            .filter(|it| it.starts_with("POST jobs"))
            .count(),
        1
    );
}

/// Interrupts the command after a write. Returns false if it has fewer writes.
async fn interrupt(world: &World, flags: &str, write: usize) -> bool {
    let crash = CrashInjector::default();
    crash.crash_at_matching(|call| !call.starts_with("GET"), write, CrashTiming::After);
    world.run_until(flags, &crash).await.is_none()
}

#[tokio::test]
async fn finishes_after_an_interruption_at_each_write() {
    for write in 0..100 {
        let world = World::new();
        let was_interrupted = interrupt(&world, RESTORE, write).await;
        assert_restores(&world).await;
        assert_eq!(world.objects(), REPLACED_OBJECTS, "write {write}");

        let second = world.cluster()["metadata"]["uid"].clone();
        interrupt(&world, GO_BACK, write).await;
        expect(&world, GO_BACK, 0, "To go back").await;
        let replaced = format!("older,old,{}", second.as_str().unwrap());
        assert_eq!(
            world.cluster()["metadata"]["annotations"],
            json!({REPLACED: replaced, REPLACE_REQUEST: "--volumes-of old", ADOPT_VOLUMES: "old"})
        );
        assert_eq!(
            world.objects(),
            REPLACED_OBJECTS.map(|it| it.replace("current", "replaced"))
        );
        if !was_interrupted {
            assert!(write > 8);
            return;
        }
    }
    panic!("the command does not stop writing");
}

#[tokio::test]
async fn finishes_after_a_failover_a_rebuild_or_a_sync_at_each_write() {
    let mut syncs = 0;
    for write in 0..100 {
        let world = World::new();
        if !interrupt(&world, RESTORE, write).await {
            break;
        }
        let mut expected = REPLACED_OBJECTS.to_vec();
        if world.cluster().is_null() {
            world.create_cluster(manifest());
            syncs += 1;
        } else if world.cluster()["metadata"]["uid"] == "old" {
            world.api.change(CLUSTERS, "shop", |it| {
                it["status"]["situation"] = json!("FailingOver");
            });
            world.api.delete("pods", "shop-1");
            world.create_pvc(InstanceGeneration {
                ordinal: 1,
                generation: 1,
            });
            expected.insert(3, "data-shop-1-1 old 3Gi");
        }
        assert_restores(&world).await;
        assert_eq!(world.objects(), expected, "write {write}");
    }
    assert_eq!(syncs, 2);
}

#[tokio::test]
async fn operator_finishes_alone_once_the_old_cluster_is_deleted() {
    let mut finished_alone = 0;
    for write in 0..100 {
        let world = World::new();
        if !interrupt(&world, RESTORE, write).await {
            break;
        }
        let is_deleted = world.cluster()["metadata"]["uid"] != "old";
        for _ in 0..15 {
            world.run_controllers().await;
        }
        if is_deleted {
            assert_eq!(world.objects(), REPLACED_OBJECTS, "write {write}");
            finished_alone += 1;
        } else {
            assert!(
                world.objects().contains(&"shop-0 old -".to_owned()),
                "write {write}"
            );
        }
    }
    assert_eq!(finished_alone, 3);
}

#[tokio::test]
async fn old_pods_keep_running_while_the_operator_may_not_start_the_successor() {
    let world = World::new();
    world.api.set_faults(Some(Box::new(|call| {
        (call.method.as_str() == "PATCH" && call.name == "shop").then_some(Fault::Reject(403))
    })));
    expect(&world, RESTORE, 1, "the API server refused").await;
    assert!(world.objects().contains(&"shop-0 old -".to_owned()));
    world.api.set_faults(None);
    assert_restores(&world).await;
}

#[tokio::test]
async fn a_later_deletion_does_not_continue_a_replacement_whose_own_deletion_failed() {
    for is_orphaning in [false, true] {
        let mut world = World::new();
        let crash = CrashInjector::default();
        let is_deletion = |call: &str| call.starts_with("DELETE mysqlclusters");
        // The first ones are dry runs.
        crash.crash_at_matching(is_deletion, 3, CrashTiming::Before);
        assert_eq!(world.run_until(RESTORE, &crash).await, None);
        world.api.change("configmaps", "shop-replace", |it| {
            assert!(it["data"].to_string().contains("fieldOfALaterRelease"));
            it["metadata"]["managedFields"] =
                json!([{"manager": "kubectl-katazuke", "time": world.now}]);
        });
        let retained = [
            (PVCS, "data-shop-0-0"),
            (PVCS, "data-shop-1-0"),
            ("deployments", "shop-archiver"),
        ];
        for (plural, name) in retained
            .into_iter()
            .chain(["shop-0", "shop-1"].map(|it| ("pods", it)))
        {
            world.api.change(plural, name, |it| {
                it["metadata"]["ownerReferences"] = json!([]);
            });
            if plural == "pods" && !is_orphaning {
                world.api.delete(plural, name);
            }
        }
        if is_orphaning {
            world.now += std::time::Duration::from_hours(2);
        }
        world.api.delete(CLUSTERS, "shop");
        expect(&world, UNCONFIRMED, 1, "deleted in another way").await;
        assert!(world.cluster().is_null());
        assert_restores(&world).await;
    }
}

#[tokio::test]
async fn a_deleted_successor_is_not_created_again_by_itself() {
    let world = World::new();
    world.api.set_faults(Some(Box::new(|call| {
        (call.method.as_str() == "PATCH" && call.name == "shop").then_some(Fault::Reject(403))
    })));
    expect(&world, RESTORE, 1, "the API server refused").await;
    world.api.set_faults(None);
    world.api.delete(CLUSTERS, "shop");
    for _ in 0..5 {
        world.run_controllers().await;
    }
    assert!(world.cluster().is_null());
    assert_restores(&world).await;
}

async fn assert_changes_nothing(world: &World, flags: &str, code: u8, words: &str) {
    let state = || (world.objects(), world.cluster(), world.api.all("pods"));
    let before = state();
    expect(world, flags, code, words).await;
    assert_eq!(state(), before, "{words}");
}

#[tokio::test]
async fn wrong_key_time_quota_or_permission_changes_nothing() {
    let mut world = World::new();
    for reason in ["EncryptionKeyMissing", "TargetUnreachable"] {
        world.job_result = Some(json!({"failed": {"reason": reason, "message": "No."}}));
        assert_changes_nothing(&world, RESTORE, 1, reason).await;
    }
    world.job_result = None;
    assert_changes_nothing(&world, RESTORE, 1, "has no running Pod").await;
    for (method, name, fault, words) in [
        ("PATCH", "data-shop-1-1000", Fault::ExceedQuota, "quota"),
        ("POST", "shop", Fault::Reject(400), "dry run"),
        ("DELETE", "shop", Fault::Reject(403), "dry run"),
    ] {
        let world = World::new();
        world.api.set_faults(Some(Box::new(move |call| {
            (call.method.as_str() == method && call.name == name).then_some(fault)
        })));
        assert_changes_nothing(&world, RESTORE, 1, words).await;
    }
}

#[tokio::test]
async fn waits_for_the_operator_after_the_protection_was_lifted() {
    let world = World::new();
    world.api.change(CLUSTERS, "shop", |it| {
        it["spec"]["deletion"] = json!({"protection": false});
    });
    expect(
        &world,
        RESTORE,
        0,
        "Waiting for the operator to apply the spec",
    )
    .await;
}

#[tokio::test]
async fn refuses_what_could_not_start_or_would_lose_data() {
    for (field, value, words) in [
        ("deletion", json!({"protection": true}), "protection"),
        ("adopt", json!({"clusterUid": "older"}), "spec.adopt"),
        ("image", json!("unchecked"), "has not applied the spec"),
    ] {
        let world = World::new();
        world
            .api
            .change(CLUSTERS, "shop", |it| it["spec"][field] = value);
        assert_changes_nothing(&world, RESTORE, 3, words).await;
    }
    let world = World::new();
    for (flags, words) in [
        ("--yes", "needs a target"),
        ("--yes --from till", "only the history of shop"),
        ("--yes --from db/shop", "full UID"),
        ("--yes --volumes-of other", "has not replaced"),
        ("--yes --volumes-of older", "no complete PVC"),
    ] {
        assert_changes_nothing(&world, flags, 3, words).await;
    }
    world.api.delete(PVCS, "data-shop-0-0");
    assert_changes_nothing(&world, RESTORE, 3, "is terminating").await;
}

#[tokio::test]
async fn restored_data_waits_for_confirmation_or_cancellation() {
    let world = World::new();
    let before = world.objects();
    expect(
        &world,
        UNCONFIRMED,
        3,
        "Events are off.\nWarning: replacing shop discards",
    )
    .await;
    assert!(
        world
            .objects()
            .contains(&"data-shop-0-1000 none 3Gi".to_owned())
    );
    assert_changes_nothing(&world, "--backup b2 --yes", 3, "--replace --backup b1").await;
    world.api.delete(PVCS, "data-shop-0-1000");
    assert_changes_nothing(&world, RESTORE, 3, "delete configmap shop-replace").await;
    world.api.delete("configmaps", "shop-replace");
    assert_eq!(world.objects(), before);
}

#[tokio::test]
async fn old_pods_keep_running_if_a_sync_creates_an_unsuitable_successor() {
    for (part, field, value, words) in [
        ("spec", "image", json!("mysql:8.4"), "spec.image"),
        (
            "metadata",
            "annotations",
            json!({ADOPT_VOLUMES: "old"}),
            "other PVCs",
        ),
    ] {
        let world = World::new();
        let crash = CrashInjector::default();
        let at_deletion = crash.clone();
        world.api.set_hook(Box::new(move |change| {
            if change.kind == "DELETED" && change.key.plural == CLUSTERS {
                at_deletion.terminate();
            }
        }));
        assert_eq!(world.run_until(RESTORE, &crash).await, None);
        let mut synced = manifest();
        synced[part][field] = value;
        world.create_cluster(synced);
        assert_changes_nothing(&world, RESTORE, 1, words).await;
        assert!(world.objects().contains(&"shop-0 old -".to_owned()));
    }
}

#[tokio::test]
async fn uid_selects_the_backups_of_an_earlier_cluster() {
    let from = "shop/6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c";
    let copy = format!("kubectl katazuke restore copy --from {from} --dry-run -n db");
    let (output, _) = crate::run_command(&FakeBackend::default(), &copy).await;
    assert!(
        output.contains(&format!("cluster: db/{from}\n")),
        "{output}"
    );

    let world = World::new();
    let crash = CrashInjector::default();
    crash.crash_at_matching(|call| call.starts_with("POST jobs"), 0, CrashTiming::After);
    world.run_until(&format!("--from {from}"), &crash).await;
    let job = world.api.all("jobs")[0].to_string();
    assert!(job.contains(&format!("\"--cluster=db/{from}\"")), "{job}");
}
