//! MySQLDatabases and MySQLUsers, created from the examples in their guide.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};

use e2e::{ClientConfig, ClusterFixture, Undo, test_bed};
use fixtures::code_blocks_in;
use serde::Deserialize;
use serde_json::{Value, json};
use testbed::workload::AppCredentials;

const GUIDE: &str = include_str!("../../../../docs/guide/users.md");
const USER: &str = "mysqluser/orders-api";
const DATABASE: &str = "mysqldatabase/orders";

/// Applies the guide's first example, and waits until it is ready.
pub(crate) fn apply_example(cluster: &ClusterFixture) {
    let block = code_blocks_in(GUIDE, "yaml").next().unwrap();
    for document in serde_yaml_ng::Deserializer::from_str(block) {
        let mut object = Value::deserialize(document).unwrap();
        object["metadata"]["namespace"] = json!(cluster.name.namespace);
        test_bed().apply_text(&object.to_string()).unwrap();
    }
    wait_until_ready(cluster, DATABASE);
    wait_until_ready(cluster, USER);
}

fn wait_until_ready(cluster: &ClusterFixture, resource: &str) {
    let mut previous = Value::Null;
    cluster.poll_with_timeout(120, &format!("{resource} to be Ready"), || {
        let object = cluster.json(resource);
        let ready = &object["status"]["conditions"][0];
        if *ready != previous {
            println!("{resource}: {}", ready["message"]);
            previous = ready.clone();
        }
        ready["status"] == "True" && ready["observedGeneration"] == object["metadata"]["generation"]
    });
}

pub(crate) fn credentials(cluster: &ClusterFixture) -> AppCredentials {
    let [user, password, database] = ["user", "password", "database"].map(|key| {
        let value = test_bed().secret(&cluster.name.namespace, "orders-api-connection", key);
        value.unwrap()
    });
    AppCredentials {
        user,
        password,
        database,
    }
}

pub(crate) fn client(cluster: &ClusterFixture, credentials: &AppCredentials) -> ClientConfig {
    ClientConfig::new(cluster.service_address("primary"), credentials)
}

/// Asserts that the account has its grants on the primary, and that the init SQL ran once.
pub(crate) fn assert_example_works(cluster: &ClusterFixture, client: &ClientConfig) {
    cluster.wait_for_rows(
        client,
        "SELECT @@read_only; SHOW GRANTS; SELECT name FROM states",
        "0\nGRANT USAGE ON *.* TO `orders_api`@`%`\n\
         GRANT SELECT, INSERT, UPDATE, DELETE ON `orders`.* TO `orders_api`@`%`\n\
         open\npaid",
    );
}

fn patch(cluster: &ClusterFixture, resource: &str, spec: &Value) {
    let patch = json!({"spec": spec}).to_string();
    cluster.kubectl(&["patch", resource, "--type=merge", "--patch", &patch]);
}

/// Changes the example's user and database, and waits until both are Ready again. Neither has
/// `spec.adopt`, so that needs the records of their owners in MySQL.
pub(crate) fn change_example(cluster: &ClusterFixture, max_connections: u32, collation: &str) {
    patch(cluster, USER, &json!({"maxConnections": max_connections}));
    patch(cluster, DATABASE, &json!({"collation": collation}));
    wait_until_ready(cluster, USER);
    wait_until_ready(cluster, DATABASE);
}

/// Global `SELECT` as people type it, and the plugin's read-only session.
fn assert_readers_work(cluster: &ClusterFixture) {
    patch(cluster, USER, &json!({"globalPrivileges": ["select"]}));
    wait_until_ready(cluster, USER);
    let client = client(cluster, &credentials(cluster));
    client.sql("TABLE performance_schema.threads").unwrap();
    patch(cluster, USER, &json!({"globalPrivileges": null}));
    wait_until_ready(cluster, USER);

    let read_only = |statement: &str| {
        let mut command = cluster.plugin_command("mysql");
        testbed::host::run(command.args(["--read-only", "--execute", statement]))
    };
    assert!(read_only("TABLE orders.states").unwrap().contains("paid"));
    let error = read_only("DELETE FROM orders.states").unwrap_err();
    assert!(error.to_string().contains("ERROR 1142"), "{error}");
}

/// Each client reads the connection Secret before every login.
fn rotate_under_reconnects(cluster: &ClusterFixture) {
    let old = credentials(cluster);
    let logins = AtomicU32::new(0);
    let is_done = AtomicBool::new(false);
    let address = cluster.service_address("primary");
    std::thread::scope(|scope| {
        let _stop = Undo(|| is_done.store(true, SeqCst));
        for _ in 0..2 {
            scope.spawn(|| {
                while !is_done.load(SeqCst) {
                    let client = ClientConfig::new(address, &credentials(cluster));
                    client.sql("DO 1").unwrap();
                    logins.fetch_add(1, SeqCst);
                }
            });
        }
        cluster.poll_until("the first logins", || logins.load(SeqCst) > 2);
        patch(cluster, USER, &json!({"password": {"rotation": 1}}));
        cluster.poll_until("a new password", || {
            credentials(cluster).password != old.password
        });
        let old = client(cluster, &old);
        old.sql("DO 1").unwrap();
        patch(cluster, USER, &json!({"password": {"gracePeriod": "8s"}}));
        cluster.poll_until("the old password to expire", || old.sql("DO 1").is_err());
    });
    println!(
        "{} logins during the rotation, none failed",
        logins.into_inner()
    );
}

#[test]
fn rotation_and_failover_keep_an_account_usable() {
    let cluster = ClusterFixture::create("users", &json!({"replicas": 3}));
    apply_example(&cluster);
    let old_primary = cluster.wait_until_healthy().primary().unwrap().to_owned();
    assert_example_works(&cluster, &client(&cluster, &credentials(&cluster)));
    assert_readers_work(&cluster);
    rotate_under_reconnects(&cluster);

    let client = client(&cluster, &credentials(&cluster));
    test_bed()
        .kill_mysqld(&cluster.name.namespace, &old_primary)
        .unwrap();
    cluster.wait_until("a failover", |status| {
        status.is_condition_true("Available") && status.primary() != Some(&old_primary)
    });
    assert_example_works(&cluster, &client);

    patch(&cluster, DATABASE, &json!({"deletionPolicy": "Delete"}));
    wait_until_ready(&cluster, DATABASE);
    cluster.kubectl(&["delete", USER, DATABASE, "--timeout=60s"]);
    let remaining = "SELECT user FROM mysql.user WHERE user REGEXP 'orders|_init_'; \
         SHOW DATABASES LIKE 'orders'";
    assert_eq!(cluster.admin_sql(remaining), "");
    cluster.poll_until("the Secrets to be deleted", || {
        let secrets = cluster.kubectl(&["get", "secrets", "--output=name"]);
        !secrets.contains("orders-api")
    });
}
