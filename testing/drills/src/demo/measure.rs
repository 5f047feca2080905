//! Runs and times one fault at a time, on any Kubernetes cluster. Each step starts
//! from a stable MySQLCluster and ends when `completion` says so.

use std::time::{Duration, Instant};

use super::completion::{Decision, Goal, Snapshot, Step, accepts_writes, writer_clock};
use super::report::{DemoReport, StepMeasurement, format_seconds};
use super::{DemoError, Fault, LeaderLocation, html};
use testbed::harness::{Environment, HarnessError, MysqlClusterName, TestHarness, WaitOptions};
use testbed::terminal::Terminal;
use testbed::workload::{
    WriteHistory, application_downtime_ms, primary_terms, wall_micros, write_gap,
};

/// Long enough for a clone on a small, busy machine.
const STEP_SECONDS_MAX: u64 = 420;
/// How long `status.ha` must be unchanged before the next fault.
const STABLE_PERIOD: Duration = Duration::from_secs(3);
/// The operator refuses a switchover while the replicas lag, as on a busy machine.
const SWITCHOVER_REQUESTS_MAX: u32 = 3;

/// A running workload.
pub trait Workload {
    /// The writes attempted so far.
    fn history(&mut self) -> Result<&WriteHistory, HarnessError>;
}

/// Measures the steps of one run.
#[derive(Debug)]
pub struct StepRunner<'a, C> {
    harness: &'a TestHarness<C>,
    name: MysqlClusterName,
    goal: Goal,
    first_epoch: Option<u64>,
    pub report: DemoReport,
}

/// The state in which a step starts.
struct StepStart {
    snapshot: Snapshot,
    primary: String,
    writer_micros: u64,
}

/// The state in which a step ends.
struct StepEnd {
    primary: String,
    recovered_at: Instant,
    history: WriteHistory,
}

impl<'a, C: Environment> StepRunner<'a, C> {
    pub fn new(harness: &'a TestHarness<C>, name: MysqlClusterName, ready_seconds: f64) -> Self {
        Self {
            harness,
            name,
            goal: Goal::Healthy,
            first_epoch: None,
            report: DemoReport {
                ready_seconds,
                ..DemoReport::default()
            },
        }
    }

    /// Calls `inject` with the name of the primary's Pod and measures the recovery.
    pub fn measure(
        &mut self,
        fault: &Fault,
        workload: &mut impl Workload,
        terminal: &mut Terminal,
        mut inject: impl FnMut(&str) -> Result<Option<LeaderLocation>, DemoError>,
    ) -> Result<(), DemoError> {
        let mut first_injection = None;
        for _ in 0..SWITCHOVER_REQUESTS_MAX {
            let start = self.wait_until_stable(workload, terminal)?;
            self.first_epoch.get_or_insert(start.snapshot.epoch);
            terminal.log(&format!("{} (primary: {})", fault.title(), start.primary));
            // A refused switchover can block writes too, so it counts towards the step.
            let (since_micros, injected_at) =
                *first_injection.get_or_insert((start.writer_micros, Instant::now()));
            let leader = inject(&start.primary)?;
            match fault {
                Fault::CrashNode | Fault::ShutDownNode => self.goal = Goal::Available,
                Fault::StartNode => self.goal = Goal::Healthy,
                Fault::KillMysqld
                | Fault::KillContainer
                | Fault::ForceDeletePod
                | Fault::SwitchOver { .. } => {}
            }
            let Some(end) = self.wait_until_complete(fault, &start, workload, terminal)? else {
                terminal.log("  the operator refused the switchover");
                continue;
            };
            let until_micros = writer_clock(&end.history);
            let gap = write_gap(&end.history, since_micros, until_micros).ok_or_else(|| {
                DemoError::NoGap {
                    step: fault.title().to_owned(),
                }
            })?;
            let recovery = end.recovered_at.duration_since(injected_at);
            let step = StepMeasurement {
                title: fault.title(),
                leader,
                gap_milliseconds: gap.milliseconds(),
                downtime_milliseconds: application_downtime_ms(
                    &end.history,
                    since_micros,
                    until_micros,
                ),
                healthy_seconds: (self.goal == Goal::Healthy).then_some(recovery.as_secs_f64()),
                from: start.primary,
                to: end.primary,
                since_micros,
                until_micros,
                lost: 0,
            };
            terminal.log(&summary(&step));
            self.report.steps.push(step);
            return Ok(());
        }
        Err(DemoError::SwitchoverRefused {
            requests: SWITCHOVER_REQUESTS_MAX,
            details: self.harness.describe_cluster(&self.name),
        })
    }

    fn wait_until_stable(
        &self,
        workload: &mut impl Workload,
        terminal: &mut Terminal,
    ) -> Result<StepStart, HarnessError> {
        let what = format!("{} to be stable and accept writes", self.name);
        let wait = WaitOptions {
            what: &what,
            seconds_max: STEP_SECONDS_MAX,
        };
        let mut stable = None;
        self.harness.wait(&wait, terminal, &self.name, |_| {
            let snapshot = self.snapshot()?;
            let history = workload.history()?;
            let Some(primary) = snapshot.stable_primary(self.goal) else {
                stable = None;
                return Ok(None);
            };
            let writer_micros = writer_clock(history);
            stable.take_if(|(version, _, _)| *version != snapshot.version);
            let (_, since, since_micros) =
                *stable.get_or_insert((snapshot.version, Instant::now(), writer_micros));
            let ready =
                since.elapsed() > STABLE_PERIOD && accepts_writes(primary, history, since_micros);
            let primary = primary.pod.clone();
            Ok(ready.then_some(StepStart {
                snapshot,
                primary,
                writer_micros,
            }))
        })
    }

    /// Returns `None` for a refused switchover.
    fn wait_until_complete(
        &self,
        fault: &Fault,
        start: &StepStart,
        workload: &mut impl Workload,
        terminal: &mut Terminal,
    ) -> Result<Option<StepEnd>, HarnessError> {
        let what = format!("the effect of \"{}\" and recovery", fault.title());
        let wait = WaitOptions {
            what: &what,
            seconds_max: STEP_SECONDS_MAX,
        };
        let step = Step {
            fault,
            goal: self.goal,
            before: &start.snapshot,
        };
        let mut recovered: Option<(Instant, u64)> = None;
        self.harness.wait(&wait, terminal, &self.name, |_| {
            let now = self.snapshot()?;
            let history = workload.history()?;
            match step.decide(&now, history, recovered.map(|(_, micros)| micros)) {
                Decision::AwaitEffect | Decision::AwaitRecovery => recovered = None,
                Decision::AwaitWrites => {
                    recovered.get_or_insert((Instant::now(), writer_clock(history)));
                }
                Decision::Refused => return Ok(Some(None)),
                Decision::Complete(primary) => {
                    return Ok(Some(Some(StepEnd {
                        primary: primary.pod.clone(),
                        recovered_at: recovered.map_or_else(Instant::now, |(at, _)| at),
                        history: history.clone(),
                    })));
                }
            }
            Ok(None)
        })
    }

    fn snapshot(&self) -> Result<Snapshot, HarnessError> {
        // Pods first, so that the status is at least as recent as they are.
        let pods = self.harness.pods(&self.name)?;
        let picture =
            self.harness
                .snapshot(&self.name)?
                .ok_or_else(|| HarnessError::MissingField {
                    what: format!("namespace {}", self.name.namespace),
                    field: "MySQLCluster",
                })?;
        Ok(Snapshot::of(&picture, &pods))
    }

    /// Records the final history, and checks that no two servers acknowledged writes at once.
    pub fn check_single_primary(&mut self, history: &WriteHistory) -> Result<(), DemoError> {
        self.report.terms = primary_terms(history);
        self.report.series = html::write_series(history, &self.report.terms);
        let Some(first_epoch) = self.first_epoch else {
            return Ok(());
        };
        let changes = self.snapshot()?.epoch - first_epoch;
        let terms = self.report.terms.len();
        if terms as u64 > changes + 1 {
            return Err(DemoError::TwoPrimaries { terms, changes });
        }
        Ok(())
    }
}

/// A new ID for each request, because the operator ignores one that it has handled.
pub(super) fn switchover_id() -> String {
    format!("demo-{}", wall_micros())
}

fn summary(step: &StepMeasurement) -> String {
    let health = match step.healthy_seconds {
        Some(seconds) => format!("Healthy after {seconds:.1} s"),
        None => "Degraded until the node is back".to_owned(),
    };
    format!(
        "  longest write gap {}; application downtime {}; primary {} → {}; {health}",
        format_seconds(Some(step.gap_milliseconds)),
        format_seconds(step.downtime_milliseconds),
        step.from,
        step.to
    )
}
