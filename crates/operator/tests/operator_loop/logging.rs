//! Log lines for reconciliation passes and events identify their cluster and pass.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::clusters::{SETTLE_TIME, healthy_shop};
use crate::fake::log;
use crate::fake::test_env::{NAMESPACE, TestEnv};

fn lines_with_message<'a>(lines: &'a [Value], message: &'a str) -> impl Iterator<Item = &'a Value> {
    lines.iter().filter(move |line| line["message"] == message)
}

#[tokio::test(start_paused = true)]
async fn log_lines_include_cluster_and_pass() {
    log::start_capture();
    let (env, _process) = healthy_shop(1, 2).await;
    env.advance(SETTLE_TIME).await;
    let lines = log::take_lines();

    let mut epochs = BTreeMap::new();
    for line in lines_with_message(&lines, "cluster state evaluated") {
        for (field, value) in [
            ("namespace", NAMESPACE),
            ("cluster", "shop"),
            ("task", "clustering"),
        ] {
            assert_eq!(line[field], value, "{line}");
        }
        assert!(line["situation"].is_string(), "{line}");
        assert!(line["version"].is_u64(), "{line}");
        let pass = line["pass"].as_str().unwrap().to_owned();
        let previous = epochs.insert(pass, line["epoch"].as_u64().unwrap());
        // A pass that takes an action evaluates the cluster state twice.
        assert!(previous.is_none_or(|epoch| Some(epoch) == line["epoch"].as_u64()));
    }
    assert!(epochs.len() > 3, "{epochs:?}");

    let mut logged = BTreeSet::new();
    let mut tasks = BTreeMap::new();
    for line in lines_with_message(&lines, "event published") {
        assert_eq!(
            (&line["namespace"], &line["cluster"]),
            (&NAMESPACE.into(), &"shop".into())
        );
        let pass = line["pass"].as_str().unwrap().to_owned();
        if let Some(epoch) = epochs.get(&pass) {
            assert_eq!(line["epoch"].as_u64(), Some(*epoch), "{line}");
        }
        let task = line["task"].as_str().unwrap().to_owned();
        assert_eq!(tasks.entry(pass).or_insert(task.clone()), &task, "{line}");
        let text = |field: &str| line[field].as_str().unwrap().to_owned();
        logged.insert((text("kind"), text("name"), text("reason"), text("note")));
    }
    assert_eq!(
        tasks.values().collect::<BTreeSet<_>>().len(),
        2,
        "{tasks:?}"
    );
    let event = |event: Value| {
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let regarding = &event["regarding"];
        (
            text(&regarding["kind"]),
            text(&regarding["name"]),
            text(&event["reason"]),
            text(&event["note"]),
        )
    };
    let events: BTreeSet<_> = env.api.all("events").into_iter().map(event).collect();
    assert_eq!(events, logged);
}

/// The label repair is triggered by a watch event, outside any reconciliation pass.
#[tokio::test(start_paused = true)]
async fn label_repair_is_logged_with_its_own_pass() {
    log::start_capture();
    let (env, _process) = healthy_shop(2, 2).await;
    env.advance(SETTLE_TIME).await;
    env.api.change("pods", "shop-0", |pod| {
        let labels = pod["metadata"]["labels"].as_object_mut().unwrap();
        labels.remove(manifests::labels::CLUSTER);
    });
    let is_field_put_back = |event: &Value| event["reason"] == "FieldPutBack";
    let has_event = |env: &TestEnv| env.api.all("events").iter().any(is_field_put_back);
    env.wait_for("a FieldPutBack Event", has_event).await;
    let lines = log::take_lines();
    let line = lines_with_message(&lines, "event published")
        .find(|line| is_field_put_back(line))
        .unwrap();
    for (field, value) in [
        ("namespace", NAMESPACE),
        ("cluster", "shop"),
        ("task", "labels"),
    ] {
        assert_eq!(line[field], value, "{line}");
    }
    assert!(line["pass"].is_string(), "{line}");
    assert_eq!(line["epoch"], env.status("shop")["ha"]["epoch"], "{line}");
}
