//! `cargo xtask bench`: repeats the demo's faults on a release build, and compares the medians with
//! their floor. Node crashes are measured with the operator leader on another node and on the
//! crashed node, where its Lease must expire first.

use bench::gaps::{FaultTimings, table};
use bench::phases::{self, print_breakdowns, step_gap};
use drills::demo::{
    DemoError, DemoRun, Fault, LeaderLocation, StepMeasurement, WriterLoad, start_demo,
    start_test_bed, start_writer, stop_test_bed, verify_demo,
};
use testbed::harness::AgentPasswordWatcher;
use testbed::image::MysqlImage;
use testbed::terminal::Terminal;
use testbed::workload::WriteHistory;

use super::RUNS;
use super::floor::{FloorAccount, FloorScript};
use super::switchover::{self, Load, SwitchoverSeries};
use crate::program::Program;

/// The row of the busy switchovers that the operator postponed until sysbench had exited.
const POSTPONED_TITLE: &str = "switchover, postponed until the load ended";

/// A fault to benchmark, in execution order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum BenchScenario {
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
pub(crate) fn measure(parts: &[BenchScenario], program: &Program) -> Result<(), DemoError> {
    let mut terminal = Terminal::new();
    let harness = start_test_bed(MysqlImage::default(), || program.build(), &mut terminal)?;
    let passwords = AgentPasswordWatcher::start();
    let mut play = start_demo(
        &harness,
        MysqlImage::default(),
        WriterLoad::Benchmark,
        &mut terminal,
    )?;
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
    let mut writer = start_writer(&harness, &name, "katazuke_floor", WriterLoad::Benchmark)?;
    let mut script = FloorScript::take_over(&harness, &name, &account)?;
    for (part, fault) in parts.iter().filter_map(|it| Some((*it, it.floor_fault()?))) {
        if let Some(row) = rows.iter_mut().find(|row| row.title == fault.title()) {
            row.floor = script.measure(part, &mut writer)?;
        }
    }
    writer.stop()?;
    drop(script);
    stop_test_bed(&mut terminal)?;
    println!("\n{}", table(&rows));
    Ok(())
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
                    ..FaultTimings::default()
                });
                rows.len() - 1
            });
        rows[at].gaps.push(step.gap_milliseconds);
        rows[at].downtimes.extend(step.downtime_milliseconds);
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
