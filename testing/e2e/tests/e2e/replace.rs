//! `restore --replace` and the way back, as an application sees them.

use std::time::Instant;

use api::BACKED_UP;
use e2e::{ClusterFixture, Guide, TABLE, test_bed};
use manifests::replacement::REPLACED;
use serde_json::{Value, json};
use testbed::object_store::{ObjectStore, SECRET_ACCESS_KEY};

use crate::backup::{apply_credentials, archiver_status, names, restricted_namespace, store};
use crate::users;

const CLUSTER: &str = "mysqlcluster/shop";
const ORDERS: &str = "SELECT @@read_only, GROUP_CONCAT(id ORDER BY id) FROM orders";
const EVENT: &str = "SELECT status FROM information_schema.events";

/// Runs the command, checks its exit code, and returns what it printed.
fn replace(cluster: &ClusterFixture, flags: &str, code: i32) -> String {
    let started = Instant::now();
    let mut command = cluster.plugin_command(&format!("restore --replace {flags}"));
    let output = command.output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    println!("{flags} took {:.0?}:\n{text}", started.elapsed());
    assert_eq!(output.status.code(), Some(code));
    text
}

#[test]
fn goes_back_in_time_at_the_same_address_and_returns() {
    let _store = ObjectStore::start(&test_bed().cluster).unwrap();
    let cluster = restricted_namespace("replace");
    apply_credentials(&cluster, SECRET_ACCESS_KEY);
    let mut spec = json!({
        "replicas": 2,
        "proxy": {"replicas": 1},
        "backup": {"store": store(), "restorePredecessor": true},
        "deletion": {"policy": "Delete"},
        "maxReplicaLagSeconds": 100,
    });
    cluster.apply_spec(&spec);
    cluster.wait_until_healthy();
    cluster.wait_until("a backup", |status| status.is_condition_true(BACKED_UP));
    // These keep their address and password until the end.
    let clients = ["primary", "proxy"].map(|it| cluster.service_client(it));
    let settings = || {
        [
            cluster.field("secret/shop-app", "/data"),
            cluster.field("secret/shop-ca", "/data"),
            cluster.field(CLUSTER, "/spec"),
        ]
    };
    let original = settings();
    let assert_serves = |orders: &str, event: &str| {
        for client in &clients {
            cluster.wait_for_rows(client, ORDERS, &format!("0\t{orders}"));
        }
        cluster.wait_for_rows(&clients[0], EVENT, event);
        assert_eq!(settings(), original);
    };
    cluster.app_sql(
        "CREATE TABLE orders (id INT PRIMARY KEY); INSERT INTO orders VALUES (1), (2);
         CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DO SET @a = 1",
    );
    let time = cluster.app_sql("SELECT DATE_FORMAT(UTC_TIMESTAMP(6), '%Y-%m-%dT%H:%i:%s.%fZ')");
    cluster.app_sql("DELETE FROM orders; INSERT INTO orders VALUES (3)");
    users::apply_example(&cluster);
    let declared = users::client(&cluster, &users::credentials(&cluster));
    let executed = cluster.executed_gtids();
    cluster.poll_until("the archiver to catch up", || {
        archiver_status(&cluster)["archived"] == executed
    });

    let first = cluster.uid();
    let instances = cluster.running_instances();
    let writer = cluster.throttled_writer(1, 50);
    let refusal = replace(&cluster, "--time 2020-01-01T00:00:00Z --yes", 1);
    assert!(refusal.contains("TargetUnreachable"));
    let preview = replace(&cluster, &format!("--time {time}"), 3);
    assert!(preview.contains("transactions so far") && preview.contains("nightly"));
    assert_eq!(cluster.running_instances(), instances);
    cluster.run_plugin("switchover");
    cluster.wait_until("the switchover", |status| {
        status.primary() == Some("shop-1") && status.is_ready_and_healthy()
    });

    let output = replace(&cluster, &format!("--time {time} --yes --no-wait"), 0);
    let history = writer.stop().unwrap();
    cluster.wait_until_healthy();
    replace(&cluster, &format!("--time {time} --yes"), 0);
    assert_serves("1,2", "DISABLED");
    assert_eq!(cluster.app_sql(&format!("SHOW TABLES LIKE '{TABLE}'")), "");
    users::assert_example_works(&cluster, &declared);
    cluster.app_sql("INSERT INTO orders VALUES (4)");
    let mut catalog = Value::Null;
    cluster.poll_until("the new archive", || {
        catalog = archiver_status(&cluster)["catalog"].clone();
        catalog.is_object()
    });
    assert_eq!(catalog["unrestoredPredecessor"], Value::Null);
    let second = cluster.uid();

    let way_back = output
        .lines()
        .find(|it| it.contains("--volumes-of"))
        .unwrap();
    println!(
        "{}",
        Guide::new("", &cluster).run(&format!("{way_back} --yes --no-wait"))
    );
    cluster.wait_until_healthy();
    assert_serves("3", "ENABLED");
    cluster.verify_history(&history);
    users::assert_example_works(&cluster, &declared);
    assert_eq!(
        cluster.json(CLUSTER)["metadata"]["annotations"][REPLACED],
        format!("{first},{second}")
    );
    assert!(names(&cluster, "pvc").contains("data-shop-0-1000"));
    assert!(!names(&cluster, "configmaps,jobs").contains("shop-replace"));

    // The manifest still owns its fields.
    spec.as_object_mut().unwrap().remove("maxReplicaLagSeconds");
    cluster.apply_spec(&spec);
    assert_ne!(cluster.field(CLUSTER, "/spec/maxReplicaLagSeconds"), 100);

    // The first archive has the discarded transactions, and none of a successor.
    let copy = ClusterFixture::sibling(&cluster, "copy");
    copy.run_plugin(&format!(
        "restore --from shop/{first} --replicas 1 --without-backups --no-wait"
    ));
    crate::backup::wait_until_restored(&copy);
    assert_eq!(copy.app_sql(ORDERS), "0\t3");
}
