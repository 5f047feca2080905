//! Random faults under continuous load. The seed determines faults, targets and durations, but not
//! the system's timing. Each injection has one or two faults, and the cluster must be Healthy
//! before the next.

use std::time::{Duration, Instant};

use super::DrillError;
use super::catalogue::Setup;
use super::oracle::Measured;
use super::run::{Hall, Plot, judged};
use super::scene::Scene;
use super::tables::seconds;
use super::undo::Undo;
use crate::demo::raise_the_curtain;
use testbed::cluster;
use testbed::image::Build;
use testbed::stage::Passwords;
use testbed::terminal::Terminal;
use testbed::workload::{wall_micros, write_gap};

const SECONDS_MAX: u64 = 12;
/// On average, one in this many injections has two faults.
const DOUBLE_EVERY: u8 = 4;
const INSTANCES: usize = 3;
/// Free bytes left on a filled disk.
const NEARLY_FULL: u64 = 64 * 1024;

type Break = fn(&mut Scene<'_>, &str) -> Result<(), DrillError>;

/// Faults that affect one instance or its node.
const OF_ONE: &[(&str, Break)] = &[
    ("kill mysqld", |scene, pod| scene.kill_mysqld(pod)),
    ("force-delete the Pod", |scene, pod| scene.force_delete(pod)),
    ("freeze mysqld", |scene, pod| scene.freeze_mysqld(pod)),
    ("freeze agent and mysqld", |scene, pod| {
        scene.freeze_both(pod).map(drop)
    }),
    ("fill the disk", |scene, pod| {
        scene.fill_disk(pod, NEARLY_FULL).map(drop)
    }),
    ("crash the node", |scene, pod| {
        let node = scene.node_of(pod)?;
        scene.crash_node(&node)
    }),
    ("power off the node", |scene, pod| {
        let node = scene.node_of(pod)?;
        scene.power_loss(&node)
    }),
    ("freeze the node", |scene, pod| {
        let node = scene.node_of(pod)?;
        scene.freeze_node(&node)
    }),
    ("isolate the node", |scene, pod| {
        let node = scene.node_of(pod)?;
        scene.isolate_node(&node)
    }),
    ("add 100 ms node latency", |scene, pod| {
        let node = scene.node_of(pod)?;
        scene.slow_node(&node)
    }),
    ("partition from peers", |scene, pod| {
        let others = scene.others(pod)?;
        others.iter().try_for_each(|o| scene.cut_between(pod, o))
    }),
    ("drop packets to peers", |scene, pod| {
        let others = scene.others(pod)?;
        others.iter().try_for_each(|o| scene.cut_one_way(pod, o))
    }),
    ("drop packets from peers", |scene, pod| {
        let others = scene.others(pod)?;
        others.iter().try_for_each(|o| scene.cut_one_way(o, pod))
    }),
    ("partition from operators", |scene, pod| {
        scene.cut_from_operators(pod)
    }),
];

/// At most one per injection. It goes last because other faults need the API server to find their
/// targets.
const OF_ALL: &[(&str, Break)] = &[
    ("kill the operator leader", |scene, _| {
        Ok(scene.stage.kill_operator()?)
    }),
    ("kill the API server", |scene, _| scene.kill_api_server()),
    ("kill etcd", |scene, _| scene.kill_etcd()),
    ("freeze kube-controller-manager", |scene, _| {
        scene.freeze_controllers()
    }),
];

/// All faults, in the order that seeds index them.
fn faults() -> impl Iterator<Item = &'static (&'static str, Break)> {
    OF_ONE.iter().chain(OF_ALL)
}

pub(super) fn titles() -> impl Iterator<Item = &'static str> {
    faults().map(|(title, _)| *title)
}

/// Faults that are active at the same time.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Blow {
    /// Which faults, and of which instance: 0 is the primary. In this order.
    faults: Vec<(usize, usize)>,
    seconds: u64,
}

impl Blow {
    fn draw(rng: &mut fastrand::Rng) -> Self {
        let fault = |rng: &mut fastrand::Rng| rng.usize(0..faults().count());
        // Every second fault is the primary's.
        let whom = if rng.bool() {
            0
        } else {
            rng.usize(1..INSTANCES)
        };
        let mut faults = vec![(fault(rng), whom)];
        if rng.u8(0..DOUBLE_EVERY) == 0 {
            let other = (whom + rng.usize(1..INSTANCES)) % INSTANCES;
            faults.push((fault(rng), other));
        }
        faults.sort_by_key(|(fault, _)| is_shared(*fault));
        if faults.iter().all(|(fault, _)| is_shared(*fault)) {
            faults.truncate(1);
        }
        let seconds = rng.u64(1..SECONDS_MAX);
        Self { faults, seconds }
    }
}

fn is_shared(fault: usize) -> bool {
    fault >= OF_ONE.len()
}

/// The result of an injection from which the cluster recovered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Survived {
    /// The faults.
    pub titles: Vec<&'static str>,
    /// How often the primary changed.
    pub failovers: u64,
    /// The longest time without an acknowledged write; `None`: nobody knows.
    pub gap_milliseconds: Option<u64>,
}

/// The result of one seed.
#[derive(Debug)]
pub struct Round {
    /// Which.
    pub seed: u64,
    /// How many blows it was to be.
    pub blows: u32,
    /// What was survived, in order.
    pub survived: Vec<Survived>,
    /// What was measured in the end, or what failed.
    pub result: Result<Measured, DrillError>,
}

impl Round {
    /// The command that reproduces this run.
    pub fn command(&self) -> String {
        let Self { seed, blows, .. } = self;
        format!("cargo xtask e2e --random {blows} --seed {seed}")
    }
}

/// Runs one seed. After a failure, the cluster is left running for inspection.
pub fn random(blows: u32, seed: u64) -> Result<Round, DrillError> {
    let mut terminal = Terminal::new();
    let stage = raise_the_curtain(Build::Debug, &mut terminal)?;
    let passwords = Passwords::listen();
    let mut hall = Hall::new(&stage, &passwords);
    let round = play(&mut hall, blows, seed, &mut terminal)?;
    if round.result.is_ok() {
        cluster::down()?;
    }
    Ok(round)
}

/// Runs and verifies one seed. Returns `Err` only if setup fails.
pub(super) fn play(
    hall: &mut Hall<'_>,
    blows: u32,
    seed: u64,
    terminal: &mut Terminal,
) -> Result<Round, DrillError> {
    let plot = Plot {
        table: format!("drill_random_{seed}"),
        voice: None,
    };
    terminal.say(&format!("seed {seed}"));
    let scene = hall.scene(Setup::Three, &plot.table, terminal)?;
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut survived = Vec::new();
    let result = judged(scene, &plot, |scene, logs| {
        for _ in 0..blows {
            survived.push(one(scene, &Blow::draw(&mut rng))?);
            // They go with their Pods.
            logs.scan(scene.stage)?;
        }
        Ok(())
    });
    Ok(Round {
        seed,
        blows,
        survived,
        result,
    })
}

fn one(scene: &mut Scene<'_>, blow: &Blow) -> Result<Survived, DrillError> {
    let mut instances = vec![scene.primary()?];
    instances.extend(scene.replicas()?);
    let before = scene.look()?.epoch();
    let (began, at) = (Instant::now(), wall_micros());
    let mut titles = Vec::new();
    for (fault, whom) in &blow.faults {
        let found = faults().nth(*fault).zip(instances.get(*whom));
        let ((title, break_it), pod) =
            found.ok_or_else(|| DrillError::NotSo("an instance is missing".to_owned()))?;
        match is_shared(*fault) {
            true => scene.say(title),
            false => scene.say(&format!("{title} ({pod})")),
        }
        break_it(scene, pod)?;
        titles.push(*title);
    }
    scene.hold(Duration::from_secs(blow.seconds));
    let is_api_away = |undo: &Undo| matches!(undo, Undo::ApiServer | Undo::Etcd);
    let was_api_away = scene.broken.iter().any(is_api_away);
    scene.heal()?;
    if was_api_away {
        scene.until_clients_are_led(at)?;
    }
    scene.until_writes_flow()?;
    let after = scene.until_healthy()?.epoch();
    let healthy_seconds = began.elapsed().as_secs_f64();
    scene.until_operators()?;
    let gap = write_gap(scene.writer.history()?, at, wall_micros());
    if blow.faults.iter().any(|(fault, _)| is_shared(*fault)) {
        scene.until_kubernetes_follows()?;
    }
    let survived = Survived {
        titles,
        failovers: after.saturating_sub(before),
        gap_milliseconds: gap.map(|gap| gap.milliseconds()),
    };
    scene.say(&format!(
        "undone after {} s; write gap {}; Healthy after {healthy_seconds:.1} s",
        blow.seconds,
        seconds(survived.gap_milliseconds)
    ));
    Ok(survived)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draws(seed: u64) -> Vec<Blow> {
        let mut rng = fastrand::Rng::with_seed(seed);
        (0..2000).map(|_| Blow::draw(&mut rng)).collect()
    }

    #[test]
    fn a_seed_breaks_the_same_every_time() {
        assert_eq!(draws(7), draws(7));
        assert_ne!(draws(7), draws(8));
    }

    #[test]
    fn every_fault_hits_and_sometimes_two_at_once() {
        let blows = draws(1);
        for (number, title) in titles().enumerate() {
            let hits = |blow: &Blow| blow.faults.iter().any(|(fault, _)| *fault == number);
            assert!(blows.iter().any(hits), "{title} never happened");
        }
        let doubles = blows.iter().filter(|blow| blow.faults.len() == 2).count();
        assert!((300..600).contains(&doubles), "{doubles} of 2000");
    }

    #[test]
    fn two_faults_hit_two_instances_and_what_is_shared_goes_last() {
        for Blow { faults, seconds } in draws(2) {
            assert!((1..SECONDS_MAX).contains(&seconds));
            if let [(first, one), (_, other)] = faults[..] {
                assert_ne!(one, other);
                assert!(!is_shared(first), "{faults:?}");
            }
        }
    }
}
