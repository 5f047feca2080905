//! mysqld validates `spec.config` before the operator restarts any instance.

use std::time::Duration;

use fake_api::fault::Fault;
use serde_json::{Value, json};

use crate::clusters::{
    IDLE_PERIOD, SETTLE_TIME, WAIT_TIMEOUT, assert_idle, event_messages, start_healthy_cluster,
    uids,
};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

fn configure(env: &TestEnv, settings: &Value) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["config"] = settings.clone();
    });
}

/// Neither instance is on a Pod that was there before.
fn both_pods_replaced(env: &TestEnv, before: &[Value]) -> bool {
    let now = uids(env, "pods");
    now.len() == 2 && now.iter().all(|uid| !before.contains(uid)) && env.is_healthy("shop")
}

fn is_config_rejected(env: &TestEnv) -> bool {
    let reconciled = env.condition("shop", "Reconciled");
    let message = reconciled["message"].to_string();
    reconciled["reason"] == "SpecRefused" && message.contains("unknown variable")
}

#[tokio::test(start_paused = true)]
async fn only_valid_config_triggers_rollout() {
    let env = TestEnv::new(50, &[("shop", 2)]);
    let _process = start_healthy_cluster(&env, "shop", 2).await;
    env.advance(SETTLE_TIME).await;
    let pods = uids(&env, "pods");
    configure(&env, &json!({"max_conections": "50"}));
    env.wait_until("the typo is said", WAIT_TIMEOUT, is_config_rejected)
        .await;
    assert_idle(&env).await;
    assert_eq!(uids(&env, "pods"), pods);

    configure(&env, &json!({"max_connections": "50"}));
    let is_new = |env: &TestEnv| both_pods_replaced(env, &pods);
    env.wait_until("all have the new one", WAIT_TIMEOUT * 2, is_new)
        .await;
}

/// Nobody is there to be asked once more; what mysqld said holds.
#[tokio::test(start_paused = true)]
async fn config_stays_rejected_while_offline() {
    let env = TestEnv::new(51, &[("shop", 2)]);
    let _process = start_healthy_cluster(&env, "shop", 2).await;
    configure(&env, &json!({"max_conections": "50"}));
    env.wait_until("the typo is said", WAIT_TIMEOUT, is_config_rejected)
        .await;
    for offline in [true, false] {
        env.api.change("mysqlclusters", "shop", |shop| {
            shop["spec"]["offline"] = json!(offline);
        });
        let is_so = |env: &TestEnv| match offline {
            true => uids(env, "pods").is_empty(),
            false => env.is_healthy("shop"),
        };
        env.wait_until("offline, and back", WAIT_TIMEOUT, is_so)
            .await;
        env.advance(SETTLE_TIME).await;
        let map = env.api.get("configmaps", NAMESPACE, "shop-config");
        let data = map.unwrap()["data"].to_string();
        assert!(!data.contains("max_conections"), "{data}");
        assert!(is_config_rejected(&env));
    }
}

/// Longer than an agent is waited for.
const AGENT_OUTAGE_DURATION: Duration = Duration::from_secs(7);

/// It has no links to any agent yet, and nobody told it what mysqld said.
#[tokio::test(start_paused = true)]
async fn config_stays_rejected_after_leader_change() {
    let env = TestEnv::new(52, &[("shop", 2)]);
    let process = start_healthy_cluster(&env, "shop", 2).await;
    configure(&env, &json!({"max_conections": "50"}));
    env.wait_until("the typo is said", WAIT_TIMEOUT, is_config_rejected)
        .await;
    let pods = uids(&env, "pods");
    drop(process);
    let all = ["shop-0", "shop-1"].map(str::to_owned);
    env.simulation.lock().unwrap().unresponsive.extend(all);
    let _next = OperatorProcess::start(&env, "operator-b", 1);
    env.advance(AGENT_OUTAGE_DURATION).await;
    env.simulation.lock().unwrap().unresponsive.clear();
    env.advance(WAIT_TIMEOUT).await;
    assert_eq!(uids(&env, "pods"), pods);
    assert!(env.is_healthy("shop") && is_config_rejected(&env));
}

/// A digest instead of a tag, as policies that verify images write it.
fn rewrite_images_to_digests(env: &TestEnv) {
    env.api.with_store(|store| {
        store.admission = Some(|plural, object| {
            if plural != "pods" {
                return;
            }
            let image = &mut object["spec"]["containers"][0]["image"];
            let there = image.as_str().unwrap_or_default().to_owned();
            if !there.contains('@') {
                *image = json!(format!("mirror/{there}@sha256:1f"));
            }
        });
    });
}

#[tokio::test(start_paused = true)]
async fn validates_config_when_admission_rewrites_images() {
    let env = TestEnv::new(53, &[("shop", 2)]);
    rewrite_images_to_digests(&env);
    let _process = start_healthy_cluster(&env, "shop", 2).await;
    env.advance(SETTLE_TIME).await;
    let pods = uids(&env, "pods");
    // Right, and before any instance has it, wrong.
    configure(&env, &json!({"max_connections": "50"}));
    let is_taken = |env: &TestEnv| {
        let map = env.api.get("configmaps", NAMESPACE, "shop-config");
        map.unwrap()["data"].to_string().contains("max_connections")
    };
    env.wait_until("the first is taken", WAIT_TIMEOUT, is_taken)
        .await;
    configure(&env, &json!({"max_conections": "50"}));
    env.wait_until("the typo is said", WAIT_TIMEOUT, is_config_rejected)
        .await;
    let have_it = |env: &TestEnv| both_pods_replaced(env, &pods);
    env.wait_until("all have the first", WAIT_TIMEOUT * 2, have_it)
        .await;
    assert_idle(&env).await;
    assert!(is_config_rejected(&env));
}

#[tokio::test(start_paused = true)]
async fn unvalidated_config_emits_event() {
    let env = TestEnv::new(54, &[("shop", 1)]);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["image"] = json!("mysql:9.8");
        shop["spec"]["config"] = json!({"max_connections": "50"});
    });
    let said = |env: &TestEnv| {
        let all = event_messages(env, "SettingsNotTried");
        all.iter().any(|note| note.contains("mysql:9.8"))
    };
    env.wait_until("that is told", WAIT_TIMEOUT, said).await;
    env.advance(WAIT_TIMEOUT).await;
    assert_eq!(event_messages(&env, "SettingsNotTried").len(), 1);
}

/// Whoever is restarted reads what is there, and would never be restarted again.
#[tokio::test(start_paused = true)]
async fn rollout_waits_for_config_map_update() {
    let env = TestEnv::new(55, &[("shop", 2)]);
    let process = start_healthy_cluster(&env, "shop", 2).await;
    env.advance(SETTLE_TIME).await;
    let pods = uids(&env, "pods");
    env.api.set_faults(Some(Box::new(|call| {
        (call.is_write() && call.name == "shop-config").then_some(Fault::Reject(403))
    })));
    configure(&env, &json!({"max_connections": "50"}));
    env.wait_until("why says that they wait", WAIT_TIMEOUT, is_config_pending)
        .await;
    env.advance(IDLE_PERIOD).await;
    assert_eq!(uids(&env, "pods"), pods);
    drop(process);
    let _next = OperatorProcess::start(&env, "operator-b", 1);
    env.advance(IDLE_PERIOD).await;
    assert_eq!(uids(&env, "pods"), pods, "another leader knows no more");
    assert!(is_config_pending(&env));

    env.api.set_faults(None);
    let is_new = |env: &TestEnv| both_pods_replaced(env, &pods);
    env.wait_until("all have the new one", WAIT_TIMEOUT * 2, is_new)
        .await;
    assert_idle(&env).await;
    assert!(!is_config_pending(&env));
}

fn is_config_pending(env: &TestEnv) -> bool {
    let why = env.status("shop")["why"].to_string();
    why.contains("ConfigMap shop-config does not contain the new spec.config yet")
}

#[tokio::test(start_paused = true)]
async fn config_map_conflict_blocks_rollout_across_leaders() {
    let env = TestEnv::new(56, &[("shop", 2)]);
    let process = start_healthy_cluster(&env, "shop", 2).await;
    env.advance(SETTLE_TIME).await;
    let pods = uids(&env, "pods");
    // Another text while nothing else is wanted: whoever has the mark of the spec keeps it.
    let map = env.api.get("configmaps", NAMESPACE, "shop-config");
    let data = map.unwrap()["data"].clone();
    let there = data["my.cnf"].as_str().unwrap();
    let theirs = json!({"data": {"my.cnf": format!("{there}max_connections = 20\n")}});
    env.apply_as("argocd", "configmaps", "shop-config", &theirs);
    env.advance(SETTLE_TIME).await;
    drop(process);
    let _next = OperatorProcess::start(&env, "operator-b", 1);
    env.advance(WAIT_TIMEOUT).await;
    assert!(!is_config_pending(&env));
    configure(&env, &json!({"max_connections": "50"}));
    env.wait_until("why says that they wait", WAIT_TIMEOUT, is_config_pending)
        .await;
    env.advance(IDLE_PERIOD).await;
    assert_eq!(uids(&env, "pods"), pods);
    assert!(!event_messages(&env, "FieldConflict").is_empty());
}
