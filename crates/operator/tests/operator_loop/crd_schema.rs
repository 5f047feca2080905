//! The operator does not act on an HA record that an outdated CRD or an admission policy would
//! alter.

use std::time::Duration;

use serde_json::json;

use crate::clusters::{
    SETTLE_TIME, WAIT_TIMEOUT, assert_idle, event_messages, healthy_shop, start_healthy_cluster,
};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

const OPENAPI_PATH: &str = "apis/mysql.katazuke.dev/v1alpha1";

/// Installs the CRD schema, optionally without one field of `status` or `status.ha`.
pub(crate) fn install_schema(env: &TestEnv, without: Option<&str>) {
    let crd = serde_json::to_value(api::crd()).unwrap();
    let mut schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone();
    let status = &mut schema["properties"]["status"]["properties"];
    if let Some(field) = without {
        let parent = match status.get(field) {
            Some(_) => status,
            None => &mut status["ha"]["properties"],
        };
        assert!(parent.as_object_mut().unwrap().remove(field).is_some());
    }
    let document = json!({
        "metadata": {"name": OPENAPI_PATH},
        "components": {"schemas": {"MySQLCluster": schema}},
    });
    env.api.delete(fake_api::schema::PLURAL, OPENAPI_PATH);
    env.api.put("v3", fake_api::schema::PLURAL, document);
}

/// Requests a switchover, which must be written to the HA record before it starts. Asserts that
/// `status.why` and an Event report the failed write, and that retries back off.
async fn assert_switchover_blocked(env: &TestEnv, words: &[&str]) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/switchover"] = json!("r-1");
    });
    let is_reported = |env: &TestEnv| {
        let why = env.status("shop")["why"].to_string();
        words.iter().all(|word| why.contains(word))
    };
    env.wait_for("status.why reports the failed write", is_reported)
        .await;
    let before = env.api.writes().len();
    env.advance(Duration::from_mins(1)).await;
    let writes = env.api.writes().split_off(before);
    let records = writes.iter().filter(|write| write.ends_with(" ha")).count();
    assert!((10..=40).contains(&records), "{records}: {writes:#?}");
    assert!(is_reported(env));
    let events = event_messages(env, "ActionFailed");
    let has_all_words = |event: &String| words.iter().all(|word| event.contains(word));
    assert!(events.iter().any(has_all_words), "{events:#?}");
}

async fn wait_for_switchover(env: &TestEnv) {
    let is_done =
        |env: &TestEnv| env.status("shop")["lastSwitchover"].is_object() && env.is_healthy("shop");
    env.wait_for("the switchover is done", is_done).await;
}

#[tokio::test(start_paused = true)]
async fn outdated_crd_blocks_record_write_and_is_reported() {
    let (env, process) = healthy_shop(60, 3).await;
    env.advance(SETTLE_TIME).await;
    let record = env.status("shop")["ha"].clone();
    install_schema(&env, Some("transition"));
    assert_switchover_blocked(
        &env,
        &["lacks status.ha.transition, so", "deploy/00-crd.yaml"],
    )
    .await;
    assert_eq!(env.status("shop")["ha"], record);
    let series = r#"errors_total{step="act",reason="WriteRecord"}"#;
    assert!(process.metrics.encode().contains(series));

    install_schema(&env, None);
    wait_for_switchover(&env).await;
}

#[tokio::test(start_paused = true)]
async fn mutated_record_is_reported_and_retried_with_backoff() {
    let (env, _process) = healthy_shop(61, 3).await;
    env.advance(SETTLE_TIME).await;
    env.api.with_store(|store| {
        store.admission = Some(|plural, object| {
            if plural == "mysqlclusters"
                && let Some(record) = object["status"]["ha"].as_object_mut()
            {
                record.remove("transition");
            }
        });
    });
    assert_switchover_blocked(&env, &["admission webhook or policy modified status.ha"]).await;
    env.api.with_store(|store| store.admission = None);
    wait_for_switchover(&env).await;
}

#[tokio::test(start_paused = true)]
async fn a_crd_without_the_backup_state_causes_no_writes_at_rest() {
    let env = TestEnv::new(63, &[("shop", 3)]);
    install_schema(&env, Some("backupState"));
    let _process = start_healthy_cluster(&env, "shop", 3).await;
    assert!(env.status("shop")["backupState"].is_null());
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn outdated_crd_blocks_leader_election() {
    let env = TestEnv::new(62, &[("shop", 1)]);
    install_schema(&env, Some("notStrict"));
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
    let process = OperatorProcess::start(&env, "operator-a", 0);
    env.advance(WAIT_TIMEOUT).await;
    assert_eq!(env.api.all("leases"), Vec::<serde_json::Value>::new());
    assert_eq!(env.api.writes_and_events(), [] as [String; 0]);
    let series = r#"errors_total{step="lead",reason="DefinitionOlder"}"#;
    assert!(process.metrics.encode().contains(series));

    install_schema(&env, None);
    let is_healthy = |env: &TestEnv| env.is_healthy("shop");
    env.wait_for(
        "the operator is elected and the cluster is Healthy",
        is_healthy,
    )
    .await;
}
