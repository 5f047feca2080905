//! The checks that follow every drill (docs/internals/testing.md).

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use super::DrillError;
use super::context::DrillContext;
use super::expected_signals::ExpectedSignals;
use super::recorder::{
    ObservedSignals, SignalRecorder, SignalRecording, check_available_condition, check_kstatus,
    check_signals, kstatus_input,
};
use super::run::start_writer;
use testbed::harness::{LogScan, MysqlClusterName, StatusSnapshot, TestHarness};
use testbed::host::{project_root, write};
use testbed::workload::{WriteHistory, primary_terms, wall_micros, write_gap};

/// How long the operator must make no API writes.
const IDLE_PERIOD: Duration = Duration::from_secs(6);
/// Short, because the cluster should already be Ready.
const READY_TIMEOUT_FLAG: &str = "--timeout=5s";

/// The measurements of a passed drill.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DrillMeasurement {
    /// Longest time without an acknowledged write.
    pub gap_milliseconds: Option<u64>,
    /// From the last undo to Healthy.
    pub healthy_seconds: f64,
    /// Writes that were tried.
    pub attempted: usize,
    /// Acknowledged writes.
    pub acknowledged: usize,
    /// Of these, what is not there and was consented to.
    pub accepted_losses: usize,
    /// How it was heard.
    pub signals: ObservedSignals,
}

/// The baseline and recorders that are set up before the fault.
pub(super) struct DrillObservers<'a> {
    /// Claims that were there.
    pub(super) pvcs: BTreeSet<(String, String)>,
    pub(super) logs: &'a mut LogScan,
    pub(super) recorder: SignalRecorder,
    /// The expected signals; `None` for random faults.
    pub(super) expected_signals: Option<&'a ExpectedSignals>,
}

/// Undoes the faults and runs all checks.
pub(super) fn verify_drill(
    mut context: DrillContext<'_>,
    table: &str,
    witness: DrillObservers<'_>,
) -> Result<DrillMeasurement, DrillError> {
    let DrillObservers {
        pvcs,
        logs,
        recorder,
        expected_signals,
    } = witness;
    let settled = verify_recovery(&mut context, table, &pvcs, logs);
    let heard = save_recording(&context, table, recorder);
    let Recovery {
        last,
        healthy_seconds,
        history,
        stopped_micros,
        accepted_losses,
    } = settled?;
    let heard = heard?;
    let changes = last.epoch().saturating_sub(context.initial.epoch());
    let began = context.began_micros;
    verify_single_primary(&history, changes)?;
    let signals = verify_signals(context.harness, table, (&heard, expected_signals), &history)?;
    Ok(DrillMeasurement {
        gap_milliseconds: write_gap(&history, began, stopped_micros).map(|gap| gap.milliseconds()),
        healthy_seconds,
        attempted: history.attempts.len(),
        acknowledged: history.acknowledged_writes().count(),
        accepted_losses,
        signals,
    })
}

/// The state in which a drill ended.
struct Recovery {
    last: StatusSnapshot,
    healthy_seconds: f64,
    history: WriteHistory,
    /// When the drill's writer stopped.
    stopped_micros: u64,
    accepted_losses: usize,
}

/// Checks that the cluster becomes Healthy, Ready and idle, with all writes, all PVCs and no logged
/// errors.
fn verify_recovery(
    context: &mut DrillContext<'_>,
    table: &str,
    claims: &BTreeSet<(String, String)>,
    logs: &mut LogScan,
) -> Result<Recovery, DrillError> {
    logs.scan(context.harness)?;
    context.undo_faults()?;
    let healed = wall_micros();
    context.wait_for_writes()?;
    let last = context.wait_until_healthy()?;
    let healthy_seconds = Duration::from_micros(wall_micros() - healed).as_secs_f64();
    let MysqlClusterName { namespace, name } = &context.name;
    let here = ["--namespace", namespace];
    let which = format!("mysqlcluster/{name}");
    let wait = ["wait", &which, "--for=condition=Ready", READY_TIMEOUT_FLAG];
    // The context's kubectl would record a fault time.
    context.harness.cluster.kubectl(here.iter().chain(&wait))?;
    // The operator holds evictions while a replica lags. Under load, a slow machine can take
    // minutes to apply the backlog of the fault.
    let stopped_micros = wall_micros();
    let history = context.writer.stop_in_place()?;
    let accepted_losses = verify_writes(context, table, &history)?;
    verify_idle(context, table)?;
    let now = context.pvcs()?;
    let gone: Vec<String> = claims
        .difference(&now)
        .filter(|claim| !context.deleted_pvcs.contains(claim))
        .map(|(name, _)| name.clone())
        .collect();
    if !gone.is_empty() {
        return Err(DrillError::PvcsDeleted(gone.join(", ")));
    }
    logs.scan(context.harness)?;
    if logs.errors().is_empty() {
        Ok(Recovery {
            last,
            healthy_seconds,
            history,
            stopped_micros,
            accepted_losses,
        })
    } else {
        Err(DrillError::LogErrors(
            logs.errors().iter().cloned().collect(),
        ))
    }
}

/// Stops the recorder and saves the timeline, which outlives the cluster.
pub(super) fn save_recording(
    context: &DrillContext<'_>,
    table: &str,
    listener: SignalRecorder,
) -> Result<SignalRecording, DrillError> {
    let heard = listener.finish(
        context.harness,
        (
            context.fault_times.borrow().clone(),
            context.stale_routing.clone(),
        ),
    )?;
    write(&timeline_path(table), heard.timeline())?;
    Ok(heard)
}

fn timeline_path(table: &str) -> PathBuf {
    project_root().join(format!("target/e2e/{table}.timeline.txt"))
}

/// Checks that the recorded signals are complete and accurate.
fn verify_signals(
    harness: &TestHarness,
    table: &str,
    (heard, expected): (&SignalRecording, Option<&ExpectedSignals>),
    history: &WriteHistory,
) -> Result<ObservedSignals, DrillError> {
    let (mut violations, spoken) = check_signals(expected, heard);
    violations.extend(check_available_condition(heard, history));
    let judged = harness.cluster.kstatus(&kstatus_input(heard))?;
    violations.extend(check_kstatus(heard, &judged));
    if violations.is_empty() {
        Ok(spoken)
    } else {
        Err(DrillError::Signals {
            violations,
            timeline: timeline_path(table),
        })
    }
}

fn verify_single_primary(history: &WriteHistory, changes: u64) -> Result<(), DrillError> {
    let terms = primary_terms(history).len();
    if terms as u64 > changes + 1 {
        Err(DrillError::TwoPrimaries { terms, changes })
    } else {
        Ok(())
    }
}

/// Waits until the replicas have applied their backlog. Fails on unexpected rows, and on lost writes
/// unless the loss was approved. Returns the number of lost writes.
fn verify_writes(
    context: &mut DrillContext<'_>,
    table: &str,
    history: &WriteHistory,
) -> Result<usize, DrillError> {
    let verdict = context
        .harness
        .check_consistency(&context.name, table, history, context.terminal)?
        .verdict;
    if verdict.is_consistent() || (context.loss_accepted && verdict.unexpected.is_empty()) {
        Ok(verdict.lost.len())
    } else {
        Err(DrillError::VerificationFailed(Box::new(verdict)))
    }
}

/// Checks that the audit log shows no operator writes, except events, while a client writes.
/// The replicas must have caught up, because a requested comparison does not wait long for them.
fn verify_idle(context: &mut DrillContext<'_>, table: &str) -> Result<(), DrillError> {
    // The status can still report the lag, and the comparison would then be skipped.
    context.wait_until_healthy()?;
    context.harness.compare_instances(&context.name)?;
    context.wait_for_status("pending work to end", |it| !it.has_pending_work())?;
    context.writer = start_writer(context.harness, &format!("{table}_idle"), 1)?;
    context.wait_for_writes()?;
    // What a change of health still has to write (status, labels of claims).
    context.hold_fault(IDLE_PERIOD);
    let position = context.harness.cluster.audit_log().position()?;
    context.hold_fault(IDLE_PERIOD);
    let mut writes = context.harness.operator_writes(position)?;
    context.writer.stop_in_place()?;
    writes.retain(|write| !write.is_event());
    match writes.first() {
        None => Ok(()),
        Some(first) => Err(DrillError::NotIdle {
            count: writes.len(),
            seconds: IDLE_PERIOD.as_secs(),
            what: first.to_string(),
        }),
    }
}
