//! Crashes the operator before and after each external call, so that either the request or the
//! response is lost. After a restart the result must match a run without a crash: the same objects,
//! the same create and delete counts, and no further writes.
//!
//! `KATAZUKE_CRASHES` is the number of calls sampled per scenario, or `all` (`cargo xtask
//! crashes`). The default is one call.

mod game_days;
mod scaling;

use std::collections::BTreeMap;
use std::time::Duration;

use fake_api::crash::CrashTiming;
use fake_api::store::OperationCounts;
use katazuke_core::record::Ordinal;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{EnvSnapshot, TestEnv};

/// A run that takes longer than this has failed to converge.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(4);
/// Time for status messages and agent connections to stabilize.
const SETTLE_TIME: Duration = Duration::from_secs(12);
/// How long the operator must then stay idle.
const IDLE_PERIOD: Duration = Duration::from_secs(20);
/// Polling is infrequent because checking all objects is expensive.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A trigger and its completion condition.
struct CrashScenario {
    name: &'static str,
    replicas: u32,
    /// Whether to start from a Healthy cluster.
    healthy: bool,
    /// The primary's ordinal at the start of the run.
    primary: Option<u32>,
    spec: Value,
    trigger: fn(&TestEnv),
    is_complete: fn(&TestEnv) -> bool,
}

/// The state after a run.
#[derive(Debug, PartialEq)]
struct FinalState {
    objects: BTreeMap<String, Value>,
    roles: BTreeMap<String, u32>,
    counts: OperationCounts,
}

struct RunResult {
    final_state: Result<FinalState, String>,
    /// Calls made by the first operator process after the trigger.
    calls: Vec<String>,
}

async fn wait_until(env: &TestEnv, timeout: Duration, holds: impl Fn(&TestEnv) -> bool) -> bool {
    let started_at = Instant::now();
    while !holds(env) {
        if started_at.elapsed() > timeout || env.violation().is_some() {
            return false;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    true
}

fn is_healthy(env: &TestEnv) -> bool {
    env.is_healthy("shop")
}

/// A new leader keeps an inherited hold for longer than `SETTLE_TIME`, and must then release it.
fn holds_evictions(env: &TestEnv) -> bool {
    let cluster = env.api.get("mysqlclusters", "db", "shop");
    cluster.is_some_and(|it| it["status"]["disruption"].is_object())
}

/// Builds the Healthy cluster from which each run starts.
async fn healthy_snapshot(scenario: &CrashScenario) -> EnvSnapshot {
    let env = TestEnv::new(1, &[("shop", scenario.replicas)]);
    env.create_cluster("shop", "uid-of-shop", &scenario.spec);
    let _process = OperatorProcess::start(&env, "operator-0", 0);
    let healthy = wait_until(&env, CONVERGENCE_TIMEOUT, is_healthy).await;
    assert!(healthy, "{:#}", env.cluster("shop"));
    if let Some(to) = scenario.primary {
        switch_over(&env, to);
        let is_primary =
            |env: &TestEnv| env.primary("shop") == Some(Ordinal(to)) && is_healthy(env);
        assert!(
            wait_until(&env, CONVERGENCE_TIMEOUT, is_primary).await,
            "{:#}",
            env.cluster("shop")
        );
    }
    tokio::time::sleep(SETTLE_TIME).await;
    env.snapshot()
}

async fn run(
    scenario: &CrashScenario,
    from: Option<&EnvSnapshot>,
    crash: Option<(usize, CrashTiming)>,
) -> RunResult {
    let env = match from {
        Some(snapshot) => TestEnv::from_snapshot(snapshot),
        None => TestEnv::new(1, &[("shop", scenario.replicas)]),
    };
    let mut process = OperatorProcess::start(&env, "operator-1", 0);
    // Wait for the operator to become the leader and connect to the agents.
    tokio::time::sleep(SETTLE_TIME).await;
    let before = process.crash_injector.calls().len();
    if let Some((call, timing)) = crash {
        process.crash_injector.crash_at(call, timing);
    }
    env.api.with_store(|store| store.counts.clear());
    (scenario.trigger)(&env);
    let first = process.crash_injector.clone();
    let final_state = run_to_completion(scenario, &env, &mut process).await;
    let calls = first.calls()[before..].to_vec();
    RunResult { final_state, calls }
}

/// Runs the scenario to completion, restarting the operator if it crashes.
async fn run_to_completion(
    scenario: &CrashScenario,
    env: &TestEnv,
    process: &mut OperatorProcess,
) -> Result<FinalState, String> {
    let started_at = Instant::now();
    let mut completed_at: Option<Instant> = None;
    let mut writes = 0;
    loop {
        if process.crash_injector.is_terminated() {
            *process = OperatorProcess::start(env, "operator-2", 0);
            completed_at = None;
        }
        if let Some(violation) = env.violation() {
            return Err(violation);
        }
        if !(scenario.is_complete)(env) || holds_evictions(env) {
            completed_at = None;
        } else if completed_at.is_none() {
            completed_at = Some(Instant::now());
        }
        let write_count = env.api.writes_and_events().len();
        let settled = completed_at.is_some_and(|completed_at| completed_at.elapsed() > SETTLE_TIME);
        if !settled {
            writes = write_count;
        } else if write_count != writes {
            let new = env.api.writes_and_events()[writes..].join(", ");
            return Err(format!("unexpected writes after completion: {new}"));
        }
        if completed_at
            .is_some_and(|completed_at| completed_at.elapsed() > SETTLE_TIME + IDLE_PERIOD)
        {
            return Ok(capture_final_state(env));
        }
        if started_at.elapsed() > CONVERGENCE_TIMEOUT {
            let status = env.status("shop");
            return Err(format!(
                "did not converge: {} {}",
                status["situation"], status["why"]
            ));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn capture_final_state(env: &TestEnv) -> FinalState {
    let mut objects = BTreeMap::new();
    let mut roles: BTreeMap<String, u32> = BTreeMap::new();
    let counts = env.api.with_store(|store| {
        for (key, object) in store.all() {
            if ["leases", "events"].contains(&key.plural.as_str()) {
                continue;
            }
            if let Some(role) = object["metadata"]["labels"][manifests::labels::ROLE].as_str() {
                *roles.entry(format!("{} {role}", key.plural)).or_default() += 1;
            }
            objects.insert(key.describe(), normalize(object));
        }
        let mut counts = store.counts.clone();
        counts.retain(|(_, description), _| {
            !description.starts_with("leases/") && !description.starts_with("events/")
        });
        counts
    });
    FinalState {
        objects,
        roles,
        counts,
    }
}

/// Removes fields that vary between runs: UIDs, versions, timestamps, keys and roles.
fn normalize(object: &Value) -> Value {
    let mut object = object.clone();
    let metadata = object["metadata"].as_object_mut().unwrap();
    for key in ["uid", "resourceVersion", "creationTimestamp", "generation"] {
        metadata.remove(key);
    }
    if let Some(labels) = metadata.get_mut("labels").and_then(Value::as_object_mut) {
        labels.remove(manifests::labels::ROLE);
        labels.remove(manifests::labels::READS);
    }
    if object["kind"] == "PersistentVolumeClaim" {
        // An operator that restarted during the deletion may never have observed the GTIDs.
        let annotations = object["metadata"]["annotations"].as_object_mut();
        annotations.map(|all| all.remove(manifests::labels::RETAINED_GTIDS));
        for key in [
            manifests::labels::KEPT_SINCE,
            manifests::labels::KEPT_GTIDS,
            manifests::labels::RETAINED_SINCE,
        ] {
            if let Some(value) = object["metadata"]["annotations"].get_mut(key) {
                *value = json!("…");
            }
        }
    }
    if object["kind"] == "Secret" {
        let annotations = object["metadata"]["annotations"].as_object_mut();
        annotations.map(|annotations| annotations.remove("mysql.katazuke.dev/applied"));
        for (_, value) in object["data"].as_object_mut().into_iter().flatten() {
            *value = json!("…");
        }
    }
    let conditions = object["status"]["conditions"].clone();
    let lines: Vec<String> = conditions
        .as_array()
        .into_iter()
        .flatten()
        .map(|condition| format!("{} {}", condition["type"], condition["status"]))
        .collect();
    let situation = object["status"]["situation"].clone();
    object["status"] = json!({"conditions": lines, "situation": situation});
    object
}

/// The calls to crash at: evenly spaced, with an offset that differs by scenario.
fn crash_points(calls: usize, scenario: &str) -> Vec<usize> {
    let samples = match std::env::var("KATAZUKE_CRASHES").as_deref() {
        Ok("all") => calls,
        Ok(count) => count
            .parse()
            .expect("KATAZUKE_CRASHES is a number or `all`"),
        Err(_) => 1,
    };
    let stride = (calls / samples).max(1);
    let first = scenario.len() % stride;
    println!("{scenario}: {calls} calls, sampled with stride {stride} from call {first}");
    (first..calls).step_by(stride).collect()
}

/// Crashes the scenario at each selected call and compares the result with a reference run.
async fn check_crash_recovery(scenario: CrashScenario) {
    let snapshot = if scenario.healthy {
        Some(healthy_snapshot(&scenario).await)
    } else {
        None
    };
    let reference = run(&scenario, snapshot.as_ref(), None).await;
    let expected = reference.final_state.unwrap();
    let mut failures = Vec::new();
    let mut crashes = 0;
    for call in crash_points(reference.calls.len(), scenario.name) {
        for timing in [CrashTiming::Before, CrashTiming::After] {
            let result = run(&scenario, snapshot.as_ref(), Some((call, timing))).await;
            let description = result.calls.get(call).map_or("not reached", String::as_str);
            crashes += usize::from(result.calls.len() > call);
            let failure = match result.final_state {
                Ok(actual) => difference(&expected, &actual),
                Err(failure) => Some(failure),
            };
            if let Some(failure) = failure {
                failures.push(format!("{timing:?} call {call} ({description}): {failure}"));
            }
        }
    }
    println!("{}: {crashes} crashes", scenario.name);
    assert!(crashes > 0, "no crash was injected");
    assert!(
        failures.is_empty(),
        "{}: {} failures\n{}",
        scenario.name,
        failures.len(),
        failures.join("\n")
    );
}

fn difference(expected: &FinalState, actual: &FinalState) -> Option<String> {
    let mut differences = Vec::new();
    let all = expected.objects.keys().chain(actual.objects.keys());
    for name in all.collect::<std::collections::BTreeSet<_>>() {
        match (expected.objects.get(name), actual.objects.get(name)) {
            (Some(a), Some(b)) if a == b => {}
            (Some(a), Some(b)) => differences.push(format!("{name} is {b}, not {a}")),
            (None, Some(_)) => differences.push(format!("{name} is unexpected")),
            (Some(_), None) => differences.push(format!("{name} is missing")),
            (None, None) => {}
        }
    }
    if expected.roles != actual.roles {
        differences.push(format!(
            "roles {:?}, not {:?}",
            actual.roles, expected.roles
        ));
    }
    let all = expected.counts.keys().chain(actual.counts.keys());
    for key in all.collect::<std::collections::BTreeSet<_>>() {
        let count = |state: &FinalState| state.counts.get(key).copied().unwrap_or(0);
        if count(expected) != count(actual) {
            differences.push(format!(
                "{} {}: {} times, not {}",
                key.0,
                key.1,
                count(actual),
                count(expected)
            ));
        }
    }
    (!differences.is_empty()).then(|| differences.join("; "))
}

fn switch_over(env: &TestEnv, to: u32) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/switchover"] =
            json!(format!("r-1 to={to}"));
    });
}

fn create(env: &TestEnv, replicas: u32) {
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": replicas}));
}

#[tokio::test(start_paused = true)]
async fn creating_one_instance_survives_crashes() {
    check_crash_recovery(CrashScenario {
        name: "create 1",
        replicas: 1,
        healthy: false,
        primary: None,
        spec: Value::Null,
        trigger: |env| create(env, 1),
        is_complete: is_healthy,
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn creating_three_instances_survives_crashes() {
    check_crash_recovery(CrashScenario {
        name: "create 3",
        replicas: 3,
        healthy: false,
        primary: None,
        spec: Value::Null,
        trigger: |env| create(env, 3),
        is_complete: is_healthy,
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn failover_survives_crashes() {
    check_crash_recovery(CrashScenario {
        name: "failover",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3}),
        trigger: |env| {
            let primary = env.primary("shop").unwrap();
            env.with_model("shop", |model| model.kill_mysqld(primary));
        },
        is_complete: |env| is_healthy(env) && env.has_role_on_every_pod("shop"),
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn switchover_survives_crashes() {
    check_crash_recovery(CrashScenario {
        name: "switchover",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3}),
        trigger: |env| {
            let primary = env.primary("shop").unwrap();
            let to = (primary.0 + 1) % 3;
            switch_over(env, to);
        },
        is_complete: |env| {
            let annotation =
                env.cluster("shop")["metadata"]["annotations"]["mysql.katazuke.dev/switchover"]
                    .clone();
            let to = env
                .primary("shop")
                .map(|primary| format!("r-1 to={primary}"));
            is_healthy(env) && to.is_some() && annotation.as_str() == to.as_deref()
        },
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn rollout_survives_crashes() {
    check_crash_recovery(CrashScenario {
        name: "rollout",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3}),
        trigger: |env| {
            env.api.change("mysqlclusters", "shop", |shop| {
                shop["spec"]["config"] = json!({"back_log": "321"});
            });
        },
        is_complete: |env| {
            let config = env
                .api
                .get("configmaps", "db", "shop-config")
                .unwrap_or_default();
            let generation = env.cluster("shop")["metadata"]["generation"].clone();
            is_healthy(env)
                && config.to_string().contains("321")
                && env.status("shop")["observedGeneration"] == generation
        },
    })
    .await;
}

/// Whether only Leases, Events and PVCs remain.
fn is_deleted(env: &TestEnv) -> bool {
    env.api.with_store(|store| {
        store.all().all(|(key, _)| {
            ["leases", "events", "persistentvolumeclaims"].contains(&key.plural.as_str())
        })
    })
}

/// Whether the cluster is deleted and all three PVCs are annotated as retained.
fn is_deleted_with_retained_pvcs(env: &TestEnv) -> bool {
    let pvcs = env.api.all("persistentvolumeclaims");
    let is_annotated =
        |pvc: &Value| pvc["metadata"]["annotations"][manifests::labels::RETAINED_SINCE].is_string();
    is_deleted(env) && pvcs.len() == 3 && pvcs.iter().all(is_annotated)
}

#[tokio::test(start_paused = true)]
async fn deletion_with_retain_policy_survives_crashes() {
    check_crash_recovery(CrashScenario {
        name: "delete, Retain",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3, "deletion": {"policy": "Retain"}}),
        trigger: |env| env.delete_foreground("shop"),
        is_complete: is_deleted_with_retained_pvcs,
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn deletion_with_delete_policy_survives_crashes() {
    check_crash_recovery(CrashScenario {
        name: "delete, Delete",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3, "deletion": {"policy": "Delete"}}),
        trigger: |env| env.delete_foreground("shop"),
        is_complete: |env| is_deleted(env) && env.api.all("persistentvolumeclaims").is_empty(),
    })
    .await;
}
