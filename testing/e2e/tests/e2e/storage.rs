//! Binary logs on small volumes, automatic expansion, and moving to other volumes.

use e2e::{ClusterFixture, test_bed};
use serde_json::json;

const PODS: [&str; 3] = ["shop-0", "shop-1", "shop-2"];

fn wait_for_counter(cluster: &ClusterFixture, expected: &str) {
    for pod in PODS {
        cluster.poll_until(&format!("{pod} to apply all updates"), || {
            cluster.admin_sql_on(pod, "SELECT v FROM d.t") == expected
        });
    }
}

#[test]
fn five_volumes_of_binlogs_cause_no_outage() {
    let spec = json!({"replicas": 3, "storage": {"size": "1Gi"}});
    let cluster = ClusterFixture::create("log-space", &spec);
    let before = cluster.wait_until_healthy();
    cluster.admin_sql(
        "CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, v INT, b LONGBLOB); \
         INSERT INTO d.t VALUES (1, 0, REPEAT('x', 1024 * 1024))",
    );
    let writer = cluster.throttled_writer(1, 100);
    // Each update logs two row images of 1 MiB.
    for _ in 0..40 {
        cluster.admin_sql(&"UPDATE d.t SET v=v+1;".repeat(64));
    }
    wait_for_counter(&cluster, "2560");
    cluster.stop_and_verify(writer);
    cluster.wait_for_warning(&["BinlogsPurgedEarly", "ahead of their configured retention"]);
    // A failover, a full replica or a re-clone would have changed the HA record.
    assert_eq!(cluster.wait_until_healthy().version(), before.version());
}

#[test]
fn data_grows_to_three_times_the_initial_volume() {
    const INITIAL_MIB: u32 = 400;
    let storage = json!({"size": format!("{INITIAL_MIB}Mi"), "autoExpand": {"maxSize": "4Gi"}});
    let cluster = ClusterFixture::namespace_only("growth");
    // This quota admits the first step for either PVC, but not for both.
    let quota = [
        "create",
        "quota",
        "storage",
        "--hard=requests.storage=1500Mi",
    ];
    cluster.kubectl(&quota);
    cluster.apply_spec(&json!({"replicas": 2, "storage": storage}));
    cluster.wait_for_warning(&["VolumeExpansionRejected", "to 1Gi", "exceeded quota"]);
    cluster.kubectl(&["delete", "quota", "storage"]);
    cluster.wait_until("condition VolumesCanGrow", |status| {
        status.is_condition_true("VolumesCanGrow")
    });
    let before = cluster.wait_until_healthy();
    let pods = cluster.pods();

    cluster.admin_sql("CREATE DATABASE d; CREATE TABLE d.t (id SERIAL, b LONGBLOB)");
    let writer = cluster.throttled_writer(1, 100);
    let mut data_mib = 0;
    while data_mib < 3 * INITIAL_MIB {
        // At most 1 to 8 MiB per second, regardless of the volumes' size.
        let rate = (data_mib / 40).clamp(1, 8);
        let insert = "INSERT INTO d.t (b) VALUES (REPEAT('x', 1024 * 1024));";
        let second = insert.repeat(rate as usize) + "DO SLEEP(1);";
        cluster.admin_sql(&second.repeat(5));
        data_mib += 5 * rate;
    }
    let history = writer.stop().unwrap();
    let failed = history.attempts.iter().find(|it| !it.is_acknowledged());
    assert_eq!(failed, None);
    cluster.verify_history(&history);

    cluster.wait_for_warning(&["VolumeLimitReached"]);
    let sizes = "--output=jsonpath={.items[*].status.capacity.storage}";
    assert_eq!(cluster.kubectl(&["get", "pvc", sizes]), "4Gi 4Gi");
    let after = cluster.wait_until_healthy();
    assert_eq!(after.version(), before.version());
    assert_eq!(after.resource.metadata.generation, Some(1));
    assert_eq!(cluster.pods(), pods);
    println!(
        "{} writes\n{:#?}\n{:#?}",
        history.attempts.len(),
        cluster.event_messages("VolumeExpanding"),
        after.resource.status.map(|it| it.warnings)
    );
}

/// Creates another StorageClass for the local cluster's volumes.
pub(crate) fn create_class(name: &str) {
    let class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": name},
        "provisioner": "vol.local.katazuke.dev", "volumeBindingMode": "WaitForFirstConsumer",
    });
    test_bed().apply_text(&class.to_string()).unwrap();
}

#[test]
fn changes_class_and_shrinks_under_load() {
    let spec = |storage| {
        let rebuild = json!({"keepOldVolumeFor": "1s", "keepArchiveFor": "1s"});
        json!({"replicas": 3, "storage": storage, "rebuild": rebuild})
    };
    let moved =
        |size| spec(json!({"size": size, "storageClassName": "second", "replaceVolumes": true}));
    let cluster = ClusterFixture::create("storage-class", &spec(json!({"size": "600Mi"})));
    cluster.wait_until_healthy();
    let writer = cluster.throttled_writer(1, 50);

    let pods = cluster.pods();
    cluster.apply_spec(&moved("400Mi"));
    cluster.wait_for_problem(&["StorageClass second does not exist"]);
    cluster.apply_spec(&moved("50Mi"));
    create_class("second");
    cluster.wait_for_problem(&["75% of spec.storage.size"]);
    assert_eq!(cluster.pods(), pods);

    cluster.apply_spec(&moved("400Mi"));
    let columns = "{.metadata.name} {.spec.storageClassName} {.spec.resources.requests.storage}";
    let output = format!("jsonpath={{range .items[*]}}{columns},{{end}}");
    let expected = PODS
        .map(|pod| format!("data-{pod}-1 second 400Mi,"))
        .concat();
    cluster.poll_with_timeout(600, "only the new PVCs to remain", || {
        cluster.kubectl(&["get", "pvc", "--output", &output]) == expected
    });
    cluster.wait_until_healthy();
    cluster.stop_and_verify(writer);
}

#[test]
fn storage_mistakes_are_corrected_by_applying_again() {
    let spec = |storage| json!({"replicas": 1, "storage": storage});
    let misspelled = spec(json!({"storageClassName": "lcoal", "size": "200Mi"}));
    let cluster = ClusterFixture::create("first-attempt", &misspelled);
    cluster.wait_for_explanation(&["StorageClass lcoal does not exist"]);

    cluster.apply_spec(&spec(json!({"storageClassName": "local", "size": "200Mi"})));
    cluster.wait_for_explanation(&["200Mi is too small", "apply the manifest again"]);

    cluster.apply_spec(&spec(json!({"storageClassName": "local", "size": "1Gi"})));
    cluster.wait_until_healthy();
    let output = "--output=jsonpath={.items[*].metadata.name} {.items[*].status.capacity.storage}";
    assert_eq!(
        cluster.kubectl(&["get", "pvc", output]),
        "data-shop-0-0 1Gi"
    );
}
