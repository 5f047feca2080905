//! The default output for the scenarios of `core`, whose judgement fills the status as in the operator.

use std::collections::BTreeSet;
use std::path::Path;

use katazuke_core::{Plan, conditions, judge, plan};
use serde_json::{Value, json};

use super::*;
use crate::shared::fleet::fixtures::{self, now};
use crate::shared::narrative::sentences;
use crate::shared::text::ColorMode;

const WORDS_MAX: usize = 150;

fn render(
    cluster: Value,
    namespaces: &Feed<k8s_openapi::api::core::v1::Namespace>,
    verbose: bool,
) -> String {
    let cluster: api::MySQLCluster = serde_json::from_value(cluster).unwrap();
    let surroundings = Surroundings {
        leases: &Feed::default(),
        namespaces,
    };
    let summary = Summary::new(&DeserializeGuard(Ok(cluster.clone())), surroundings, now());
    let view = View {
        cluster: &cluster,
        problems: &summary.problems,
        stopped: None,
        explanation: Err("not running".to_owned()),
        abort: None,
        verbose,
    };
    view.render(ColorMode::Disabled)
}

fn status_of(snapshot: &str) -> String {
    let observed = &scenario::parse_snapshot(snapshot).unwrap();
    let judgement = judge(observed);
    let mut why = judgement.why.clone();
    if let Plan::Wait(blocker) | Plan::NeedsHuman(blocker) = plan(observed, &judgement)
        && !why.starts_with(blocker.as_str())
    {
        why.extend([" · ", blocker.as_str()]);
    }
    let conditions = conditions::conditions(observed, &judgement).into_iter().map(|it| {
        json!({"type": it.kind, "status": it.status_str(), "reason": it.reason, "message": it.message,
            "lastTransitionTime": now()})
    });
    let instances = conditions::instance_reports(observed)
        .into_iter()
        .map(|it| {
            let message = Some(it.message).filter(|it| !it.is_empty());
            json!({"name": observed.name(it.ordinal), "situation": it.situation, "message": message,
            "mysqlVersion": "9.7.1"})
        });
    let mut cluster = fixtures::cluster("shop", judgement.situation.as_str(), &[]);
    cluster["spec"]["replicas"] = json!(observed.spec.replicas);
    cluster["status"]["why"] = json!(why);
    cluster["status"]["conditions"] = conditions.collect();
    cluster["status"]["instances"] = instances.collect();
    render(cluster, &Feed::default(), false)
}

fn scenarios() -> impl Iterator<Item = String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../core/tests/scenarios");
    let list = |folder: &Path| folder.read_dir().unwrap().map(|it| it.unwrap().path());
    let files: Vec<_> = list(&folder).flat_map(|it| list(&it)).collect();
    let texts = files
        .into_iter()
        .map(|it| std::fs::read_to_string(it).unwrap());
    texts.map(|it| it.split_once("\n---\n").unwrap().0.to_owned())
}

#[test]
fn an_offline_cluster_without_pods_has_no_unreachable_primary() {
    let text = status_of(
        "spec: replicas=1 mode=offline\nrecord: v=2 e=1 primary=0/a k=0\nshop-0: nopod\n",
    );
    assert!(
        text.contains("offline") && !text.contains("unreachable"),
        "{text}"
    );
}

#[test]
fn three_instances_take_few_words_and_repeat_no_sentence() {
    let has_three = |it: &String| scenario::parse_snapshot(it).unwrap().spec.replicas == 3;
    let mut texts: Vec<String> = scenarios()
        .filter(has_three)
        .map(|it| status_of(&it))
        .collect();
    for text in &texts {
        let mut said = BTreeSet::new();
        assert!(
            text.lines().flat_map(sentences).all(|it| said.insert(it)),
            "{text}"
        );
        assert!(
            !text.contains("nothing to do") && !text.contains("  wait"),
            "{text}"
        );
    }
    let words = |text: &String| text.split_whitespace().count();
    texts.sort_by_key(words);
    let [median, long] = [50, 95].map(|percent| &texts[texts.len() * percent / 100]);
    eprintln!(
        "{} scenarios; median {}, 95th percentile {}",
        texts.len(),
        words(median),
        words(long)
    );
    assert!(
        texts.len() > 400 && words(long) <= WORDS_MAX,
        "{}",
        texts[texts.len() * 94 / 100..].concat()
    );
}

#[test]
fn an_image_that_cannot_be_pulled_is_named_once() {
    let pod =
        r#"noagent never-served trouble="Back-off pulling image no:1" reason=ImagePullBackOff"#;
    let text = status_of(&format!(
        "record: v=0 e=0 k=0\nshop-0: {pod}\nshop-1: {pod}\nshop-2: {pod}"
    ));
    assert_eq!(text.matches("no:1").count(), 1, "{text}");
    assert!(
        text.contains("shop-0 (like shop-1 and shop-2) is not running.")
            && text.contains("Correct or revert spec.image."),
        "{text}"
    );
}

#[test]
fn a_healthy_single_instance_is_described_in_plain_words() {
    let text = status_of(
        "spec: replicas=1\nrecord: v=2 e=1 primary=0/a k=0\n\
         shop-0: running=a executed=a:1-10 writes end=2:500 role=primary",
    );
    assert!(
        text.starts_with("shop in db: healthy\n\nshop-0 is the only instance."),
        "{text}"
    );
    assert!(
        !["epoch", "HA record", "semi-sync", "impact"]
            .iter()
            .any(|it| text.contains(it)),
        "{text}"
    );
}

#[test]
fn a_demoted_cluster_names_the_command_that_promotes_its_peer() {
    let texts = scenarios().map(|it| status_of(&it));
    let demoted: Vec<String> = texts
        .filter(|it| it.contains("demoted and read-only"))
        .collect();
    let has_command = |it: &String| it.contains("`kubectl katazuke move shop --namespace db");
    assert!(
        !demoted.is_empty() && demoted.iter().all(has_command),
        "{demoted:#?}"
    );
}

#[test]
fn the_headline_names_failing_logins_and_a_terminating_namespace() {
    let logins = [
        api::LOGINS_SUCCEED,
        "False",
        "LoginsFailing",
        "Logins fail.",
    ];
    let cluster = fixtures::cluster("shop", "Healthy", &[logins]);
    let text = render(cluster.clone(), &Feed::default(), false);
    assert!(
        text.starts_with("shop in db: application logins fail\n"),
        "{text}"
    );
    let namespace = json!({"metadata": {"name": "db", "deletionTimestamp": now()}});
    let entry = (
        (String::new(), "db".to_owned()),
        serde_json::from_value(namespace).unwrap(),
    );
    let namespaces = Feed {
        objects: Some([entry].into()),
        failure: None,
    };
    let text = render(cluster, &namespaces, false);
    assert!(
        text.starts_with("shop in db: namespace terminating\n"),
        "{text}"
    );
}

#[test]
fn only_an_outage_hides_stalled_archiving_and_nothing_hides_an_overdue_backup() {
    for (situation, available, shows_archiving) in [
        ("Degraded", "True", true),
        ("Paused", "True", true),
        ("NoPrimary", "False", false),
    ] {
        let conditions = [
            ["Available", available, situation, "Details."],
            ["Archiving", "False", "MySQLError", "No archive."],
            ["BackedUp", "False", "Overdue", "No backup."],
        ];
        let cluster = fixtures::cluster("shop", situation, &conditions);
        let text = render(cluster, &Feed::default(), false);
        assert_eq!(
            (text.contains("No archive."), text.contains("No backup.")),
            (shows_archiving, true),
            "{text}"
        );
    }
}

#[test]
fn says_that_a_deletion_is_stuck() {
    let mut cluster = fixtures::cluster("shop", "Deleting", &[]);
    cluster["metadata"]["deletionTimestamp"] = json!("2026-12-24T11:00:00Z");
    let text = render(cluster, &Feed::default(), false);
    assert!(text.contains("has not finished after 10 minutes"), "{text}");
}

#[test]
fn names_what_a_drain_waits_for() {
    for (limit_reached, expected) in [
        (
            false,
            "blocked since 2027-01-01T00:00:00Z, for at most 10m: shop-1 is behind.",
        ),
        (
            true,
            "but allowed after spec.maxDrainWait (10m): shop-1 is behind.",
        ),
    ] {
        let mut cluster = fixtures::cluster("shop", "Degraded", &[]);
        cluster["spec"]["maxDrainWait"] = json!("10m");
        cluster["status"]["disruption"] = json!({
            "since": "2027-01-01T00:00:00Z", "reason": "ReplicaBehind",
            "message": "shop-1 is behind.", "limitReached": limit_reached,
        });
        let text = render(cluster, &Feed::default(), true);
        assert!(text.contains(expected), "{text}");
    }
}
