//! Reconciles a GameDay: creates scheduled runs, prunes old ones and updates the status.

use std::sync::Arc;
use std::time::Duration;

use api::{GameDay, GameDayRun, GameDayRunSpec, RunPhase};
use gameday::scheduler::{self, ObservedGameDay, RunSummary};
use gameday::{Action, PlanStep};
use jiff::Timestamp;
use kube::api::ListParams;
use kube::runtime::controller;
use kube::{Api, Resource, ResourceExt};
use tokio::time::Instant;

use crate::act::{ActionTarget, execute_action};
use crate::context::Context;
use crate::error::{ApiError, ObserveError, ReconcileError};
use crate::observe;
use crate::report;
use crate::run_reconciler::ReconcileResult;

/// Bounds the time until a clock adjustment is noticed.
const MAX_REQUEUE_INTERVAL: Duration = Duration::from_mins(5);
/// Gives prompt feedback while a user is changing game day permissions.
const MIN_REQUEUE_INTERVAL: Duration = Duration::from_secs(10);
/// The requeue interval is the age of the Ready condition divided by this value.
const REQUEUE_BACKOFF_DIVISOR: u32 = 10;

pub(crate) async fn reconcile(day: Arc<GameDay>, context: Arc<Context>) -> ReconcileResult {
    let observed = Box::pin(observe_game_day(&context, &day))
        .await
        .map_err(ReconcileError::Observe)?;
    let Some((day, observed)) = observed else {
        context.throttle.remove(&day.uid().unwrap_or_default());
        return Ok(controller::Action::await_change());
    };
    let action = match scheduler::plan(&observed) {
        PlanStep::Done => return Ok(controller::Action::await_change()),
        PlanStep::Wait(until) => {
            let remaining =
                Duration::try_from(until.duration_since(observed.now)).unwrap_or_default();
            return Ok(controller::Action::requeue(
                remaining.min(requeue_interval(&observed)),
            ));
        }
        PlanStep::Execute(action) => action,
    };
    let uid = day.uid().unwrap_or_default();
    if let Some(wait) = context
        .throttle
        .remaining_delay(&uid, &action, Instant::now())
    {
        return Ok(controller::Action::requeue(wait));
    }
    let mut events = execute_action(&context, ActionTarget::GameDay(&day), &action).await?;
    if let Action::UpdateGameDayStatus(status) = &action {
        events.extend(report::game_day_status_events(&observed.status, status));
    }
    context.throttle.record_action(&uid, action, Instant::now());
    for event in events {
        context.events.publish(&day.object_ref(&()), event).await;
    }
    Ok(controller::Action::requeue(Duration::ZERO))
}

/// Backs off while the Ready condition is stable: hundreds of GameDays may be idle for months.
fn requeue_interval(observed: &ObservedGameDay) -> Duration {
    let ready = observed.status.conditions.first();
    ready.map_or(MAX_REQUEUE_INTERVAL, |ready| {
        let since = observed.now.duration_since(ready.last_transition_time.0);
        let since = Duration::try_from(since).unwrap_or_default();
        (since / REQUEUE_BACKOFF_DIVISOR).clamp(MIN_REQUEUE_INTERVAL, MAX_REQUEUE_INTERVAL)
    })
}

/// Reads the GameDay and its runs, bypassing the cache. Returns `None` if it is deleted or
/// terminating.
async fn observe_game_day(
    context: &Context,
    day: &GameDay,
) -> Result<Option<(GameDay, ObservedGameDay)>, ObserveError> {
    let name = day.name_any();
    let namespace = day.namespace().unwrap_or_default();
    let live = context.read::<GameDay>(&namespace, &name).await?;
    let Some(day) = live.filter(|day| day.metadata.deletion_timestamp.is_none()) else {
        return Ok(None);
    };
    let runs: Api<GameDayRun> = Api::namespaced(context.client.clone(), &namespace);
    let runs = runs
        .list(&ListParams::default())
        .await
        .map_err(ApiError::wrap("list", "GameDayRuns of", &name))?;
    let owned: Vec<RunSummary> = runs
        .items
        .into_iter()
        .filter(|run| run.spec.game_day.as_ref() == Some(&name))
        .map(|run| summarize_run(&run))
        .collect();
    let refusal = if day.spec.suspend {
        None
    } else {
        Box::pin(dry_run_safety_checks(context, &day)).await?
    };
    let created = day.creation_timestamp();
    let observed = ObservedGameDay {
        now: context.clock.now(),
        name,
        created: created.map_or(Timestamp::MIN, |at| at.0),
        generation: day.metadata.generation.unwrap_or_default(),
        spec: day.spec.clone(),
        status: day.status.clone().unwrap_or_default(),
        runs: owned,
        refusal,
    };
    Ok(Some((day, observed)))
}

/// Runs the safety checks as a dry run, to report missing permissions before a run is due.
async fn dry_run_safety_checks(
    context: &Context,
    day: &GameDay,
) -> Result<Option<String>, ObserveError> {
    let spec = GameDayRunSpec {
        game_day: Some(day.name_any()),
        seed: 0,
        end_by: None,
        approved: false,
        stop: false,
        run: day.spec.run.clone(),
    };
    let mut run = GameDayRun::new(&day.name_any(), spec);
    run.metadata.namespace = day.namespace();
    let snapshot = Box::pin(observe::observe_run(context, run)).await?;
    Ok(gameday::refusal_reason(&snapshot.observed))
}

/// Omits the verdict until the run has finished, because it can still change.
fn summarize_run(run: &GameDayRun) -> RunSummary {
    let status = run.status.as_ref();
    let finished = status.filter(|status| status.phase == RunPhase::Finished);
    RunSummary {
        name: run.name_any(),
        uid: run.uid().unwrap_or_default(),
        created: run.creation_timestamp().map_or(Timestamp::MIN, |at| at.0),
        verdict: finished.and_then(|status| status.verdict),
    }
}
