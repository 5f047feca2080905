//! Random faults under continuous load. The seed determines faults, targets and durations, but not
//! the system's timing. Each injection has one or two faults, and the cluster must be Healthy
//! before the next.

use std::time::{Duration, Instant};

use super::DrillError;
use super::catalog::ClusterSetup;
use super::context::DrillContext;
use super::oracle::DrillMeasurement;
use super::run::{DrillRunner, RunSpec, WRITERS, run_and_verify, start_drill_test_bed};
use super::tables::seconds;
use super::undo::Undo;
use testbed::cluster;
use testbed::harness::AgentPasswordWatcher;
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
    ("kill mysqld", |context, pod| context.kill_mysqld(pod)),
    ("force-delete the Pod", |context, pod| {
        context.force_delete(pod)
    }),
    ("freeze mysqld", |context, pod| context.freeze_mysqld(pod)),
    ("freeze agent and mysqld", |context, pod| {
        context.freeze_agent_and_mysqld(pod).map(drop)
    }),
    ("fill the disk", |context, pod| {
        context.fill_disk(pod, NEARLY_FULL).map(drop)
    }),
    ("crash the node", |context, pod| {
        let node = context.node_of(pod)?;
        context.crash_node(&node)
    }),
    ("power off the node", |context, pod| {
        let node = context.node_of(pod)?;
        context.power_loss(&node)
    }),
    ("freeze the node", |context, pod| {
        let node = context.node_of(pod)?;
        context.freeze_node(&node)
    }),
    ("isolate the node", |context, pod| {
        let node = context.node_of(pod)?;
        context.isolate_node(&node)
    }),
    ("add 100 ms node latency", |context, pod| {
        let node = context.node_of(pod)?;
        context.slow_node(&node)
    }),
    ("partition from peers", |context, pod| {
        let others = context.other_instances(pod)?;
        others
            .iter()
            .try_for_each(|o| context.partition_pods(pod, o))
    }),
    ("drop packets to peers", |context, pod| {
        let others = context.other_instances(pod)?;
        others
            .iter()
            .try_for_each(|o| context.partition_one_way(pod, o))
    }),
    ("drop packets from peers", |context, pod| {
        let others = context.other_instances(pod)?;
        others
            .iter()
            .try_for_each(|o| context.partition_one_way(o, pod))
    }),
    ("partition from operators", |context, pod| {
        context.partition_from_operators(pod)
    }),
];

/// At most one per injection. It goes last because other faults need the API server to find their
/// targets.
const CONTROL_PLANE_FAULTS: &[(&str, InjectFault)] = &[
    ("kill the operator leader", |context, _| {
        Ok(context.harness.kill_operator()?)
    }),
    ("kill the API server", |context, _| {
        context.kill_api_server()
    }),
    ("kill etcd", |context, _| context.kill_etcd()),
    ("freeze kube-controller-manager", |context, _| {
        context.freeze_controllers()
    }),
];

/// Drawn separately from the lists above, whose lengths determine the faults of the regression seeds.
const SHUTDOWN: &(&str, InjectFault) = &("shut down the node", |context, pod| {
    let node = context.node_of(pod)?;
    context.shut_down_node(&node)
});
const SHUTDOWN_INDEX: usize = INSTANCE_FAULTS.len() + CONTROL_PLANE_FAULTS.len();
const SHUTDOWN_ONE_IN: u8 = 16;
/// With this value, the seeds 1270, 2253, 2424 and 3015 draw no shutdown.
const SHUTDOWN_SALT: u64 = 2;

/// All faults, in the order that seeds index them.
fn faults() -> impl Iterator<Item = &'static (&'static str, InjectFault)> {
    let listed = INSTANCE_FAULTS.iter().chain(CONTROL_PLANE_FAULTS);
    listed.chain([SHUTDOWN])
}

fn draw_fault(rng: &mut fastrand::Rng) -> usize {
    let listed = rng.usize(0..SHUTDOWN_INDEX);
    let mut separate = fastrand::Rng::with_seed(rng.get_seed() ^ SHUTDOWN_SALT);
    if separate.u8(0..SHUTDOWN_ONE_IN) == 0 {
        SHUTDOWN_INDEX
    } else {
        listed
    }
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
        // Every second fault is the primary's.
        let whom = if rng.bool() {
            0
        } else {
            rng.usize(1..INSTANCES)
        };
        let mut faults = vec![(draw_fault(rng), whom)];
        if rng.u8(0..DOUBLE_FAULT_ONE_IN) == 0 {
            let other = (whom + rng.usize(1..INSTANCES)) % INSTANCES;
            faults.push((draw_fault(rng), other));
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
    (INSTANCE_FAULTS.len()..SHUTDOWN_INDEX).contains(&fault)
}

/// The result of an injection from which the cluster recovered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InjectionResult {
    /// The faults.
    pub titles: Vec<&'static str>,
    /// How often the primary changed.
    pub failovers: u64,
    /// The longest time without an acknowledged write, if known.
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
    let harness = start_drill_test_bed(&mut terminal)?;
    let passwords = AgentPasswordWatcher::start();
    let mut hall = DrillRunner::new(&harness, &passwords);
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
    let context = hall.prepare_context(ClusterSetup::Three, &plot.table, WRITERS, terminal)?;
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut completed = Vec::new();
    let result = run_and_verify(context, &plot, |context, logs| {
        for _ in 0..injections {
            completed.push(inject_and_recover(
                context,
                &FaultInjection::draw(&mut rng),
            )?);
            // They go with their Pods.
            logs.scan(context.harness)?;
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
    context: &mut DrillContext<'_>,
    blow: &FaultInjection,
) -> Result<InjectionResult, DrillError> {
    let mut instances = vec![context.primary()?];
    instances.extend(context.replicas()?);
    let before = context.snapshot()?.epoch();
    let began = Instant::now();
    let at = wall_micros();
    let mut titles = Vec::new();
    for (fault, whom) in &blow.faults {
        let found = faults().nth(*fault).zip(instances.get(*whom));
        let ((title, break_it), pod) =
            found.ok_or_else(|| DrillError::Assertion("an instance is missing".to_owned()))?;
        if is_control_plane_fault(*fault) {
            context.print_progress(title);
        } else {
            context.print_progress(&format!("{title} ({pod})"));
        }
        break_it(context, pod)?;
        titles.push(*title);
    }
    context.hold_fault(Duration::from_secs(blow.seconds));
    let is_api_away = |undo: &Undo| matches!(undo, Undo::ApiServer | Undo::Etcd);
    let was_api_away = context.undo_stack.iter().any(is_api_away);
    context.undo_faults()?;
    if was_api_away {
        context.wait_for_kube_proxy(at)?;
    }
    context.wait_for_writes()?;
    let after = context.wait_until_healthy()?.epoch();
    let healthy_seconds = began.elapsed().as_secs_f64();
    context.wait_for_operators()?;
    let gap = write_gap(context.writer.history()?, at, wall_micros());
    if blow
        .faults
        .iter()
        .any(|(fault, _)| is_control_plane_fault(*fault))
    {
        context.wait_for_endpoint_controller()?;
    }
    let survived = InjectionResult {
        titles,
        failovers: after.saturating_sub(before),
        gap_milliseconds: gap.map(|gap| gap.milliseconds()),
    };
    context.print_progress(&format!(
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
