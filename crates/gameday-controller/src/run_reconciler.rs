//! Reconciles a GameDayRun: observes it, plans and executes one step, and publishes events.

use std::sync::Arc;
use std::time::Duration;

use api::{GameDayRun, RunPhase};
use gameday::{Action, PlanStep, plan};
use kube::ResourceExt;
use kube::runtime::controller;
use tokio::time::Instant;

use crate::act::{ActionTarget, execute_action};
use crate::context::Context;
use crate::error::ReconcileError;
use crate::observe::{RunSnapshot, observe_run};
use crate::report;

/// Polls inputs that are not watched: the namespace label, cluster opt-in and kill switch.
const MAX_REQUEUE_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) type ReconcileResult = Result<controller::Action, ReconcileError>;

pub(crate) async fn reconcile(run: Arc<GameDayRun>, context: Arc<Context>) -> ReconcileResult {
    let namespace = run.namespace().unwrap_or_default();
    // Bypass the cache: a stale status could repeat a fault.
    let live = context
        .read::<GameDayRun>(&namespace, &run.name_any())
        .await;
    let live = live.map_err(|error| ReconcileError::Observe(error.into()))?;
    // A recreated run with the same name is reconciled when its watch event arrives.
    let Some(run) = live.filter(|live| live.uid() == run.uid()) else {
        context.remove_run_state(&run.uid().unwrap_or_default());
        return Ok(controller::Action::await_change());
    };
    let status = run.status.clone().unwrap_or_default();
    context.active_drills.try_record(&run, &status, None);
    let uid = run.uid().unwrap_or_default();
    context.run_slots.record_phase(&uid, status.phase);
    // Without the lock, two runs could both find the cluster free and start.
    let _start_guard = if matches!(status.phase, RunPhase::Unseen | RunPhase::Waiting) {
        context.prune_deleted_runs();
        Some(context.start_lock.lock().await)
    } else {
        None
    };
    let snapshot = Box::pin(observe_run(&context, run)).await?;
    match plan(&snapshot.observed) {
        PlanStep::Done => {
            context.remove_run_state(&snapshot.observed.run.uid);
            Ok(controller::Action::await_change())
        }
        PlanStep::Wait(until) => {
            let remaining = until.duration_since(snapshot.observed.now);
            let remaining = Duration::try_from(remaining).unwrap_or_default();
            Ok(controller::Action::requeue(
                remaining.min(MAX_REQUEUE_INTERVAL),
            ))
        }
        PlanStep::Execute(Action::UpdateRunStatus(next)) => {
            let next = context.run_slots.try_admit(&uid, &status, *next);
            if next == status {
                Ok(controller::Action::requeue(MAX_REQUEUE_INTERVAL))
            } else {
                execute_and_report(&context, &snapshot, Action::UpdateRunStatus(Box::new(next)))
                    .await
            }
        }
        PlanStep::Execute(action) => execute_and_report(&context, &snapshot, action).await,
    }
}

async fn execute_and_report(
    context: &Context,
    snapshot: &RunSnapshot,
    action: Action,
) -> ReconcileResult {
    let uid = &snapshot.observed.run.uid;
    if let Some(wait) = context
        .throttle
        .remaining_delay(uid, &action, Instant::now())
    {
        return Ok(controller::Action::requeue(wait));
    }
    if let Action::UpdateRunStatus(status) = &action {
        let active_drills = &context.active_drills;
        let observed = &snapshot.observed.concurrent_runs;
        if !active_drills.try_record(&snapshot.run, status, Some(observed)) {
            return Ok(controller::Action::requeue(Duration::ZERO));
        }
    }
    tracing::debug!(run = snapshot.run.name_any(), %action, "executing action");
    let mut events = execute_action(context, ActionTarget::Run(snapshot), &action).await?;
    if let Action::UpdateRunStatus(status) = &action {
        let before = &snapshot.observed.run.status;
        events.extend(report::run_status_events(before, status));
    }
    context.throttle.record_action(uid, action, Instant::now());
    let cluster = snapshot.observed.cluster.as_ref().map(|it| it.uid.as_str());
    report::publish_run_events(context, &snapshot.run, cluster, events).await;
    Ok(controller::Action::requeue(Duration::ZERO))
}
