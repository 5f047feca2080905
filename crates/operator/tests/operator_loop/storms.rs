//! Seeded fault storms: API conflicts, errors, lost responses, hangs, broken watches, stale lists
//! and operator restarts. No invariant may be violated and no Pod or PVC deleted. Afterwards the
//! cluster must be Healthy and the operator idle. `KATAZUKE_STORMS=<first>..<end>` selects the
//! seeds.

use std::time::Duration;

use fake_api::fault::{Decide, Fault, Lag};
use serde_json::json;
use sim::Stage;
use tokio::time::Instant;

use crate::fake::life::Life;
use crate::fake::scene::Scene;

/// Faults for so long.
const STORM: Duration = Duration::from_secs(90);
const LONG: Duration = Duration::from_mins(4);
/// Longer than the longest pause before a watch that broke is begun again.
const SETTLES: Duration = Duration::from_secs(40);
const QUIET: Duration = Duration::from_secs(20);

/// What happened, for a test that must not test nothing.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Tally {
    lives: u32,
    watches: u32,
    changes: u32,
    calls: usize,
    trace: u64,
}

fn seeds() -> std::ops::Range<u64> {
    let given = std::env::var("KATAZUKE_STORMS").ok();
    let parts = given.as_deref().and_then(|text| text.split_once(".."));
    let range = parts.and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?));
    range.unwrap_or(0..4)
}

fn faults(seed: u64) -> Decide {
    let mut rng = fastrand::Rng::with_seed(seed ^ 0xfa17);
    let conflicts = rng.u32(5..40);
    Box::new(move |call| {
        let writes = call.writes();
        Some(match rng.u32(0..100) {
            0..3 => Fault::LoseAnswer,
            3..5 => Fault::Cut,
            5..7 => Fault::Refuse(500),
            7..9 => Fault::Refuse(429),
            9 if rng.u32(0..3) == 0 => Fault::Hang,
            10..14 => Fault::Delay(Duration::from_millis(rng.u64(1..1500))),
            dice if writes && dice >= 100 - conflicts => Fault::Refuse(409),
            _ => return None,
        })
    })
}

/// The weather of the two API servers, for the next while.
fn weather(scene: &Scene, rng: &mut fastrand::Rng, tally: &mut Tally) {
    for server in 0..2 {
        let misses = if rng.bool() { 0 } else { rng.u32(2..6) };
        let behind = match rng.u32(0..3) {
            0 => rng.u64(0..9_000),
            _ => 0,
        };
        scene.api.set_lag(
            server,
            Lag {
                behind: Duration::from_millis(behind),
                twice: rng.bool(),
                misses,
            },
        );
        // What was missed is found by the next list only: such a watch is gone.
        let gone = misses > 0 || rng.bool();
        scene.api.break_watches(server, gone);
        tally.watches += 1;
    }
}

/// What users and machines do meanwhile.
fn happen(scene: &Scene, rng: &mut fastrand::Rng, tally: &mut Tally) {
    let Some(primary) = scene.primary("shop") else {
        return;
    };
    tally.changes += 1;
    match rng.u32(0..3) {
        0 => scene.stage("shop", |stage| stage.kill_mysqld(primary)),
        1 => {
            let id = format!("r-{}", tally.changes);
            scene.api.change("mysqlclusters", "shop", |shop| {
                shop["metadata"]["annotations"]["mysql.katazuke.dev/switchover"] = json!(id);
            });
        }
        _ => {
            let victim = katazuke_core::Ordinal(rng.u32(0..3));
            let time = rng.u64(500..9_000);
            scene.stage("shop", |stage| stage.lose_power(victim, time));
        }
    }
}

async fn storm(seed: u64) -> Tally {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut tally = Tally::default();
    let scene = Scene::new(seed, &[("shop", 3)]);
    scene.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    scene.api.set_faults(Some(faults(seed)));
    let mut lives = Vec::new();
    let begun = Instant::now();
    while begun.elapsed() < STORM {
        lives.retain(|_| rng.u32(0..5) > 0);
        while lives.len() < 2 {
            tally.lives += 1;
            lives.push(Life::begin(
                &scene,
                &format!("operator-{}", tally.lives),
                lives.len(),
            ));
        }
        weather(&scene, &mut rng, &mut tally);
        if rng.u32(0..3) == 0 {
            happen(&scene, &mut rng, &mut tally);
        }
        scene
            .pass(Duration::from_millis(rng.u64(2_000..9_000)))
            .await;
        assert_eq!(scene.violation(), None, "seed {seed}");
    }
    heal(&scene, seed).await;
    tally.calls = lives.iter().map(|life| life.border.calls().len()).sum();
    tally.trace = scene.trace();
    tally
}

async fn heal(scene: &Scene, seed: u64) {
    scene.api.set_faults(None);
    for server in 0..2 {
        scene.api.set_lag(server, Lag::default());
        scene.api.break_watches(server, true);
    }
    let well = |scene: &Scene| {
        // What was written often in the storm is told for a minute, and then taken back.
        let unstable = scene.condition("shop", "ReconcileUnstable");
        scene.is_healthy("shop")
            && scene.has_role_on_every_pod("shop")
            && unstable["status"] == "False"
    };
    scene
        .until(&format!("seed {seed}: Healthy"), LONG, well)
        .await;
    scene.stage("shop", Stage::stop_writing);
    scene.pass(SETTLES).await;
    assert!(well(scene), "seed {seed}: stays Healthy");
    let before = scene.api.writes_and_events();
    scene.pass(QUIET).await;
    let after = scene.api.writes_and_events();
    assert_eq!(
        after[before.len()..],
        [] as [String; 0],
        "seed {seed}: quiet"
    );
    scene.stage("shop", Stage::check_end);
    assert_eq!(scene.violation(), None, "seed {seed}");
    let deleted = scene.deleted();
    assert_eq!(
        deleted,
        [] as [String; 0],
        "seed {seed}: nothing had to be deleted"
    );
}

/// In a runtime of its own, so that a seed is the same storm wherever it is run.
fn alone(seed: u64) -> Tally {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().start_paused(true).build().unwrap();
    runtime.block_on(storm(seed))
}

#[test]
fn a_cluster_comes_through_every_storm_and_is_quiet_afterwards() {
    let mut changes = 0;
    for seed in seeds() {
        let tally = alone(seed);
        println!("seed {seed}: {tally:?}");
        changes += tally.changes;
    }
    assert!(changes > 0, "nothing happened");
}

#[test]
fn the_same_seed_is_the_same_storm() {
    assert_eq!(alone(3), alone(3));
}
