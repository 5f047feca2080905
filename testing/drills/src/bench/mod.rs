//! `cargo xtask bench`: repeats the demo's faults on a release build, and compares the medians with
//! their floor. Node crashes are measured with the operator leader on another node and on the
//! crashed node, where its Lease must expire first.

mod floor;
mod phases;
mod switchover;
mod sysbench;

pub mod fleet;
pub mod in_use;

use crate::demo::{
    DemoError, DemoRun, Fault, LeaderLocation, StepMeasurement, start_demo, start_test_bed,
    start_writer, stop_test_bed, verify_demo,
};
use floor::{FloorAccount, FloorScript};
use switchover::{Load, SwitchoverSeries};
use testbed::harness::AgentPasswordWatcher;
use testbed::image::{BuildProfile, MysqlImage};
use testbed::terminal::{Table, Terminal};
use testbed::workload::{DowntimeInterval, WriteHistory, write_gap};

/// How often each fault is measured.
const RUNS: usize = 5;
/// The row of the busy switchovers that the operator postponed until sysbench had exited.
const POSTPONED_TITLE: &str = "switchover, postponed until the load ended";

/// The measurements for one kind of fault.
#[derive(Debug, Clone, PartialEq)]
pub struct FaultTimings {
    /// The fault.
    pub title: String,
    /// Write gaps in milliseconds.
    pub gaps: Vec<u64>,
    /// The write gaps through the proxy, for switchovers.
    pub proxy_gaps: Vec<u64>,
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
    /// A planned switchover, measured directly and through the proxy.
    Switchover,
    /// The same, while 32 sysbench threads use the primary's Service.
    BusySwitchover,
    /// The same, while 32 sysbench threads use the proxy.
    BusyProxySwitchover,
    /// The primary's node is lost and comes back.
    Node,
}

impl BenchScenario {
    /// All scenarios, in execution order.
    pub const ALL: [Self; 6] = [
        Self::Mysqld,
        Self::Pod,
        Self::Switchover,
        Self::BusySwitchover,
        Self::BusyProxySwitchover,
        Self::Node,
    ];

    /// The fault that the floor is compared with, if the scenario has a floor.
    fn floor_fault(self) -> Option<Fault> {
        match self {
            Self::Mysqld => Some(Fault::KillMysqld),
            Self::Pod => Some(Fault::ForceDeletePod),
            Self::Switchover => Some(Fault::SwitchOver { to: None }),
            Self::BusySwitchover | Self::BusyProxySwitchover | Self::Node => None,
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
    let played: Result<Vec<_>, _> = parts
        .iter()
        .filter_map(|part| measure_scenario(&mut play, *part, &mut terminal).transpose())
        .collect();
    let history = play.stop_writer(&mut terminal)?;
    let switchovers = played?;
    verify_demo(&mut play, &history, &mut terminal)?;
    let mut report = play.into_report();
    println!("{}", report.summary());
    for series in &switchovers {
        label_steps(&mut report.steps, series, &history);
    }
    let mut rows = group_by_fault(&report.steps, &switchovers);
    let actions = phases::finished_actions(&harness);
    for row in &rows {
        print_breakdowns(&row.title, "direct", &report.steps, &history, &actions);
    }
    for series in &switchovers {
        let (title, history) = (series.load.title(), &series.proxy_history);
        print_breakdowns(title, "proxy", &report.steps, history, &actions);
    }
    let mut writer = start_writer(&harness, &name, "katazuke_floor")?;
    let mut script = FloorScript::take_over(&harness, &name, &account)?;
    for (part, fault) in parts.iter().filter_map(|it| Some((*it, it.floor_fault()?))) {
        if let Some(row) = rows.iter_mut().find(|row| row.title == fault.title()) {
            row.floor = script.measure(part, &mut writer)?;
        }
    }
    writer.stop()?;
    drop(script);
    stop_test_bed(&mut terminal)?;
    Ok(rows)
}

/// Returns the additional measurements of a switchover scenario.
fn measure_scenario(
    play: &mut DemoRun<'_>,
    scenario: BenchScenario,
    terminal: &mut Terminal,
) -> Result<Option<SwitchoverSeries>, DemoError> {
    let mut repeat = |fault| (0..RUNS).try_for_each(|_| play.measure(&fault, terminal));
    let load = match scenario {
        BenchScenario::Mysqld => return repeat(Fault::KillMysqld).map(|()| None),
        BenchScenario::Pod => return repeat(Fault::ForceDeletePod).map(|()| None),
        BenchScenario::Node => return measure_node_crashes(play, terminal).map(|()| None),
        BenchScenario::Switchover => Load::None,
        BenchScenario::BusySwitchover => Load::Direct,
        BenchScenario::BusyProxySwitchover => Load::Proxy,
    };
    switchover::measure(play, load, terminal).map(Some)
}

/// Names the steps of a series after their load.
fn label_steps(steps: &mut [StepMeasurement], series: &SwitchoverSeries, history: &WriteHistory) {
    for step in steps {
        if !series.period.contains(&step.since_micros) {
            continue;
        }
        let is_loaded = step_gap(step, history).is_some_and(|gap| {
            let mut periods = series.loaded_periods.iter();
            periods.any(|period| period.contains(&gap.from_micros))
        });
        step.title = if is_loaded {
            series.load.title()
        } else {
            POSTPONED_TITLE
        };
    }
}

fn step_gap(step: &StepMeasurement, history: &WriteHistory) -> Option<DowntimeInterval> {
    write_gap(history, step.since_micros, step.until_micros)
}

fn print_breakdowns(
    title: &str,
    route: &str,
    steps: &[StepMeasurement],
    history: &WriteHistory,
    actions: &[(u64, String)],
) {
    let runs = steps.iter().filter(|step| step.title == title);
    let mut gaps: Vec<_> = runs.filter_map(|step| step_gap(step, history)).collect();
    gaps.sort_by_key(|gap| gap.until_micros - gap.from_micros);
    for (label, gap) in [
        ("median", gaps.get(gaps.len() / 2)),
        ("slowest", gaps.last()),
    ] {
        if let Some(gap) = gap {
            let title = format!("{title}, {route}, {label} run");
            println!("\n{}", phases::breakdown(&title, gap, actions));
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

fn group_by_fault(
    steps: &[StepMeasurement],
    switchovers: &[SwitchoverSeries],
) -> Vec<FaultTimings> {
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
                    proxy_gaps: Vec::new(),
                    healthy: Vec::new(),
                    floor: Vec::new(),
                });
                rows.len() - 1
            });
        rows[at].gaps.push(step.gap_milliseconds);
        let mut series = switchovers.iter();
        let series = series.find(|series| series.period.contains(&step.since_micros));
        let proxy_gap = series.and_then(|series| step_gap(step, &series.proxy_history));
        rows[at]
            .proxy_gaps
            .extend(proxy_gap.map(|gap| gap.milliseconds()));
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
        "through the proxy",
        "(min – max)",
        "ratio",
        "Healthy after",
    ]);
    for row in rows {
        let mut healthy = row.healthy.clone();
        healthy.sort_by(f64::total_cmp);
        let healthy = healthy.get(healthy.len() / 2);
        let floor = median(&row.floor);
        let [direct, direct_range, direct_ratio] = gap_cells(&row.gaps, floor);
        let [proxy, proxy_range, proxy_ratio] = gap_cells(&row.proxy_gaps, floor);
        table.row([
            row.title.clone(),
            row.gaps.len().to_string(),
            direct,
            direct_range,
            format_gap(floor),
            direct_ratio,
            proxy,
            proxy_range,
            proxy_ratio,
            healthy.map_or("–".to_owned(), |seconds| format!("{seconds:.1} s")),
        ]);
    }
    table
}

/// The median, the range and the median's ratio to the floor.
fn gap_cells(gaps: &[u64], floor: Option<u64>) -> [String; 3] {
    let range = gaps.iter().min().zip(gaps.iter().max());
    let percent = median(gaps)
        .zip(floor)
        .and_then(|(gap, floor)| (gap * 100).checked_div(floor));
    [
        format_gap(median(gaps)),
        range.map_or("–".to_owned(), |(min, max)| {
            format!("{min} ms – {max} ms")
        }),
        percent.map_or("–".to_owned(), |it| {
            format!("{}.{:02}×", it / 100, it % 100)
        }),
    ]
}

fn median(gaps: &[u64]) -> Option<u64> {
    let mut gaps = gaps.to_vec();
    gaps.sort_unstable();
    gaps.get(gaps.len() / 2).copied()
}

fn format_gap(milliseconds: Option<u64>) -> String {
    milliseconds.map_or("–".to_owned(), |gap| format!("{gap} ms"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_shows_median_and_range() {
        let rows = [FaultTimings {
            title: "x".into(),
            gaps: vec![900, 100, 300],
            proxy_gaps: vec![240, 250, 230],
            healthy: vec![3.0, 1.0, 2.0],
            floor: vec![200, 500, 100],
        }];
        let text = table(&rows).to_string();
        assert!(
            text.contains("300 ms") && text.contains("100 ms – 900 ms"),
            "{text}"
        );
        assert!(text.contains("2.0 s") && text.contains("1.50×"), "{text}");
        assert!(text.contains("240 ms") && text.contains("1.20×"), "{text}");
    }
}
