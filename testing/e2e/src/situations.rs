//! Fixtures for the deletion tests.

use serde_json::{Value, json};

use crate::{ClusterFixture, test_bed};

const NO_SUCH_IMAGE: &str = "localhost/katazuke/no-such:1";

/// Creates clusters that are starting, failing over, paused, offline or stuck.
pub fn create_unhealthy_clusters(test: &str) -> Vec<ClusterFixture> {
    let with = |name: &str, spec: Value| ClusterFixture::create(&format!("{test}-{name}"), &spec);
    let failing = with("failing-over", json!({"replicas": 3}));
    let paused = with("paused", json!({}));
    let offline = with("offline", json!({}));
    let lost = with("lost", json!({}));
    let image = with("image", json!({"image": NO_SUCH_IMAGE}));
    let config = with("my-cnf", json!({"config": {"no_such_setting": "1"}}));
    let cpu = with(
        "unschedulable",
        json!({"resources": {"requests": {"cpu": "900"}}}),
    );
    image.wait_for_problem(&["no-such"]);
    config.wait_for_problem(&["no_such_setting"]);
    cpu.wait_for_problem(&["Insufficient cpu"]);
    paused.wait_until_healthy();
    paused.apply_spec(&json!({"paused": true}));
    paused.wait_until("it to be paused", |snapshot| {
        snapshot.situation() == "Paused"
    });
    offline.wait_until_healthy();
    offline.apply_spec(&json!({"offline": true}));
    offline.wait_until("it to be offline", |snapshot| {
        snapshot.situation() == "Offline"
    });
    lost.wait_until_healthy();
    lost.kubectl(&["delete", "--wait=false", "pvc/data-shop-0-0", "pod/shop-0"]);
    lost.wait_until("its data to be lost", |snapshot| {
        snapshot.situation() == "AckedDataUncertain"
    });
    let before = failing.wait_until_healthy();
    let primary = before.primary().unwrap().to_owned();
    test_bed()
        .kill_mysqld(&failing.name.namespace, &primary)
        .unwrap();
    test_bed()
        .force_delete(&failing.name.namespace, &primary)
        .unwrap();
    let new = with("new", json!({"replicas": 3}));
    vec![failing, paused, offline, lost, image, config, cpu, new]
}
