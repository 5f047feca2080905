//! Changes to the settings and image of a running cluster.

use e2e::{ClusterFixture, test_bed};
use serde_json::{Value, json};
use testbed::image::{MYSQL, MYSQL_8_4, MysqlImage};
use testbed::terminal::Terminal;

/// The kubelet can take more than a minute to update a mounted ConfigMap.
const CONFIG_SECONDS_MAX: u64 = 180;

fn patch_spec(cluster: &ClusterFixture, spec: &Value) {
    let patch = json!({"spec": spec}).to_string();
    cluster.kubectl(&["patch", "mysqlcluster/shop", "--type=merge", "-p", &patch]);
}

fn wait_for_check_pod_deletion(cluster: &ClusterFixture) {
    cluster.poll_until("the image check Pod to be deleted", || {
        let get = ["get", "pod/shop-image-check", "--ignore-not-found"];
        cluster.kubectl(&get).is_empty()
    });
}

#[test]
fn typed_values_apply_online_and_downgrade_is_refused() {
    MysqlImage::V8_4.check_available().unwrap();
    let cluster = ClusterFixture::namespace_only("typed-values");
    // Applied as text, because kubectl's YAML parser decides the values' types.
    let name = format!("name: shop, namespace: {}", cluster.name.namespace);
    let manifest = include_str!("fixtures/typed-values.yaml").replace("name: typed-values", &name);
    test_bed().apply_text(&manifest).unwrap();
    cluster.wait_until_healthy();
    let pods = cluster.pods();
    let query = "SELECT @@max_connections, @@global.long_query_time, @@slow_query_log, \
                 @@require_secure_transport, @@global.sql_mode, @@global.time_zone, \
                 @@global.binlog_format, @@sync_binlog";
    for (pod, _) in &pods {
        let expected = "300\t0.500000\t1\t1\t\tEurope/Lisbon\tROW\t1";
        assert_eq!(cluster.admin_sql_on(pod, query), expected, "{pod}");
    }

    patch_spec(&cluster, &json!({"config": {"max_connections": 400}}));
    cluster.wait_until_healthy();
    patch_spec(&cluster, &json!({"image": MYSQL_8_4}));
    cluster.wait_for_problem(&["MySQL 9.7 data cannot be downgraded to 8.4"]);
    for (pod, _) in &pods {
        cluster.poll_with_timeout(CONFIG_SECONDS_MAX, "max_connections to change", || {
            cluster.admin_sql_on(pod, "SELECT @@max_connections") == "400"
        });
    }
    patch_spec(&cluster, &json!({"image": MYSQL}));
    cluster.wait_until_healthy();
    wait_for_check_pod_deletion(&cluster);
    assert_eq!(cluster.pods(), pods);
}

#[test]
fn upgrades_from_8_4_to_9_7_under_load() {
    MysqlImage::V8_4.check_available().unwrap();
    let spec = json!({"replicas": 3, "image": MYSQL_8_4});
    let cluster = ClusterFixture::create("mysql-upgrade", &spec);
    cluster.wait_until_healthy();
    let pods = cluster.pods();
    let writer = cluster.throttled_writer(1, 50);

    let typo = json!({"max_conections": 50});
    patch_spec(&cluster, &json!({"image": MYSQL, "config": typo}));
    cluster.wait_for_problem(&["MySQL 9.7 rejects the settings", "max_conections"]);
    assert_eq!(cluster.pods(), pods);

    patch_spec(&cluster, &json!({"config": {"max_conections": null}}));
    cluster.poll_with_timeout(600, "every Pod to be replaced", || {
        cluster.pods().iter().all(|pod| !pods.contains(pod))
    });
    cluster.wait_until_healthy();
    for (pod, _) in &pods {
        assert_eq!(
            cluster.admin_sql_on(pod, "SELECT LEFT(@@version, 4)"),
            "9.7."
        );
    }
    wait_for_check_pod_deletion(&cluster);
    cluster.stop_and_verify(writer);
}

#[test]
fn previous_pull_secrets_survive_an_operator_restart() {
    MysqlImage::V8_4.check_available().unwrap();
    let template = |name: &str| json!({"imagePullSecrets": [{"name": name}]});
    let cluster = ClusterFixture::namespace_only("pull-secrets");
    for name in ["old", "new"] {
        cluster.kubectl(&["create", "secret", "generic", name]);
    }
    cluster.apply_spec(&json!({"replicas": 1, "podTemplate": template("old")}));
    cluster.wait_until_healthy();
    patch_spec(
        &cluster,
        &json!({"image": MYSQL_8_4, "podTemplate": template("new")}),
    );
    cluster.wait_for_problem(&["cannot be downgraded"]);

    for count in [0, 2] {
        test_bed()
            .scale_operator(count, &mut Terminal::new())
            .unwrap();
    }
    cluster.kubectl(&["delete", "pod/shop-0"]);
    cluster.poll_until("shop-0 to be recreated", || {
        !cluster
            .kubectl(&["get", "pod/shop-0", "--ignore-not-found"])
            .is_empty()
    });
    assert_eq!(
        cluster.field("pod/shop-0", "/spec/imagePullSecrets"),
        json!([{"name": "old"}, {"name": "new"}])
    );
}
