//! Binary logs on small volumes.

use e2e::ClusterFixture;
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
    cluster.wait_for_warning(&["binlog_expire_logs_seconds"]);
    // A failover, a full replica or a re-clone would have changed the HA record.
    assert_eq!(cluster.wait_until_healthy().version(), before.version());
}
