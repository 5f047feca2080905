//! The operator does not act on an HA record that an outdated CRD or an admission policy would
//! alter.

use std::time::Duration;

use serde_json::json;

use crate::clusters::{LONG, SETTLES, begin, told};
use crate::fake::life::Life;
use crate::fake::scene::Scene;

const PUBLISHED: &str = "apis/mysql.katazuke.dev/v1alpha1";

/// Somebody applies a definition whose record lacks a field.
fn define(scene: &Scene, without: Option<&str>) {
    let crd = serde_json::to_value(api::crd()).unwrap();
    let mut schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone();
    let record = &mut schema["properties"]["status"]["properties"]["ha"]["properties"];
    if let Some(field) = without {
        assert!(record.as_object_mut().unwrap().remove(field).is_some());
    }
    let document = json!({
        "metadata": {"name": PUBLISHED},
        "components": {"schemas": {"MySQLCluster": schema}},
    });
    scene.api.delete(fake_api::definition::PLURAL, PUBLISHED);
    scene.api.put("v3", fake_api::definition::PLURAL, document);
}

/// A switchover, which is recorded first, does not begin; `why` says so, and the record is
/// not written without a pause.
async fn waits_because(scene: &Scene, words: &[&str]) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/switchover"] = json!("r-1");
    });
    let said = |scene: &Scene| {
        let why = scene.status("shop")["why"].to_string();
        words.iter().all(|word| why.contains(word))
    };
    scene.until("why says it", LONG, said).await;
    let before = scene.api.writes().len();
    scene.pass(Duration::from_mins(1)).await;
    let writes = scene.api.writes().split_off(before);
    let records = writes.iter().filter(|write| write.ends_with(" ha")).count();
    assert!((10..=40).contains(&records), "{records}: {writes:#?}");
    assert!(said(scene));
    let events = told(scene, "ActionFailed");
    let is_whole = |event: &String| words.iter().all(|word| event.contains(word));
    assert!(events.iter().any(is_whole), "{events:#?}");
}

async fn hands_over(scene: &Scene) {
    let is_done = |scene: &Scene| {
        scene.status("shop")["lastSwitchover"].is_object() && scene.is_healthy("shop")
    };
    scene.until("the switchover is done", LONG, is_done).await;
}

#[tokio::test(start_paused = true)]
async fn a_record_that_would_lose_a_field_is_not_written_and_what_to_apply_is_said() {
    let scene = Scene::new(60, &[("shop", 3)]);
    let life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    let record = scene.status("shop")["ha"].clone();
    define(&scene, Some("transition"));
    waits_because(
        &scene,
        &["lacks status.ha.transition, so", "deploy/00-crd.yaml"],
    )
    .await;
    assert_eq!(scene.status("shop")["ha"], record);
    let counted = r#"errors_total{step="act",reason="WriteRecord"}"#;
    assert!(life.metrics.text().contains(counted));

    define(&scene, None);
    hands_over(&scene).await;
}

#[tokio::test(start_paused = true)]
async fn a_policy_that_rewrites_the_record_is_told_and_not_fought_without_a_pause() {
    let scene = Scene::new(61, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    scene.api.with(|store| {
        store.admission = Some(|plural, object| {
            if plural == "mysqlclusters"
                && let Some(record) = object["status"]["ha"].as_object_mut()
            {
                record.remove("transition");
            }
        });
    });
    waits_because(&scene, &["admission webhook or policy modified status.ha"]).await;
    scene.api.with(|store| store.admission = None);
    hands_over(&scene).await;
}

#[tokio::test(start_paused = true)]
async fn an_operator_does_not_begin_to_lead_before_the_definition_knows_its_record() {
    let scene = Scene::new(62, &[("shop", 1)]);
    define(&scene, Some("notStrict"));
    scene.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
    let life = Life::begin(&scene, "operator-a", 0);
    scene.pass(LONG).await;
    assert_eq!(scene.api.all("leases"), Vec::<serde_json::Value>::new());
    assert_eq!(scene.api.writes_and_events(), [] as [String; 0]);
    let counted = r#"errors_total{step="lead",reason="DefinitionOlder"}"#;
    assert!(life.metrics.text().contains(counted));

    define(&scene, None);
    let is_healthy = |scene: &Scene| scene.is_healthy("shop");
    scene.until("it leads", LONG, is_healthy).await;
}
