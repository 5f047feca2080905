//! Log lines for reconciliation passes and events identify their cluster and pass.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::clusters::{LONG, SETTLES, begin};
use crate::fake::log;
use crate::fake::scene::{NAMESPACE, Scene};

fn said<'a>(lines: &'a [Value], message: &'a str) -> impl Iterator<Item = &'a Value> {
    lines.iter().filter(move |line| line["message"] == message)
}

#[tokio::test(start_paused = true)]
async fn every_line_of_a_pass_and_every_event_can_be_found_by_cluster_and_pass() {
    log::listen();
    let scene = Scene::new(1, &[("shop", 2)]);
    let _life = begin(&scene, "shop", 2).await;
    scene.pass(SETTLES).await;
    let lines = log::lines();

    let mut records = BTreeMap::new();
    for line in said(&lines, "cluster state evaluated") {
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
        let former = records.insert(pass, line["epoch"].as_u64().unwrap());
        // A pass that will do something judges twice.
        assert!(former.is_none_or(|epoch| Some(epoch) == line["epoch"].as_u64()));
    }
    assert!(records.len() > 3, "{records:?}");

    let mut told = BTreeSet::new();
    let mut tasks = BTreeMap::new();
    for line in said(&lines, "event published") {
        assert_eq!(
            (&line["namespace"], &line["cluster"]),
            (&NAMESPACE.into(), &"shop".into())
        );
        let pass = line["pass"].as_str().unwrap().to_owned();
        if let Some(epoch) = records.get(&pass) {
            assert_eq!(line["epoch"].as_u64(), Some(*epoch), "{line}");
        }
        let task = line["task"].as_str().unwrap().to_owned();
        assert_eq!(tasks.entry(pass).or_insert(task.clone()), &task, "{line}");
        let word = |field: &str| line[field].as_str().unwrap().to_owned();
        told.insert((word("kind"), word("name"), word("reason"), word("note")));
    }
    assert_eq!(
        tasks.values().collect::<BTreeSet<_>>().len(),
        2,
        "{tasks:?}"
    );
    let event = |event: Value| {
        let word = |value: &Value| value.as_str().unwrap().to_owned();
        let about = &event["regarding"];
        (
            word(&about["kind"]),
            word(&about["name"]),
            word(&event["reason"]),
            word(&event["note"]),
        )
    };
    let events: BTreeSet<_> = scene.api.all("events").into_iter().map(event).collect();
    assert_eq!(events, told);
}

/// No pass is under way when a watch sees that an object lost its labels.
#[tokio::test(start_paused = true)]
async fn a_label_that_is_put_back_is_told_in_a_pass_of_its_own() {
    log::listen();
    let scene = Scene::new(2, &[("shop", 2)]);
    let _life = begin(&scene, "shop", 2).await;
    scene.pass(SETTLES).await;
    scene.api.change("pods", "shop-0", |pod| {
        let labels = pod["metadata"]["labels"].as_object_mut().unwrap();
        labels.remove(manifests::labels::CLUSTER);
    });
    let is_it = |event: &Value| event["reason"] == "FieldPutBack";
    let told = |scene: &Scene| scene.api.all("events").iter().any(is_it);
    scene.until("it is told", LONG, told).await;
    let lines = log::lines();
    let line = said(&lines, "event published")
        .find(|line| is_it(line))
        .unwrap();
    for (field, value) in [
        ("namespace", NAMESPACE),
        ("cluster", "shop"),
        ("task", "labels"),
    ] {
        assert_eq!(line[field], value, "{line}");
    }
    assert!(line["pass"].is_string(), "{line}");
    assert_eq!(line["epoch"], scene.status("shop")["ha"]["epoch"], "{line}");
}
