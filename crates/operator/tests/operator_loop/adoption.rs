//! When the status of a running cluster is lost or restored from an older copy, the operator takes
//! no action. The command in `status.why` rebuilds the HA record from the agents' state (R4).

use std::time::Duration;

use katazuke_core::Ordinal;
use manifests::labels::SWITCHOVER;
use serde_json::{Value, json};

use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

const WAIT_TIMEOUT: Duration = Duration::from_mins(2);
/// Time for status messages to stabilize.
const SETTLE_TIME: Duration = Duration::from_secs(12);
/// Longer than any timer that could cause a spurious write.
const IDLE_PERIOD: Duration = Duration::from_secs(130);
const ADOPT_ANNOTATION: &str = "mysql.katazuke.dev/adopt";

fn annotate(env: &TestEnv, key: &str, value: &str) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"][key] = json!(value);
    });
}

fn record(env: &TestEnv) -> Value {
    env.status("shop")["ha"].clone()
}

fn acknowledged_writes(env: &TestEnv) -> u128 {
    env.with_model("shop", |model| model.acknowledged())
}

/// Overwrites the cluster's status, as a restore from an older copy does.
fn overwrite_status(env: &TestEnv, status: &Value) {
    let mut simulation = env.simulation.lock().unwrap();
    simulation.status_restored.insert("shop".to_owned());
    drop(simulation);
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["status"] = status.clone();
    });
}

/// The annotation value from the adopt command in `status.why`.
fn offered_adoption(env: &TestEnv) -> Option<String> {
    let why = env.status("shop")["why"].as_str()?.to_owned();
    let (_, rest) = why.split_once(&format!("{ADOPT_ANNOTATION}='"))?;
    let (value, _) = rest.split_once('\'')?;
    Some(value.to_owned())
}

fn is_status_behind(env: &TestEnv) -> bool {
    env.status("shop")["situation"] == "StatusBehind"
}

/// Starts three instances and switches over once. Also returns the status from before the
/// switchover, which names the former primary.
async fn cluster_after_switchover(seed: u64) -> (TestEnv, OperatorProcess, Value) {
    let env = TestEnv::new(seed, &[("shop", 3)]);
    let process = OperatorProcess::start(&env, "operator-a", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    env.wait_until("the cluster is Healthy", WAIT_TIMEOUT, |env| {
        env.is_healthy("shop")
    })
    .await;
    env.advance(SETTLE_TIME).await;
    let before = env.status("shop");
    let first = env.primary("shop").unwrap();
    let next = Ordinal((first.0 + 1) % 3);
    annotate(&env, SWITCHOVER, &format!("monday to={next}"));
    env.wait_until("the switchover completes", WAIT_TIMEOUT, |env| {
        env.primary("shop") == Some(next) && env.is_healthy("shop")
    })
    .await;
    env.advance(SETTLE_TIME).await;
    (env, process, before)
}

/// Asserts that the operator changes neither the outdated HA record nor any Pod, and that client
/// writes continue.
async fn assert_no_action(env: &TestEnv) {
    env.wait_until("status.why offers the adopt command", WAIT_TIMEOUT, |env| {
        is_status_behind(env) && offered_adoption(env).is_some()
    })
    .await;
    let lost = record(env);
    let pods = env.api.all("pods");
    let writes = acknowledged_writes(env);
    env.advance(SETTLE_TIME).await;
    assert_eq!(record(env), lost);
    assert_eq!(env.api.all("pods"), pods);
    assert!(
        acknowledged_writes(env) > writes,
        "client writes must continue"
    );
}

/// Runs the adopt command. The new HA record must have the topology of `lost` and a much higher
/// version.
async fn adopt_and_verify(env: &TestEnv, lost: &Value) {
    let value = offered_adoption(env).unwrap();
    annotate(env, ADOPT_ANNOTATION, &value);
    env.wait_until("the cluster is Healthy", WAIT_TIMEOUT, |env| {
        env.is_healthy("shop")
    })
    .await;
    let adopted = record(env);
    for field in ["epoch", "primary", "k", "ackers", "watermark"] {
        assert_eq!(adopted[field], lost[field], "{field}");
    }
    assert!(adopted["version"].as_u64() > lost["version"].as_u64().map(|version| version + 1000));
    assert_eq!(
        adopted["adopted"],
        Value::Null,
        "the HA record must be usable for failover proofs again"
    );
    let events = env.api.all("events");
    let cluster_events = events
        .iter()
        .filter(|event| event["regarding"]["name"] == "shop");
    let event_count = |reason: &str| {
        cluster_events
            .clone()
            .filter(|event| event["reason"] == reason)
            .count()
    };
    assert_eq!(
        (
            event_count("ClusterBootstrapped"),
            event_count("ConsentHandled")
        ),
        (1, 1)
    );
    assert_eq!(
        adopted["handledConsents"],
        json!([format!("adopt {value}")])
    );
    env.with_model("shop", sim::SimulatedCluster::stop_writing);
    env.advance(SETTLE_TIME).await;
    let writes = env.api.writes_and_events();
    env.advance(IDLE_PERIOD).await;
    let later = env.api.writes_and_events();
    assert_eq!(later[writes.len()..], [] as [String; 0]);
    assert_eq!(
        record(env)["primary"],
        lost["primary"],
        "the switchover request must not run again"
    );
    env.with_model("shop", sim::SimulatedCluster::check_final_state);
    assert_eq!(env.violation(), None);
}

#[tokio::test(start_paused = true)]
async fn offered_command_recovers_outdated_status() {
    for seed in 0..3 {
        let (env, _process, before) = cluster_after_switchover(seed).await;
        let lost = record(&env);
        overwrite_status(&env, &before);
        assert_no_action(&env).await;
        adopt_and_verify(&env, &lost).await;
    }
}

#[tokio::test(start_paused = true)]
async fn offered_command_recovers_deleted_status() {
    for seed in 3..6 {
        let (env, process, _before) = cluster_after_switchover(seed).await;
        let lost = record(&env);
        overwrite_status(&env, &Value::Null);
        assert_no_action(&env).await;
        // The behavior does not depend on in-memory state, so a new leader also takes no action.
        drop(process);
        let _process = OperatorProcess::start(&env, "operator-b", 0);
        assert_no_action(&env).await;
        adopt_and_verify(&env, &lost).await;
    }
}

#[tokio::test(start_paused = true)]
async fn no_adoption_or_failover_while_agent_is_unreachable() {
    let (env, _process, before) = cluster_after_switchover(7).await;
    let lost = record(&env);
    let primary = env.primary("shop").unwrap();
    let other = format!("shop-{}", (primary.0 + 1) % 3);
    let set_unresponsive = |unresponsive: bool| {
        let mut simulation = env.simulation.lock().unwrap();
        if unresponsive {
            simulation.unresponsive.insert(other.clone())
        } else {
            simulation.unresponsive.remove(&other)
        };
    };
    set_unresponsive(true);
    overwrite_status(&env, &before);
    let names_unreachable_instance = |env: &TestEnv| {
        let why = env.status("shop")["why"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        is_status_behind(env) && why.contains(&format!("{other} is unreachable ("))
    };
    // Open connections ignore `unresponsive`, so restart the agent to force a reconnect.
    let ordinal = Ordinal((primary.0 + 1) % 3);
    env.with_model("shop", |model| model.lose_power(ordinal, 3_000));
    env.wait_until(
        "status.why names the unreachable instance",
        WAIT_TIMEOUT,
        names_unreachable_instance,
    )
    .await;
    assert_eq!(offered_adoption(&env), None);
    env.with_model("shop", |model| model.kill_mysqld(primary));
    env.advance(SETTLE_TIME).await;
    assert_eq!(record(&env), before["ha"]);
    set_unresponsive(false);
    env.wait_until("status.why offers the adopt command", WAIT_TIMEOUT, |env| {
        offered_adoption(env).is_some()
    })
    .await;
    let value = offered_adoption(&env).unwrap();
    annotate(&env, ADOPT_ANNOTATION, &value);
    env.wait_until("the cluster is Healthy", WAIT_TIMEOUT, |env| {
        env.is_healthy("shop")
    })
    .await;
    assert_eq!(
        record(&env)["primary"]["uuid"],
        lost["primary"]["uuid"],
        "the same server must resume as the primary"
    );
    assert_eq!(env.violation(), None);
}
