//! The faults of the demo and the benchmark, and their injection on the local cluster.

use super::DemoError;
use super::measure::{StepRunner, Workload, switchover_id};
use super::report::DemoReport;
use testbed::cluster::{Cluster, SYSTEMD_STOP_TIMEOUT};
use testbed::harness::{HarnessError, LogScan, MysqlClusterName, TestHarness};
use testbed::terminal::Terminal;
use testbed::workload::{WriteHistory, Writer};

/// A step that disrupts the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// SIGKILL to the primary's mysqld.
    KillMysqld,
    /// SIGKILL to its agent too, as in an OOM kill.
    KillContainer,
    /// The primary's Pod deleted with grace 0.
    ForceDeletePod,
    /// The primary's node dies, with all that is on it.
    CrashNode,
    /// The primary's node is shut down without a drain.
    ShutDownNode,
    /// A planned change of the primary.
    SwitchOver {
        /// To whom; the operator's choice if `None`.
        to: Option<String>,
    },
    /// The node that is down boots again.
    StartNode,
}

impl Fault {
    /// The label in progress output and tables.
    pub fn title(&self) -> &'static str {
        match self {
            Self::KillMysqld => "kill -9 the primary's mysqld",
            Self::KillContainer => "kill -9 the primary's container",
            Self::ForceDeletePod => "force-delete the primary's Pod",
            Self::CrashNode => "crash the primary's node",
            Self::ShutDownNode => "shut down the primary's node",
            Self::SwitchOver { to: None } => "planned switchover",
            // Between two crashes of a node: what has just started is still cold.
            Self::SwitchOver { to: Some(_) } => "switchover between node crashes",
            Self::StartNode => "restart the crashed node",
        }
    }
}

/// Where the operator's leader was when a node crashed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeaderLocation {
    /// On another node.
    Elsewhere,
    OnCrashedNode,
}

impl Workload for Writer {
    fn history(&mut self) -> Result<&WriteHistory, HarnessError> {
        Ok(Writer::history(self)?)
    }
}

/// A running demo: the cluster, its writer and the measurements so far.
#[derive(Debug)]
pub struct DemoRun<'a> {
    /// The stage.
    pub harness: &'a TestHarness,
    pub name: MysqlClusterName,
    writer: Option<Writer>,
    /// Errors in logs.
    pub logs: LogScan,
    steps: StepRunner<'a, Cluster>,
    node_down: Option<String>,
}

impl<'a> DemoRun<'a> {
    pub fn new(
        harness: &'a TestHarness,
        name: MysqlClusterName,
        writer: Writer,
        ready_seconds: f64,
    ) -> Self {
        Self {
            harness,
            steps: StepRunner::new(harness, name.clone(), ready_seconds),
            name,
            writer: Some(writer),
            logs: LogScan::default(),
            node_down: None,
        }
    }

    /// Injects a fault and measures the recovery.
    pub fn measure(&mut self, fault: &Fault, terminal: &mut Terminal) -> Result<(), DemoError> {
        let harness = self.harness;
        let name = &self.name;
        let writer = self.writer.as_mut().ok_or(DemoError::WriterStopped)?;
        self.steps.measure(fault, writer, terminal, |primary| {
            match fault {
                Fault::KillMysqld => harness.kill_mysqld(&name.namespace, primary)?,
                Fault::KillContainer => harness.kill_container(&name.namespace, primary)?,
                Fault::ForceDeletePod => harness.force_delete(&name.namespace, primary)?,
                Fault::CrashNode => {
                    let node = harness.node_of(&harness.get(&name.namespace, primary)?)?;
                    return crash_node(harness, self.node_down.insert(node));
                }
                Fault::ShutDownNode => {
                    let node = harness.node_of(&harness.get(&name.namespace, primary)?)?;
                    let node = harness.cluster.node(self.node_down.insert(node))?;
                    node.shut_down(SYSTEMD_STOP_TIMEOUT)?;
                }
                Fault::SwitchOver { to } => {
                    harness.switch_over(name, &switchover_id(), to.as_deref())?;
                }
                Fault::StartNode => {
                    let node = self.node_down.take().ok_or(DemoError::NoNodeDown)?;
                    harness.cluster.node(&node)?.start()?;
                }
            }
            Ok(None)
        })?;
        Ok(self.logs.scan(harness)?)
    }

    /// Stops the writer; checks that no two servers acknowledged at once.
    pub fn stop_writer(&mut self, terminal: &mut Terminal) -> Result<WriteHistory, DemoError> {
        let Some(writer) = self.writer.take() else {
            return Ok(WriteHistory::default());
        };
        let history = writer.stop()?;
        terminal.log(&format!(
            "stopped the writer after {} writes",
            history.attempts.len()
        ));
        self.steps.check_single_primary(&history)?;
        Ok(history)
    }

    pub fn report_mut(&mut self) -> &mut DemoReport {
        &mut self.steps.report
    }

    /// Returns the measurements.
    pub fn into_report(self) -> DemoReport {
        self.steps.report
    }
}

/// Returns where the leading operator ran, if there was one.
fn crash_node(harness: &TestHarness, node: &str) -> Result<Option<LeaderLocation>, DemoError> {
    let leader = harness
        .find_leader()?
        .map(|pod| harness.node_of(&pod))
        .transpose()?;
    harness.cluster.node(node)?.crash()?;
    Ok(leader.map(|leader| {
        if leader == node {
            LeaderLocation::OnCrashedNode
        } else {
            LeaderLocation::Elsewhere
        }
    }))
}
