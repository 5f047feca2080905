//! Seeded fault storms: API conflicts, errors, lost responses, hangs, broken watches, stale lists
//! and operator restarts. No invariant may be violated and no Pod or PVC deleted. Afterwards the
//! cluster must be Healthy and the operator idle. `KATAZUKE_STORMS=<first>..<end>` selects the
//! seeds.

use std::time::Duration;

use fake_api::fault::{Fault, FaultPolicy, Lag};
use serde_json::json;
use sim::SimulatedCluster;
use tokio::time::Instant;

use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

const STORM_DURATION: Duration = Duration::from_secs(90);
const WAIT_TIMEOUT: Duration = Duration::from_mins(4);
/// Longer than the maximum backoff before a failed watch restarts.
const SETTLE_TIME: Duration = Duration::from_secs(40);
const IDLE_PERIOD: Duration = Duration::from_secs(20);

/// Counters that show whether a storm injected anything, and identify a run.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct StormStats {
    operator_starts: u32,
    watches: u32,
    changes: u32,
    calls: usize,
    history_hash: u64,
}

fn seeds() -> std::ops::Range<u64> {
    let value = std::env::var("KATAZUKE_STORMS").ok();
    let parts = value.as_deref().and_then(|text| text.split_once(".."));
    let range = parts.and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?));
    range.unwrap_or(0..4)
}

fn random_api_faults(seed: u64) -> FaultPolicy {
    let mut rng = fastrand::Rng::with_seed(seed ^ 0xfa17);
    let conflicts = rng.u32(5..40);
    Box::new(move |call| {
        let writes = call.is_write();
        Some(match rng.u32(0..100) {
            0..3 => Fault::LoseResponse,
            3..5 => Fault::Disconnect,
            5..7 => Fault::Reject(500),
            7..9 => Fault::Reject(429),
            9 if rng.u32(0..3) == 0 => Fault::Hang,
            10..14 => Fault::Delay(Duration::from_millis(rng.u64(1..1500))),
            roll if writes && roll >= 100 - conflicts => Fault::Reject(409),
            _ => return None,
        })
    })
}

/// Sets a random lag and random watch faults on both API servers.
fn randomize_api_lag(env: &TestEnv, rng: &mut fastrand::Rng, stats: &mut StormStats) {
    for server in 0..2 {
        let drop_every = if rng.bool() { 0 } else { rng.u32(2..6) };
        let lag_millis = match rng.u32(0..3) {
            0 => rng.u64(0..9_000),
            _ => 0,
        };
        env.api.set_lag(
            server,
            Lag {
                delay: Duration::from_millis(lag_millis),
                duplicate_events: rng.bool(),
                drop_every,
            },
        );
        // Only a relist recovers dropped events, so such a watch must expire with 410 Gone.
        let expire = drop_every > 0 || rng.bool();
        env.api.break_watches(server, expire);
        stats.watches += 1;
    }
}

/// Kills the primary's mysqld, requests a switchover or cuts the power of a node.
fn inject_cluster_event(env: &TestEnv, rng: &mut fastrand::Rng, stats: &mut StormStats) {
    let Some(primary) = env.primary("shop") else {
        return;
    };
    stats.changes += 1;
    match rng.u32(0..3) {
        0 => env.with_model("shop", |model| model.kill_mysqld(primary)),
        1 => {
            let id = format!("r-{}", stats.changes);
            env.api.change("mysqlclusters", "shop", |shop| {
                shop["metadata"]["annotations"]["mysql.katazuke.dev/switchover"] = json!(id);
            });
        }
        _ => {
            let ordinal = katazuke_core::Ordinal(rng.u32(0..3));
            let time = rng.u64(500..9_000);
            env.with_model("shop", |model| model.lose_power(ordinal, time));
        }
    }
}

async fn run_storm(seed: u64) -> StormStats {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut stats = StormStats::default();
    let env = TestEnv::new(seed, &[("shop", 3)]);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    env.api.set_faults(Some(random_api_faults(seed)));
    let mut operators = Vec::new();
    let started_at = Instant::now();
    while started_at.elapsed() < STORM_DURATION {
        operators.retain(|_| rng.u32(0..5) > 0);
        while operators.len() < 2 {
            stats.operator_starts += 1;
            operators.push(OperatorProcess::start(
                &env,
                &format!("operator-{}", stats.operator_starts),
                operators.len(),
            ));
        }
        randomize_api_lag(&env, &mut rng, &mut stats);
        if rng.u32(0..3) == 0 {
            inject_cluster_event(&env, &mut rng, &mut stats);
        }
        env.advance(Duration::from_millis(rng.u64(2_000..9_000)))
            .await;
        assert_eq!(env.violation(), None, "seed {seed}");
    }
    clear_faults_and_verify(&env, &operators, seed).await;
    stats.calls = operators
        .iter()
        .map(|process| process.crash_injector.calls().len())
        .sum();
    stats.history_hash = env.history_hash();
    stats
}

async fn clear_faults_and_verify(env: &TestEnv, operators: &[OperatorProcess], seed: u64) {
    env.api.set_faults(None);
    for server in 0..2 {
        env.api.set_lag(server, Lag::default());
        env.api.break_watches(server, true);
    }
    // Without a leader, the status may be left over from before the storm's last faults.
    let has_leader = |_: &TestEnv| operators.iter().any(|it| it.metrics.leading.get() == 1);
    env.wait_until("a leader", WAIT_TIMEOUT, has_leader).await;
    let has_recovered = |env: &TestEnv| {
        // Frequent updates during the storm set ReconcileUnstable, which clears after a minute.
        let unstable = env.condition("shop", "ReconcileUnstable");
        // A request that the API server has refused is repeated after a delay.
        let is_ready = env.condition("shop", "Ready")["status"] == "True";
        env.is_healthy("shop")
            && env.has_role_on_every_pod("shop")
            && is_ready
            && unstable["status"] == "False"
    };
    env.wait_until(
        &format!("seed {seed}: Healthy"),
        WAIT_TIMEOUT,
        has_recovered,
    )
    .await;
    env.with_model("shop", SimulatedCluster::stop_writing);
    env.advance(SETTLE_TIME).await;
    assert!(has_recovered(env), "seed {seed}: stays Healthy");
    let before = env.api.writes_and_events();
    env.advance(IDLE_PERIOD).await;
    let after = env.api.writes_and_events();
    assert_eq!(
        after[before.len()..],
        [] as [String; 0],
        "seed {seed}: the operator must be idle"
    );
    env.with_model("shop", SimulatedCluster::check_final_state);
    assert_eq!(env.violation(), None, "seed {seed}");
    let deleted = env.deleted();
    assert_eq!(
        deleted,
        [] as [String; 0],
        "seed {seed}: no Pod or PVC may be deleted"
    );
}

/// Uses a new runtime so that the result depends only on the seed.
fn run_in_new_runtime(seed: u64) -> StormStats {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().start_paused(true).build().unwrap();
    runtime.block_on(run_storm(seed))
}

#[test]
fn cluster_recovers_from_fault_storms() {
    let mut changes = 0;
    for seed in seeds() {
        let stats = run_in_new_runtime(seed);
        println!("seed {seed}: {stats:?}");
        changes += stats.changes;
    }
    assert!(changes > 0, "no cluster event was injected");
}

#[test]
fn same_seed_is_deterministic() {
    assert_eq!(run_in_new_runtime(3), run_in_new_runtime(3));
}
