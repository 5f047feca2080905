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

/// A run that has not ended after this time has not converged.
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
    /// The primary of that cluster.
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

async fn wait_until(env: &TestEnv, longest: Duration, holds: impl Fn(&TestEnv) -> bool) -> bool {
    let begun = Instant::now();
    while !holds(env) {
        if begun.elapsed() > longest || env.violation().is_some() {
            return false;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    true
}

fn is_healthy(env: &TestEnv) -> bool {
    env.is_healthy("shop")
}

/// Builds the Healthy cluster from which each run starts.
async fn healthy_snapshot(story: &CrashScenario) -> EnvSnapshot {
    let env = TestEnv::new(1, &[("shop", story.replicas)]);
    env.create_cluster("shop", "uid-of-shop", &story.spec);
    let _process = OperatorProcess::start(&env, "operator-0", 0);
    let healthy = wait_until(&env, CONVERGENCE_TIMEOUT, is_healthy).await;
    assert!(healthy, "{:#}", env.cluster("shop"));
    if let Some(to) = story.primary {
        switch_over(&env, to);
        let there = |env: &TestEnv| env.primary("shop") == Some(Ordinal(to)) && is_healthy(env);
        assert!(
            wait_until(&env, CONVERGENCE_TIMEOUT, there).await,
            "{:#}",
            env.cluster("shop")
        );
    }
    tokio::time::sleep(SETTLE_TIME).await;
    env.snapshot()
}

async fn run(
    story: &CrashScenario,
    from: Option<&EnvSnapshot>,
    crash: Option<(usize, CrashTiming)>,
) -> RunResult {
    let env = match from {
        Some(picture) => TestEnv::from_snapshot(picture),
        None => TestEnv::new(1, &[("shop", story.replicas)]),
    };
    let mut process = OperatorProcess::start(&env, "operator-1", 0);
    // It leads and is linked.
    tokio::time::sleep(SETTLE_TIME).await;
    let before = process.crash_injector.calls().len();
    if let Some((call, side)) = crash {
        process.crash_injector.crash_at(call, side);
    }
    env.api.with_store(|store| store.counts.clear());
    (story.trigger)(&env);
    let first = process.crash_injector.clone();
    let final_state = run_to_completion(story, &env, &mut process).await;
    let calls = first.calls()[before..].to_vec();
    RunResult { final_state, calls }
}

/// Runs the scenario to completion, restarting the operator if it crashes.
async fn run_to_completion(
    story: &CrashScenario,
    env: &TestEnv,
    process: &mut OperatorProcess,
) -> Result<FinalState, String> {
    let begun = Instant::now();
    let mut over: Option<Instant> = None;
    let mut writes = 0;
    loop {
        if process.crash_injector.is_terminated() {
            *process = OperatorProcess::start(env, "operator-2", 0);
            over = None;
        }
        if let Some(violation) = env.violation() {
            return Err(violation);
        }
        if !(story.is_complete)(env) {
            over = None;
        } else if over.is_none() {
            over = Some(Instant::now());
        }
        let so_far = env.api.writes_and_events().len();
        let settled = over.is_some_and(|over| over.elapsed() > SETTLE_TIME);
        if !settled {
            writes = so_far;
        } else if so_far != writes {
            let new = env.api.writes_and_events()[writes..].join(", ");
            return Err(format!("not quiet: {new}"));
        }
        if over.is_some_and(|over| over.elapsed() > SETTLE_TIME + IDLE_PERIOD) {
            return Ok(capture_final_state(env));
        }
        if begun.elapsed() > CONVERGENCE_TIMEOUT {
            let status = env.status("shop");
            return Err(format!(
                "not over: {} {}",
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
        for (place, object) in store.all() {
            if ["leases", "events"].contains(&place.plural.as_str()) {
                continue;
            }
            if let Some(role) = object["metadata"]["labels"][manifests::labels::ROLE].as_str() {
                *roles.entry(format!("{} {role}", place.plural)).or_default() += 1;
            }
            objects.insert(place.describe(), normalize(object));
        }
        let mut counts = store.counts.clone();
        counts.retain(|(_, what), _| !what.starts_with("leases/") && !what.starts_with("events/"));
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
        // Who was not there to hear them cannot tell them.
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
fn crash_points(calls: usize, story: &str) -> Vec<usize> {
    let samples = match std::env::var("KATAZUKE_CRASHES").as_deref() {
        Ok("all") => calls,
        Ok(count) => count
            .parse()
            .expect("KATAZUKE_CRASHES is a number or `all`"),
        Err(_) => 1,
    };
    let apart = (calls / samples).max(1);
    let first = story.len() % apart;
    println!("{story}: {calls} calls, every {apart}th from {first} is taken");
    (first..calls).step_by(apart).collect()
}

/// Crashes the scenario at each selected call and compares the result with a reference run.
async fn check_crash_recovery(story: CrashScenario) {
    let picture = if story.healthy {
        Some(healthy_snapshot(&story).await)
    } else {
        None
    };
    let reference = run(&story, picture.as_ref(), None).await;
    let wanted = reference.final_state.unwrap();
    let mut failures = Vec::new();
    let mut crashes = 0;
    for call in crash_points(reference.calls.len(), story.name) {
        for side in [CrashTiming::Before, CrashTiming::After] {
            let one = run(&story, picture.as_ref(), Some((call, side))).await;
            let what = one
                .calls
                .get(call)
                .map_or("never came so far", String::as_str);
            crashes += usize::from(one.calls.len() > call);
            let why = match one.final_state {
                Ok(end) => difference(&wanted, &end),
                Err(why) => Some(why),
            };
            if let Some(why) = why {
                failures.push(format!("{side:?} call {call} ({what}): {why}"));
            }
        }
    }
    println!("{}: {crashes} crashes", story.name);
    assert!(crashes > 0, "nothing was crashed");
    assert!(
        failures.is_empty(),
        "{}: {} failures\n{}",
        story.name,
        failures.len(),
        failures.join("\n")
    );
}

fn difference(wanted: &FinalState, end: &FinalState) -> Option<String> {
    let mut said = Vec::new();
    let all = wanted.objects.keys().chain(end.objects.keys());
    for name in all.collect::<std::collections::BTreeSet<_>>() {
        match (wanted.objects.get(name), end.objects.get(name)) {
            (Some(a), Some(b)) if a == b => {}
            (Some(a), Some(b)) => said.push(format!("{name} is {b}, not {a}")),
            (None, Some(_)) => said.push(format!("{name} is too much")),
            (Some(_), None) => said.push(format!("{name} is missing")),
            (None, None) => {}
        }
    }
    if wanted.roles != end.roles {
        said.push(format!("roles {:?}, not {:?}", end.roles, wanted.roles));
    }
    let all = wanted.counts.keys().chain(end.counts.keys());
    for key in all.collect::<std::collections::BTreeSet<_>>() {
        let count = |end: &FinalState| end.counts.get(key).copied().unwrap_or(0);
        if count(wanted) != count(end) {
            said.push(format!(
                "{} {}: {} times, not {}",
                key.0,
                key.1,
                count(end),
                count(wanted)
            ));
        }
    }
    (!said.is_empty()).then(|| said.join("; "))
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
            env.with_model("shop", |stage| stage.kill_mysqld(primary));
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
            let asked =
                env.cluster("shop")["metadata"]["annotations"]["mysql.katazuke.dev/switchover"]
                    .clone();
            let to = env
                .primary("shop")
                .map(|primary| format!("r-1 to={primary}"));
            is_healthy(env) && to.is_some() && asked.as_str() == to.as_deref()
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

/// Nothing is left but what the policy keeps.
fn is_deleted(env: &TestEnv) -> bool {
    env.api.with_store(|store| {
        store.all().all(|(place, _)| {
            ["leases", "events", "persistentvolumeclaims"].contains(&place.plural.as_str())
        })
    })
}

/// Every claim that stays says since when.
fn is_deleted_with_retained_pvcs(env: &TestEnv) -> bool {
    let claims = env.api.all("persistentvolumeclaims");
    let told = |claim: &Value| {
        claim["metadata"]["annotations"][manifests::labels::RETAINED_SINCE].is_string()
    };
    is_deleted(env) && claims.len() == 3 && claims.iter().all(told)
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
