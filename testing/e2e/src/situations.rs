//! Fixtures for the deletion tests.

use serde_json::{Value, json};

use crate::{Field, stage};

const NO_SUCH_IMAGE: &str = "localhost/katazuke/no-such:1";

/// Creates clusters that are starting, failing over, paused, offline or stuck.
pub fn situations(test: &str) -> Vec<Field> {
    let with = |name: &str, spec: Value| Field::with(&format!("{test}-{name}"), &spec);
    let failing = with("failing-over", json!({"replicas": 3}));
    let (paused, offline) = (with("paused", json!({})), with("offline", json!({})));
    let lost = with("lost", json!({}));
    let image = with("image", json!({"image": NO_SUCH_IMAGE}));
    let config = with("my-cnf", json!({"config": {"no_such_setting": "1"}}));
    let cpu = with(
        "unschedulable",
        json!({"resources": {"requests": {"cpu": "900"}}}),
    );
    image.says(&["no-such"]);
    config.says(&["no_such_setting"]);
    cpu.says(&["Insufficient cpu"]);
    paused.is_healthy();
    paused.set(&json!({"paused": true}));
    paused.until("it to be paused", |picture| picture.situation() == "Paused");
    offline.is_healthy();
    offline.set(&json!({"offline": true}));
    offline.until("it to be offline", |picture| {
        picture.situation() == "Offline"
    });
    lost.is_healthy();
    lost.kubectl(&["delete", "--wait=false", "pvc/data-shop-0-0", "pod/shop-0"]);
    lost.until("its data to be lost", |picture| {
        picture.situation() == "AckedDataUncertain"
    });
    let before = failing.is_healthy();
    let primary = before.primary().unwrap().to_owned();
    stage()
        .kill_mysqld(&failing.name.namespace, &primary)
        .unwrap();
    stage()
        .force_delete(&failing.name.namespace, &primary)
        .unwrap();
    let new = with("new", json!({"replicas": 3}));
    vec![failing, paused, offline, lost, image, config, cpu, new]
}
