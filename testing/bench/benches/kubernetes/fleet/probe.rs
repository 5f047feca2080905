//! Writes to the real cluster and times its failovers.

use std::time::{Duration, Instant};

use drills::demo::measure::StepRunner;
use drills::demo::{DemoError, Fault, demo_cluster_name};
use testbed::cluster::{CLIENT_NAMESPACE, Cluster};
use testbed::harness::{Signal, TestHarness};
use testbed::host::project_root;
use testbed::terminal::Terminal;
use testbed::workload::{Probes, RunArguments, Writer, wall_micros, write_gap};

use super::FleetError;
use super::kubelet::Kubelet;

const WRITER_SECONDS_MAX: u64 = 3600;
/// One light client beside the probe client, because the workload shares the operator's cores.
const CLIENTS: u32 = 1;
const PAUSE_MILLISECONDS: u64 = 40;

/// The workload of one phase. Each has its own table.
pub(super) struct Probe<'a> {
    harness: &'a TestHarness,
    kubelet: Kubelet,
    table: String,
    writer: Writer,
    steps: StepRunner<'a, Cluster>,
}

/// The times of one failover.
#[derive(Debug, Clone, Copy)]
pub(super) struct Failover {
    pub(super) write_gap: Duration,
    /// From the kill to the new primary's role label, and from there to the first write. `None` if
    /// the primary did not change.
    pub(super) split: Option<(Duration, Duration)>,
}

impl<'a> Probe<'a> {
    pub(super) fn start(harness: &'a TestHarness, kubelet: &Kubelet) -> Result<Self, FleetError> {
        let name = demo_cluster_name();
        let table = format!("writes_{}", wall_micros());
        let arguments = RunArguments {
            target: harness.primary_target(&name, &table)?,
            record: project_root().join("target/fleet/writes.jsonl"),
            clients: CLIENTS,
            pause_milliseconds: PAUSE_MILLISECONDS,
            seconds_max: WRITER_SECONDS_MAX,
            probes: Probes::Concurrent,
        };
        Ok(Self {
            harness,
            kubelet: kubelet.clone(),
            table,
            writer: Writer::start(CLIENT_NAMESPACE, &arguments)?,
            steps: StepRunner::new(harness, name, 0.0),
        })
    }

    /// Kills the primary's mysqld, calls `after_kill` and waits until the cluster is Healthy.
    pub(super) fn fail_over(
        &mut self,
        terminal: &mut Terminal,
        mut after_kill: impl FnMut(),
    ) -> Result<Failover, FleetError> {
        let harness = self.harness;
        let namespace = demo_cluster_name().namespace;
        let mut killed_at = Instant::now();
        let mut killed_micros = 0;
        let fault = Fault::KillMysqld;
        self.steps
            .measure(&fault, &mut self.writer, terminal, |primary| {
                let processes = harness.processes(&namespace, primary)?;
                (killed_at, killed_micros) = (Instant::now(), wall_micros());
                processes.signal_mysqld(Signal::SIGKILL)?;
                after_kill();
                Ok(None)
            })?;
        let history = self.writer.history()?;
        let measured =
            self.steps.report.steps.last().and_then(|step| {
                Some((step, write_gap(history, killed_micros, step.until_micros)?))
            });
        let (step, gap) = measured.ok_or_else(|| DemoError::NoGap {
            step: fault.title().to_owned(),
        })?;
        let outage = Duration::from_micros(gap.until_micros.saturating_sub(killed_micros));
        let labeled_at = self.kubelet.observed().primary_since.get(&step.to).copied();
        let to_label = labeled_at.and_then(|time| time.checked_duration_since(killed_at));
        let split = to_label.map(|to_label| (to_label, outage.saturating_sub(to_label)));
        if let Some((to_label, to_write)) = split {
            terminal.log(&format!(
                "  role label after {to_label:.2?}, first write {to_write:.2?} later"
            ));
        }
        Ok(Failover {
            write_gap: Duration::from_millis(gap.milliseconds()),
            split,
        })
    }

    /// Stops the workload and checks that every instance has every acknowledged write.
    pub(super) fn verify(mut self, terminal: &mut Terminal) -> Result<(), FleetError> {
        let history = self.writer.stop()?;
        self.steps.check_single_primary(&history)?;
        let name = demo_cluster_name();
        let report = self
            .harness
            .check_consistency(&name, &self.table, &history, terminal)?;
        if !report.verdict.is_consistent() {
            return Err(FleetError::Verification(Box::new(report.verdict)));
        }
        let writes = history.acknowledged_writes().count();
        terminal.log(&format!("the probe has all {writes} acknowledged writes"));
        Ok(())
    }
}
