//! The current operator with agents of 0.4.0, which neither consent to a move nor report a binary log
//! filter. The test needs a local cluster without Katazuke: `cargo xtask test --tier upgrade`.

use e2e::{ClusterFixture, install_release, status_text, test_bed};
use serde_json::json;
use testbed::image::{KATAZUKE, Release};
use testbed::terminal::Terminal;

use crate::regions::{assert_moves, create_pair, set_flag, write_during_moves};
use crate::upgrade::wait_for_leader;

const ORDERS: &str = "SELECT id FROM app.orders ORDER BY id";

#[test]
fn old_agents_move_and_keep_filtered_rows() {
    install_release(Release::WITH_MOVE);
    let [a, b] = &create_pair("old-agents", &json!({}));
    let filtered = write_with_filter();
    test_bed().install(&mut Terminal::new()).unwrap();
    wait_for_leader(a, KATAZUKE);

    keeps_filtered_row(&filtered);
    drop(filtered);

    // The new agent is demoted in favor of an old one, and then takes over from it.
    replace_pods(a);
    // `move` refuses to start until the standby has reconnected.
    b.wait_until_healthy();
    write_during_moves([a, b], 2, |from, to, _| assert_moves(from, to, ""));
}

/// Overwrites the operator's ConfigMap, and writes a row that reaches no replica.
fn write_with_filter() -> ClusterFixture {
    let cluster = ClusterFixture::create("old-filter", &json!({"replicas": 2}));
    cluster.wait_until_healthy();
    cluster.app_sql("CREATE TABLE orders (id INT PRIMARY KEY)");
    let file = cluster.field("configmap/shop-config", "/data/my.cnf");
    let file = format!("{}\nbinlog_do_db=other\n", file.as_str().unwrap());
    let patch = format!("--patch={}", json!({"data": {"my.cnf": file}}));
    cluster.kubectl(&["patch", "configmap/shop-config", "--type=merge", &patch]);
    replace_pods(&cluster);
    cluster.wait_for_rows(&cluster.pod_client("shop-1"), ORDERS, "");
    cluster.app_sql("INSERT INTO orders VALUES (1)");
    cluster
}

fn keeps_filtered_row(cluster: &ClusterFixture) {
    let wait_for = |text: &str| cluster.wait_until(text, |it| status_text(it).contains(text));
    cluster.kubectl(&["delete", "pod", "shop-1"]);
    wait_for("set spec.offline to true");
    test_bed().switch_over(&cluster.name, "held", None).unwrap();
    wait_for("Switchover held is waiting");

    replace_pods(cluster);
    wait_for("shop-0 ran with a binary log filter");
    cluster.wait_for_warning(&["SettingsOmitted", "binlog_do_db"]);
    cluster.app_sql("INSERT INTO orders VALUES (2)");
    cluster.wait_for_rows(&cluster.pod_client("shop-1"), ORDERS, "2");
    assert_eq!(cluster.app_sql(ORDERS), "1\n2");
}

/// The new Pods have the agent of the running operator.
fn replace_pods(cluster: &ClusterFixture) {
    set_flag(cluster, "offline", true);
    cluster.poll_until("the Pods to be deleted", || cluster.pods().is_empty());
    set_flag(cluster, "offline", false);
    cluster.wait_until("the cluster to be available", |it| {
        it.is_condition_true("Available")
    });
    cluster.wait_for_rows(&cluster.service_client("primary"), "SELECT 1", "1");
}
