//! The PodDisruptionBudget holds evictions while they would cause harm, and never beyond the limit.

use std::time::Duration;

use manifests::labels::{DO_NOT_DISRUPT, SAFE_TO_EVICT, SHARD};
use serde_json::{Value, json};
use wire::{AgentState, MysqldState};

use crate::clusters::{
    SETTLE_TIME, WAIT_TIMEOUT, assert_idle, event_messages, start_healthy_cluster,
};
use crate::crd_schema::install_schema;
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};
use crate::metrics::sample_value;
use crate::settings::update_spec;

const BUDGETS: &str = "poddisruptionbudgets";
/// Far below the resync interval, so only a triggered pass is in time.
const PROMPTLY: Duration = Duration::from_secs(1);

/// Lag that leaves the cluster Healthy.
fn lag(state: &mut AgentState) {
    if let MysqldState::Running { server } = &mut state.mysqld
        && let Some(replication) = &mut server.replication
    {
        replication.lag_seconds = Some(14);
    }
}

fn report(env: &TestEnv, adjust: Option<fn(&mut AgentState)>) {
    env.simulation().adjust_state = adjust;
}

fn budget(env: &TestEnv) -> Value {
    env.api.get(BUDGETS, NAMESPACE, "shop").unwrap_or_default()["spec"].clone()
}

async fn wait_for_budget(env: &TestEnv, count: i32, timeout: Duration) {
    let description = format!("minAvailable is {count}");
    env.wait_until(&description, timeout, |env| {
        budget(env)["minAvailable"] == count
    })
    .await;
}

fn budget_writes(env: &TestEnv) -> usize {
    env.api
        .writes()
        .iter()
        .filter(|it| it.contains(BUDGETS))
        .count()
}

async fn start_held_cluster(env: &TestEnv) -> OperatorProcess {
    let process = start_healthy_cluster(env, "shop", 3).await;
    wait_for_budget(env, 2, WAIT_TIMEOUT).await;
    env.advance(SETTLE_TIME).await;
    report(env, Some(lag));
    wait_for_budget(env, 3, PROMPTLY).await;
    process
}

#[tokio::test(start_paused = true)]
async fn holds_evictions_until_replicas_keep_up() {
    let env = TestEnv::new(1, &[("shop", 3)]);
    let process = start_held_cluster(&env).await;
    assert!(env.is_healthy("shop"));
    assert_eq!(env.status("shop")["disruption"]["reason"], "ReplicaBehind");
    assert_eq!(sample_value(&process, "evictions_held", ""), Some(1.0));
    assert_idle(&env).await;

    let writes = budget_writes(&env);
    for _ in 0..3 {
        report(&env, Some(lag));
        env.advance(Duration::from_secs(5)).await;
        report(&env, None);
        env.advance(Duration::from_secs(10)).await;
    }
    wait_for_budget(&env, 2, Duration::from_secs(5) + PROMPTLY).await;
    assert_eq!(budget_writes(&env), writes + 1);
    assert_eq!(env.status("shop")["disruption"], Value::Null);
    assert_eq!(sample_value(&process, "evictions_held", ""), Some(0.0));
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn new_leader_continues_the_hold_until_its_original_limit() {
    let env = TestEnv::new(2, &[("shop", 3)]);
    let process = start_held_cluster(&env).await;
    let writes = budget_writes(&env);
    update_spec(&env, &json!({"maxDrainWait": "2m"}));
    env.advance(Duration::from_secs(30)).await;
    let mut expected = env.status("shop")["disruption"].clone();
    drop(process);
    // The leader changes during a pause between two batches.
    report(&env, None);
    let process = OperatorProcess::start(&env, "operator-b", 0);
    let is_leading = |_: &TestEnv| sample_value(&process, "evictions_held", "").is_some();
    let takeover = async {
        env.wait_for("a new leader", is_leading).await;
        env.advance(Duration::from_secs(5)).await;
        report(&env, Some(lag));
    };
    tokio::join!(takeover, env.advance(Duration::from_secs(88)));
    assert_eq!(budget_writes(&env), writes);

    wait_for_budget(&env, 2, Duration::from_secs(3) + PROMPTLY).await;
    assert_idle(&env).await;
    expected["limitReached"] = json!(true);
    assert_eq!(env.status("shop")["disruption"], expected);
    assert_eq!(event_messages(&env, "DrainWaitExpired").len(), 1);
    assert_eq!(env.deleted(), [] as [String; 0]);
}

#[tokio::test(start_paused = true)]
async fn long_backup_expires_quietly_and_later_lag_gets_its_own_hold() {
    let env = TestEnv::new(8, &[("shop", 3)]);
    let _process = start_held_cluster(&env).await;
    update_spec(&env, &json!({"maxDrainWait": "30s"}));
    report(
        &env,
        Some(|state| {
            if let MysqldState::Running { server } = &mut state.mysqld {
                server.donating = server.read_only;
            }
        }),
    );
    wait_for_budget(&env, 2, WAIT_TIMEOUT).await;
    env.advance(PROMPTLY).await;
    report(&env, Some(lag));
    env.advance(Duration::from_secs(115)).await;
    assert_eq!(budget(&env)["minAvailable"], 2);
    assert_eq!(event_messages(&env, "DrainWaitExpired"), [] as [String; 0]);
    wait_for_budget(&env, 3, WAIT_TIMEOUT).await;
    assert_eq!(env.status("shop")["disruption"]["reason"], "ReplicaBehind");
}

#[tokio::test(start_paused = true)]
async fn zero_limit_releases_the_budget_but_keeps_the_status() {
    let env = TestEnv::new(3, &[("shop", 3)]);
    let _process = start_held_cluster(&env).await;
    update_spec(&env, &json!({"maxDrainWait": 0}));
    wait_for_budget(&env, 2, PROMPTLY).await;
    env.advance(SETTLE_TIME).await;
    assert_eq!(env.status("shop")["disruption"]["limitReached"], true);
    assert_eq!(event_messages(&env, "DrainWaitExpired"), [] as [String; 0]);
}

#[tokio::test(start_paused = true)]
async fn hold_ends_in_a_cluster_that_is_not_reconciled() {
    let changes: [fn(&mut Value); 6] = [
        |shop| shop["spec"]["paused"] = json!(true),
        |shop| shop["spec"]["offline"] = json!(true),
        |shop| shop["spec"]["replicas"] = json!(3_000_000_000_u64),
        |shop| shop["status"]["ha"]["watermark"] = json!("invalid"),
        |shop| {
            shop["spec"]["image"] = json!("");
            shop["spec"]["maxDrainWait"] = json!("30s");
        },
        |shop| {
            shop["metadata"]["labels"][SHARD] = json!("mistyped");
            shop["spec"]["maxDrainWait"] = json!("30s");
        },
    ];
    let held = {
        let env = TestEnv::new(4, &[("shop", 3)]);
        let _process = start_held_cluster(&env).await;
        env.snapshot()
    };
    for change in changes {
        // The change precedes the operator's start, or follows it.
        for delay in [Duration::ZERO, 2 * SETTLE_TIME] {
            let env = TestEnv::from_snapshot(&held);
            let _process = OperatorProcess::start(&env, "operator-b", 0);
            env.advance(delay).await;
            env.api.change("mysqlclusters", "shop", change);
            wait_for_budget(&env, 2, WAIT_TIMEOUT).await;
            env.advance(SETTLE_TIME).await;
            assert_eq!(budget(&env)["minAvailable"], 2);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn operator_takes_back_a_budget_that_was_deleted_or_released_without_it() {
    let env = TestEnv::new(5, &[("shop", 3)]);
    drop(start_held_cluster(&env).await);
    let patch = json!({"spec": {"minAvailable": 2}});
    env.apply_as("katazuke/manual", BUDGETS, "shop", &patch);
    let _process = OperatorProcess::start(&env, "operator-b", 0);
    wait_for_budget(&env, 3, WAIT_TIMEOUT).await;
    env.api.delete(BUDGETS, "shop");
    wait_for_budget(&env, 3, WAIT_TIMEOUT).await;
    assert_eq!(env.condition("shop", "FieldConflict")["status"], "False");
}

#[tokio::test(start_paused = true)]
async fn budget_that_is_deleted_after_a_field_conflict_is_recreated_whole() {
    let env = TestEnv::new(8, &[("shop", 3)]);
    let _process = start_held_cluster(&env).await;
    let patch = json!({"spec": {"minAvailable": 2}});
    env.apply_as("kubectl-patch", BUDGETS, "shop", &patch);
    let has_conflict = |env: &TestEnv| env.condition("shop", "FieldConflict")["status"] == "True";
    env.wait_for("a field conflict", has_conflict).await;
    env.api.delete(BUDGETS, "shop");
    wait_for_budget(&env, 3, WAIT_TIMEOUT).await;
    env.wait_for("the conflict to end", |env| !has_conflict(env))
        .await;
}

#[tokio::test(start_paused = true)]
async fn outdated_crd_causes_no_hold_and_no_repeated_writes() {
    let env = TestEnv::new(6, &[("shop", 3)]);
    install_schema(&env, Some("disruption"));
    let _process = start_healthy_cluster(&env, "shop", 3).await;
    report(&env, Some(lag));
    assert_idle(&env).await;
    assert_eq!(budget(&env)["minAvailable"], 2);
}

#[tokio::test(start_paused = true)]
async fn standby_cannot_be_evicted_during_its_first_copy() {
    let env = TestEnv::new(7, &[("shop", 3)]);
    report(
        &env,
        Some(|state| {
            if state.instance == "shop-0" && state.highest_revision.version > 0 {
                state.volume = wire::VolumeState::Empty;
                state.job =
                    serde_json::from_value(json!({"kind": "Initialise", "stage": "copying"}))
                        .unwrap();
            }
        }),
    );
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "old", "namespace": NAMESPACE},
        "data": {"user": "dQ==", "password": "cA=="},
    });
    env.api.put("v1", "secrets", secret);
    let source = json!({"host": "old", "secretName": "old", "tls": "Required"});
    env.create_cluster("shop", "uid-of-shop", &json!({"source": source}));
    wait_for_budget(&env, 3, WAIT_TIMEOUT).await;
    assert_eq!(budget(&env)["unhealthyPodEvictionPolicy"], Value::Null);
    let annotations = |env: &TestEnv| {
        let pod = env.api.get("pods", NAMESPACE, "shop-0").unwrap();
        json!([SAFE_TO_EVICT, DO_NOT_DISRUPT].map(|key| &pod["metadata"]["annotations"][key]))
    };
    assert_eq!(annotations(&env), json!(["false", "true"]));

    report(&env, None);
    let is_evictable = |env: &TestEnv| annotations(env) == json!(["true", null]);
    env.wait_for("the normal annotations", is_evictable).await;
    assert_eq!(env.deleted(), [] as [String; 0]);
}
