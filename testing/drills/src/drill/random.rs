//! Random faults under continuous load. The seed determines faults, targets and durations, but not
//! the system's timing. Each injection has one or two faults, and the cluster must be Healthy
//! before the next.

use std::time::{Duration, Instant};

use super::DrillError;
use super::catalog::ClusterSetup;
use super::context::DrillContext;
use super::oracle::DrillMeasurement;
use super::run::{DrillRunner, RunSpec, run_and_verify};
use super::tables::seconds;
use super::undo::Undo;
use crate::demo::start_test_bed;
use testbed::cluster;
use testbed::harness::AgentPasswordWatcher;
use testbed::image::BuildProfile;
use testbed::terminal::Terminal;
use testbed::workload::{wall_micros, write_gap};

const FAULT_SECONDS_MAX: u64 = 12;
/// On average, one in this many injections has two faults.
const DOUBLE_FAULT_ONE_IN: u8 = 4;
const INSTANCES: usize = 3;
/// Free bytes left on a filled disk.
const NEARLY_FULL: u64 = 64 * 1024;

type InjectFault = fn(&mut DrillContext<'_>, &str) -> Result<(), DrillError>;

/// Faults that affect one instance or its node.
const INSTANCE_FAULTS: &[(&str, InjectFault)] = &[
    ("kill mysqld", |scene, pod| scene.kill_mysqld(pod)),
    ("force-delete the Pod", |scene, pod| scene.force_delete(pod)),
    ("freeze mysqld", |scene, pod| scene.freeze_mysqld(pod)),
    ("freeze agent and mysqld", |scene, pod| {
        scene.freeze_agent_and_mysqld(pod).map(drop)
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
        let others = scene.other_instances(pod)?;
        others.iter().try_for_each(|o| scene.partition_pods(pod, o))
    }),
    ("drop packets to peers", |scene, pod| {
        let others = scene.other_instances(pod)?;
        others
            .iter()
            .try_for_each(|o| scene.partition_one_way(pod, o))
    }),
    ("drop packets from peers", |scene, pod| {
        let others = scene.other_instances(pod)?;
        others
            .iter()
            .try_for_each(|o| scene.partition_one_way(o, pod))
    }),
    ("partition from operators", |scene, pod| {
        scene.partition_from_operators(pod)
    }),
];

/// At most one per injection. It goes last because other faults need the API server to find their
/// targets.
const CONTROL_PLANE_FAULTS: &[(&str, InjectFault)] = &[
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
fn faults() -> impl Iterator<Item = &'static (&'static str, InjectFault)> {
    INSTANCE_FAULTS.iter().chain(CONTROL_PLANE_FAULTS)
}

pub(super) fn fault_titles() -> impl Iterator<Item = &'static str> {
    faults().map(|(title, _)| *title)
}

/// Faults that are active at the same time.
#[derive(Debug, Clone, PartialEq, Eq)]
struct FaultInjection {
    /// Which faults, and of which instance: 0 is the primary. In this order.
    faults: Vec<(usize, usize)>,
    seconds: u64,
}

impl FaultInjection {
    fn draw(rng: &mut fastrand::Rng) -> Self {
        let fault = |rng: &mut fastrand::Rng| rng.usize(0..faults().count());
        // Every second fault is the primary's.
        let whom = if rng.bool() {
            0
        } else {
            rng.usize(1..INSTANCES)
        };
        let mut faults = vec![(fault(rng), whom)];
        if rng.u8(0..DOUBLE_FAULT_ONE_IN) == 0 {
            let other = (whom + rng.usize(1..INSTANCES)) % INSTANCES;
            faults.push((fault(rng), other));
        }
        faults.sort_by_key(|(fault, _)| is_control_plane_fault(*fault));
        if faults
            .iter()
            .all(|(fault, _)| is_control_plane_fault(*fault))
        {
            faults.truncate(1);
        }
        let seconds = rng.u64(1..FAULT_SECONDS_MAX);
        Self { faults, seconds }
    }
}

fn is_control_plane_fault(fault: usize) -> bool {
    fault >= INSTANCE_FAULTS.len()
}

/// The result of an injection from which the cluster recovered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InjectionResult {
    /// The faults.
    pub titles: Vec<&'static str>,
    /// How often the primary changed.
    pub failovers: u64,
    /// The longest time without an acknowledged write; `None`: nobody knows.
    pub gap_milliseconds: Option<u64>,
}

/// The result of one seed.
#[derive(Debug)]
pub struct SeedResult {
    /// Which.
    pub seed: u64,
    /// How many blows it was to be.
    pub injections: u32,
    /// What was survived, in order.
    pub completed: Vec<InjectionResult>,
    /// What was measured in the end, or what failed.
    pub result: Result<DrillMeasurement, DrillError>,
}

impl SeedResult {
    /// The command that reproduces this run.
    pub fn command(&self) -> String {
        let Self {
            seed, injections, ..
        } = self;
        format!("cargo xtask e2e --random {injections} --seed {seed}")
    }
}

/// Runs one seed. After a failure, the cluster is left running for inspection.
pub fn run_random(blows: u32, seed: u64) -> Result<SeedResult, DrillError> {
    let mut terminal = Terminal::new();
    let stage = start_test_bed(BuildProfile::Debug, &mut terminal)?;
    let passwords = AgentPasswordWatcher::start();
    let mut hall = DrillRunner::new(&stage, &passwords);
    let round = run_seed(&mut hall, blows, seed, &mut terminal)?;
    if round.result.is_ok() {
        cluster::down()?;
    }
    Ok(round)
}

/// Runs and verifies one seed. Returns `Err` only if setup fails.
pub(super) fn run_seed(
    hall: &mut DrillRunner<'_>,
    injections: u32,
    seed: u64,
    terminal: &mut Terminal,
) -> Result<SeedResult, DrillError> {
    let plot = RunSpec {
        table: format!("drill_random_{seed}"),
        expected_signals: None,
    };
    terminal.log(&format!("seed {seed}"));
    let scene = hall.prepare_context(ClusterSetup::Three, &plot.table, terminal)?;
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut completed = Vec::new();
    let result = run_and_verify(scene, &plot, |scene, logs| {
        for _ in 0..injections {
            completed.push(inject_and_recover(scene, &FaultInjection::draw(&mut rng))?);
            // They go with their Pods.
            logs.scan(scene.stage)?;
        }
        Ok(())
    });
    Ok(SeedResult {
        seed,
        injections,
        completed,
        result,
    })
}

fn inject_and_recover(
    scene: &mut DrillContext<'_>,
    blow: &FaultInjection,
) -> Result<InjectionResult, DrillError> {
    let mut instances = vec![scene.primary()?];
    instances.extend(scene.replicas()?);
    let before = scene.snapshot()?.epoch();
    let (began, at) = (Instant::now(), wall_micros());
    let mut titles = Vec::new();
    for (fault, whom) in &blow.faults {
        let found = faults().nth(*fault).zip(instances.get(*whom));
        let ((title, break_it), pod) =
            found.ok_or_else(|| DrillError::Assertion("an instance is missing".to_owned()))?;
        match is_control_plane_fault(*fault) {
            true => scene.print_progress(title),
            false => scene.print_progress(&format!("{title} ({pod})")),
        }
        break_it(scene, pod)?;
        titles.push(*title);
    }
    scene.hold_fault(Duration::from_secs(blow.seconds));
    let is_api_away = |undo: &Undo| matches!(undo, Undo::ApiServer | Undo::Etcd);
    let was_api_away = scene.undo_stack.iter().any(is_api_away);
    scene.undo_faults()?;
    if was_api_away {
        scene.wait_for_kube_proxy(at)?;
    }
    scene.wait_for_writes()?;
    let after = scene.wait_until_healthy()?.epoch();
    let healthy_seconds = began.elapsed().as_secs_f64();
    scene.wait_for_operators()?;
    let gap = write_gap(scene.writer.history()?, at, wall_micros());
    if blow
        .faults
        .iter()
        .any(|(fault, _)| is_control_plane_fault(*fault))
    {
        scene.wait_for_endpoint_controller()?;
    }
    let survived = InjectionResult {
        titles,
        failovers: after.saturating_sub(before),
        gap_milliseconds: gap.map(|gap| gap.milliseconds()),
    };
    scene.print_progress(&format!(
        "undone after {} s; write gap {}; Healthy after {healthy_seconds:.1} s",
        blow.seconds,
        seconds(survived.gap_milliseconds)
    ));
    Ok(survived)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draws(seed: u64) -> Vec<FaultInjection> {
        let mut rng = fastrand::Rng::with_seed(seed);
        (0..2000).map(|_| FaultInjection::draw(&mut rng)).collect()
    }

    #[test]
    fn seed_is_deterministic() {
        assert_eq!(draws(7), draws(7));
        assert_ne!(draws(7), draws(8));
    }

    #[test]
    fn draws_every_fault_and_some_pairs() {
        let blows = draws(1);
        for (number, title) in fault_titles().enumerate() {
            let hits =
                |blow: &FaultInjection| blow.faults.iter().any(|(fault, _)| *fault == number);
            assert!(blows.iter().any(hits), "{title} never happened");
        }
        let doubles = blows.iter().filter(|blow| blow.faults.len() == 2).count();
        assert!((300..600).contains(&doubles), "{doubles} of 2000");
    }

    #[test]
    fn pairs_have_distinct_targets_and_control_plane_last() {
        for FaultInjection { faults, seconds } in draws(2) {
            assert!((1..FAULT_SECONDS_MAX).contains(&seconds));
            if let [(first, one), (_, other)] = faults[..] {
                assert_ne!(one, other);
                assert!(!is_control_plane_fault(first), "{faults:?}");
            }
        }
    }
}
