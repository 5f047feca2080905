//! The primary Service during a change of primary, also if an admission webhook refuses updates.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_api::fault::Fault;
use katazuke_core::record::Ordinal;
use manifests::labels::{ORDINAL, ROLE, SWITCHOVER};
use serde_json::{Value, json};

use crate::clusters::{assert_idle, healthy_shop};
use crate::fake::test_env::{NAMESPACE, TestEnv};
use crate::settings::update_spec;

/// The message with which the fake API server refuses a request.
const REFUSAL: &str = "refused by the test";

fn refuse_writes(env: &TestEnv, plurals: &'static [&'static str]) {
    env.api.set_faults(Some(Box::new(move |call| {
        (call.is_write() && plurals.contains(&call.plural)).then_some(Fault::Reject(500))
    })));
}

fn primary_service(env: &TestEnv) -> Value {
    env.api.get("services", NAMESPACE, "shop-primary").unwrap()
}

/// The Pods that the primary Service selects.
fn selected(env: &TestEnv) -> Vec<Value> {
    let service = primary_service(env);
    let selector = service["spec"]["selector"].as_object().unwrap();
    let mut pods = env.api.all("pods");
    pods.retain(|pod| {
        let labels = &pod["metadata"]["labels"];
        selector.iter().all(|(key, value)| labels[key] == *value)
    });
    pods.iter()
        .map(|pod| pod["metadata"]["name"].clone())
        .collect()
}

async fn wait_for_route_to_successor(env: &TestEnv, former: Ordinal) -> Ordinal {
    let is_routed = |env: &TestEnv| {
        env.primary("shop").is_some_and(|primary| primary != former)
            && selected(env) == [env.status("shop")["primary"].clone()]
            && env.condition("shop", "Available")["status"] == "True"
    };
    let description = "the Service selects only the new primary";
    env.wait_until(description, Duration::from_secs(10), is_routed)
        .await;
    env.primary("shop").unwrap()
}

fn reports(env: &TestEnv, words: &str) -> bool {
    env.status("shop")["why"].as_str().unwrap().contains(words)
}

fn count_events(env: &TestEnv, reason: &str) -> usize {
    let events = env.api.all("events");
    let is_match =
        |it: &&Value| it["reason"] == reason && it["regarding"]["kind"] == "MySQLCluster";
    events.iter().filter(is_match).count()
}

/// Every set of Pods that the primary Service has selected, in order.
fn selection_history(env: &TestEnv) -> Vec<Vec<String>> {
    let mut objects = BTreeMap::new();
    let mut history = Vec::new();
    env.api.with_store(|store| {
        for object in store.history.iter().map(|change| &change.object) {
            let key = ["/kind", "/metadata/name"].map(|at| object.pointer(at).unwrap().to_string());
            objects.insert(key, object.clone());
            let is_primary =
                |it: &&Value| it["kind"] == "Service" && it["metadata"]["name"] == "shop-primary";
            let Some(service) = objects.values().find(is_primary) else {
                continue;
            };
            let selector = service["spec"]["selector"].as_object().unwrap();
            let pods = objects
                .values()
                .filter(|it| it["kind"] == "Pod")
                .map(|it| &it["metadata"]);
            let selected = pods.filter(|pod| {
                selector
                    .iter()
                    .all(|(key, value)| pod["labels"][key] == *value)
            });
            history.push(
                selected
                    .map(|pod| pod["name"].as_str().unwrap().to_owned())
                    .collect(),
            );
        }
    });
    history.dedup();
    history
}

#[tokio::test(start_paused = true)]
async fn each_promotion_replaces_the_endpoint_in_one_step() {
    for replicas in [2, 3] {
        let (env, _process) = healthy_shop(40, replicas).await;
        let selector = primary_service(&env)["spec"]["selector"].clone();
        let mut primaries = vec![env.primary("shop").unwrap()];
        env.api.change("mysqlclusters", "shop", |shop| {
            shop["metadata"]["annotations"][SWITCHOVER] = json!("r-1");
        });
        primaries.push(wait_for_route_to_successor(&env, primaries[0]).await);
        env.wait_for_healthy("shop").await;
        if replicas == 3 {
            env.with_model("shop", |model| model.kill_mysqld(primaries[1]));
            primaries.push(wait_for_route_to_successor(&env, primaries[1]).await);
            env.wait_for_healthy("shop").await;
        }
        let expected: Vec<_> = primaries
            .iter()
            .map(|it| vec![format!("shop-{it}")])
            .collect();
        assert_eq!(selection_history(&env)[1..], expected);
        assert_eq!(primary_service(&env)["spec"]["selector"], selector);
        assert_idle(&env).await;
        assert_eq!(count_events(&env, "WritersLed"), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn labels_route_while_only_service_updates_are_refused() {
    let (env, _process) = healthy_shop(43, 3).await;
    let first = env.primary("shop").unwrap();
    refuse_writes(&env, &["services"]);
    env.with_model("shop", |model| model.kill_mysqld(first));
    wait_for_route_to_successor(&env, first).await;
    env.wait_for_healthy("shop").await;
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn service_follows_the_primary_while_pod_updates_are_refused() {
    let (env, _process) = healthy_shop(41, 3).await;
    let selector = primary_service(&env)["spec"]["selector"].clone();
    let first = env.primary("shop").unwrap();
    refuse_writes(&env, &["pods"]);
    let before = env.api.writes().len();

    env.with_model("shop", |model| model.kill_mysqld(first));
    let second = wait_for_route_to_successor(&env, first).await;
    // Only the labels are left to report once the former primary has rejoined.
    env.wait_for("the status names the cause", |env| {
        reports(env, "by its ordinal") && reports(env, REFUSAL)
    })
    .await;
    assert_eq!(count_events(&env, "WritersLed"), 1);
    let mut writes = env.api.writes().split_off(before);
    writes.retain(|write| write.contains("services/"));
    assert_eq!(writes, ["PATCH services/shop-primary katazuke/services"]);

    let template = json!({"primaryService": {"annotations": {"team": "shop"}}});
    update_spec(&env, &template);
    env.wait_for("the Service is annotated", |env| {
        primary_service(env)["metadata"]["annotations"]["team"] == "shop"
    })
    .await;
    env.api.with_store(|store| {
        let mut versions = store.history.iter().map(|change| &change.object);
        let annotated = versions.find(|it| it["metadata"]["annotations"]["team"] == "shop");
        let selector = &annotated.unwrap()["spec"]["selector"];
        assert_eq!(selector[ORDINAL], second.to_string());
        assert_eq!(selector[ROLE], Value::Null);
    });

    let third = (0..3).map(Ordinal).find(|it| ![first, second].contains(it));
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"][SWITCHOVER] = json!(format!("r-1 to={}", third.unwrap()));
    });
    assert_eq!(Some(wait_for_route_to_successor(&env, second).await), third);

    env.api.set_faults(None);
    env.wait_for_healthy("shop").await;
    assert_eq!(primary_service(&env)["spec"]["selector"], selector);
    assert_idle(&env).await;
    assert_eq!(env.violation(), None);
}

#[tokio::test(start_paused = true)]
async fn cluster_is_unavailable_while_service_updates_are_refused_too() {
    let (env, _process) = healthy_shop(42, 3).await;
    let first = env.primary("shop").unwrap();
    refuse_writes(&env, &["pods", "services"]);

    env.with_model("shop", |model| model.kill_mysqld(first));
    env.wait_for("the status names the cause", |env| {
        reports(env, "does not select its Pod") && reports(env, REFUSAL)
    })
    .await;
    for kind in ["Available", "Ready"] {
        assert_eq!(env.condition("shop", kind)["status"], "False", "{kind}");
    }

    refuse_writes(&env, &["pods"]);
    wait_for_route_to_successor(&env, first).await;
}
