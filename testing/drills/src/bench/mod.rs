//! `cargo xtask bench`: repeats the demo's faults on a release build, and compares the medians with
//! their floor. Node crashes are measured with the operator leader on another node and on the
//! crashed node, where its Lease must expire first.

mod floor;
mod phases;

pub mod fleet;

use crate::demo::{
    DemoError, DemoRun, Fault, LeaderLocation, StepMeasurement, start_demo, start_test_bed,
    start_writer, stop_test_bed, verify_demo,
};
use floor::{FloorAccount, FloorScript};
use testbed::harness::AgentPasswordWatcher;
use testbed::image::{BuildProfile, MysqlImage};
use testbed::terminal::{Table, Terminal};
use testbed::workload::{WriteHistory, write_gap};

/// How often each fault is measured.
const RUNS: usize = 5;

/// The measurements for one kind of fault.
#[derive(Debug, Clone, PartialEq)]
pub struct FaultTimings {
    /// The fault.
    pub title: String,
    /// Write gaps in milliseconds.
    pub gaps: Vec<u64>,
    /// Seconds to Healthy, where it can be.
    pub healthy: Vec<f64>,
    /// The write gaps of the bare script, where there is one.
    pub floor: Vec<u64>,
}

/// A fault to benchmark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum BenchScenario {
    /// The primary's mysqld is killed.
    Mysqld,
    /// The primary's Pod is deleted by force.
    Pod,
    /// A planned switchover.
    Switchover,
    /// The primary's node is lost and comes back.
    Node,
}

impl BenchScenario {
    /// All scenarios, in execution order.
    pub const ALL: [Self; 4] = [Self::Mysqld, Self::Pod, Self::Switchover, Self::Node];

    /// The fault, unless the scenario needs several.
    fn fault(self) -> Option<Fault> {
        match self {
            Self::Mysqld => Some(Fault::KillMysqld),
            Self::Pod => Some(Fault::ForceDeletePod),
            Self::Switchover => Some(Fault::SwitchOver { to: None }),
            Self::Node => None,
        }
    }
}

/// Runs the selected scenarios.
pub fn bench(parts: &[BenchScenario]) -> Result<Vec<FaultTimings>, DemoError> {
    let mut terminal = Terminal::new();
    let harness = start_test_bed(BuildProfile::Release, &mut terminal)?;
    let passwords = AgentPasswordWatcher::start();
    let mut play = start_demo(&harness, MysqlImage::default(), &mut terminal)?;
    let name = play.name.clone();
    let account = FloorAccount::create(&harness, &name, &passwords)?;
    drop(passwords);
    let played = parts.iter().try_for_each(|part| match part.fault() {
        Some(fault) => (0..RUNS).try_for_each(|_| play.measure(&fault, &mut terminal)),
        None => measure_node_crashes(&mut play, &mut terminal),
    });
    let history = play.stop_writer(&mut terminal)?;
    played?;
    verify_demo(&mut play, &history, &mut terminal)?;
    let report = play.into_report();
    println!("{}", report.summary());
    let mut rows = group_by_fault(&report.steps);
    let actions = phases::finished_actions(&harness);
    let mut writer = start_writer(&harness, &name, "katazuke_floor")?;
    let mut script = FloorScript::take_over(&harness, &name, &account)?;
    for (part, fault) in parts.iter().filter_map(|it| Some((*it, it.fault()?))) {
        print_breakdowns(fault.title(), &report.steps, &history, &actions);
        if let Some(row) = rows.iter_mut().find(|row| row.title == fault.title()) {
            row.floor = script.measure(part, &mut writer)?;
        }
    }
    writer.stop()?;
    drop(script);
    stop_test_bed(&mut terminal)?;
    Ok(rows)
}

fn print_breakdowns(
    title: &str,
    steps: &[StepMeasurement],
    history: &WriteHistory,
    actions: &[(u64, String)],
) {
    let mut runs: Vec<_> = steps.iter().filter(|step| step.title == title).collect();
    runs.sort_by_key(|step| step.gap_milliseconds);
    for (label, run) in [
        ("median", runs.get(runs.len() / 2)),
        ("slowest", runs.last()),
    ] {
        if let Some(gap) = run.and_then(|it| write_gap(history, it.since_micros, it.until_micros)) {
            let title = format!("{title}, {label} run");
            println!("\n{}", phases::breakdown(&title, &gap, actions));
        }
    }
}

fn measure_node_crashes(play: &mut DemoRun<'_>, terminal: &mut Terminal) -> Result<(), DemoError> {
    for wanted in [LeaderLocation::Elsewhere, LeaderLocation::OnCrashedNode] {
        for _ in 0..RUNS {
            place_primary(play, wanted, terminal)?;
            play.measure(&Fault::CrashNode, terminal)?;
            play.measure(&Fault::StartNode, terminal)?;
        }
    }
    Ok(())
}

/// Moves the primary onto or off the operator leader's node.
fn place_primary(
    play: &mut DemoRun<'_>,
    wanted: LeaderLocation,
    terminal: &mut Terminal,
) -> Result<(), DemoError> {
    let harness = play.harness;
    let leader = harness.node_of(&harness.leader()?)?;
    let primary = harness.snapshot(&play.name)?;
    let primary = primary
        .as_ref()
        .and_then(|snapshot| snapshot.primary())
        .unwrap_or_default();
    let mut fitting = Vec::new();
    for pod in harness.pods(&play.name)? {
        let is_with_leader = harness.node_of(&pod)? == leader;
        if is_with_leader == (wanted == LeaderLocation::OnCrashedNode) {
            fitting.extend(pod.metadata.name);
        }
    }
    if fitting.iter().any(|pod| pod == primary) {
        return Ok(());
    }
    let to = fitting
        .into_iter()
        .next()
        .ok_or_else(|| DemoError::NoInstance {
            cluster: play.name.to_string(),
            wanted: match wanted {
                LeaderLocation::OnCrashedNode => format!("on node {leader}"),
                LeaderLocation::Elsewhere => format!("outside node {leader}"),
            },
        })?;
    play.measure(&Fault::SwitchOver { to: Some(to) }, terminal)
}

fn group_by_fault(steps: &[StepMeasurement]) -> Vec<FaultTimings> {
    let mut rows: Vec<FaultTimings> = Vec::new();
    for step in steps {
        let title = match step.leader {
            Some(LeaderLocation::Elsewhere) => {
                format!("{} (operator leader elsewhere)", step.title)
            }
            Some(LeaderLocation::OnCrashedNode) => {
                format!("{} (hosts operator leader)", step.title)
            }
            None => step.title.to_owned(),
        };
        let at = rows
            .iter()
            .position(|row| row.title == title)
            .unwrap_or_else(|| {
                rows.push(FaultTimings {
                    title,
                    gaps: Vec::new(),
                    healthy: Vec::new(),
                    floor: Vec::new(),
                });
                rows.len() - 1
            });
        rows[at].gaps.push(step.gap_milliseconds);
        rows[at].healthy.extend(step.healthy_seconds);
    }
    rows
}

/// Formats the medians and ranges.
pub fn table(rows: &[FaultTimings]) -> Table {
    let mut table = Table::new(&[
        "fault",
        "runs",
        "write gap",
        "(min – max)",
        "floor",
        "ratio",
        "Healthy after",
    ]);
    for row in rows {
        let mut gaps = row.gaps.clone();
        gaps.sort_unstable();
        let mut healthy = row.healthy.clone();
        healthy.sort_by(f64::total_cmp);
        let gap = |at: Option<&u64>| at.map_or("–".to_owned(), |gap| format!("{gap} ms"));
        let range = format!("{} – {}", gap(gaps.first()), gap(gaps.last()));
        let median = healthy.get(healthy.len() / 2);
        let mut floor = row.floor.clone();
        floor.sort_unstable();
        let floor = floor.get(floor.len() / 2);
        let percent = gaps
            .get(gaps.len() / 2)
            .zip(floor)
            .and_then(|(gap, floor)| (gap * 100).checked_div(*floor));
        table.row([
            row.title.clone(),
            gaps.len().to_string(),
            gap(gaps.get(gaps.len() / 2)),
            range,
            gap(floor),
            percent.map_or("–".to_owned(), |it| {
                format!("{}.{:02}×", it / 100, it % 100)
            }),
            median.map_or("–".to_owned(), |seconds| format!("{seconds:.1} s")),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_shows_median_and_range() {
        let rows = [FaultTimings {
            title: "x".into(),
            gaps: vec![900, 100, 300],
            healthy: vec![3.0, 1.0, 2.0],
            floor: vec![200, 500, 100],
        }];
        let text = table(&rows).to_string();
        assert!(
            text.contains("300 ms") && text.contains("100 ms – 900 ms"),
            "{text}"
        );
        assert!(text.contains("2.0 s") && text.contains("1.50×"), "{text}");
    }
}
