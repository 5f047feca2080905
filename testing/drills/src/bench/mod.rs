//! `cargo xtask bench`: repeats the demo's faults on a release build and reports medians. Node
//! crashes are measured with the operator leader on another node and on the crashed node, where its
//! Lease must expire first.

pub mod fleet;

use crate::demo::{
    CleanupPolicy, DemoError, DemoRun, Fault, LeaderLocation, StepMeasurement, finish_demo,
    start_demo, start_test_bed,
};
use testbed::image::{BuildProfile, MysqlImage};
use testbed::terminal::{Table, Terminal};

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
}

/// Runs the selected scenarios.
pub fn bench(parts: &[BenchScenario]) -> Result<Vec<FaultTimings>, DemoError> {
    let mut terminal = Terminal::new();
    let harness = start_test_bed(BuildProfile::Release, &mut terminal)?;
    let mut play = start_demo(&harness, MysqlImage::default(), &mut terminal)?;
    let played = parts
        .iter()
        .try_for_each(|part| measure(*part, &mut play, &mut terminal));
    let history = play.stop_writer(&mut terminal)?;
    played?;
    let score = finish_demo(play, &history, CleanupPolicy::Delete, &mut terminal)?;
    println!("{}", score.summary());
    Ok(group_by_fault(&score.steps))
}

fn measure(
    part: BenchScenario,
    play: &mut DemoRun<'_>,
    terminal: &mut Terminal,
) -> Result<(), DemoError> {
    let fault = match part {
        BenchScenario::Mysqld => Fault::KillMysqld,
        BenchScenario::Pod => Fault::ForceDeletePod,
        BenchScenario::Switchover => Fault::SwitchOver { to: None },
        BenchScenario::Node => return measure_node_crashes(play, terminal),
    };
    (0..RUNS).try_for_each(|_| play.measure(&fault, terminal))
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
    let mut table = Table::new(&["fault", "runs", "write gap", "(min – max)", "Healthy after"]);
    for row in rows {
        let mut gaps = row.gaps.clone();
        gaps.sort_unstable();
        let mut healthy = row.healthy.clone();
        healthy.sort_by(f64::total_cmp);
        let gap = |at: Option<&u64>| at.map_or("–".to_owned(), |gap| format!("{gap} ms"));
        let range = format!("{} – {}", gap(gaps.first()), gap(gaps.last()));
        let median = healthy.get(healthy.len() / 2);
        table.row([
            row.title.clone(),
            gaps.len().to_string(),
            gap(gaps.get(gaps.len() / 2)),
            range,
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
        }];
        let text = table(&rows).to_string();
        assert!(
            text.contains("300 ms") && text.contains("100 ms – 900 ms"),
            "{text}"
        );
        assert!(text.contains("2.0 s"), "{text}");
    }
}
