//! Reconciles a GameDayRun: observes it, plans and executes one step, and publishes events.

use std::sync::Arc;
use std::time::Duration;

use api::{GameDayRun, Phase};
use gameday::{Action, Step, plan};
use kube::runtime::controller;
use kube::{Api, ResourceExt};
use tokio::time::Instant;

use crate::act::{Whose, act};
use crate::context::Context;
use crate::error::{ApiError, PassError};
use crate::observe::{World, observe};
use crate::report;

/// Polls inputs that are not watched: the namespace label, cluster opt-in and kill switch.
const LOOK_AGAIN: Duration = Duration::from_secs(10);

/// The requeue decision or error of one reconciliation.
pub(crate) type Next = Result<controller::Action, PassError>;

pub(crate) async fn pass(run: Arc<GameDayRun>, context: Arc<Context>) -> Next {
    let namespace = run.namespace().unwrap_or_default();
    let runs: Api<GameDayRun> = Api::namespaced(context.client.clone(), &namespace);
    // Bypass the cache: a stale status could repeat a fault.
    let name = run.name_any();
    let live = runs.get_opt(&name).await;
    let live = live.map_err(ApiError::of("read", "GameDayRun", &name));
    let live = live.map_err(|error| PassError::Observe(error.into()))?;
    // A recreated run with the same name is reconciled when its watch event arrives.
    let Some(run) = live.filter(|live| live.uid() == run.uid()) else {
        context.forget(&run.uid().unwrap_or_default());
        return Ok(controller::Action::await_change());
    };
    let status = run.status.clone().unwrap_or_default();
    context.breaking.note(&run, &status, None);
    let uid = run.uid().unwrap_or_default();
    context.turns.note(&uid, status.phase);
    // Without the lock, two runs could both find the cluster free and start.
    let _turn = match status.phase {
        Phase::Unseen | Phase::Waiting => {
            context.forget_gone();
            Some(context.turn.lock().await)
        }
        Phase::Steadying
        | Phase::Injecting
        | Phase::Recovering
        | Phase::Undoing
        | Phase::Verifying
        | Phase::Finished => None,
    };
    let world = observe(&context, run).await?;
    match plan(&world.seen) {
        Step::Settled => {
            context.forget(&world.seen.run.uid);
            Ok(controller::Action::await_change())
        }
        Step::Wait(until) => {
            let left = until.duration_since(world.seen.now);
            let left = Duration::try_from(left).unwrap_or_default();
            Ok(controller::Action::requeue(left.min(LOOK_AGAIN)))
        }
        Step::Do(Action::Record(next)) => {
            let next = context.turns.give(&uid, &status, *next);
            match next == status {
                true => Ok(controller::Action::requeue(LOOK_AGAIN)),
                false => take(&context, &world, Action::Record(Box::new(next))).await,
            }
        }
        Step::Do(action) => take(&context, &world, action).await,
    }
}

async fn take(context: &Context, world: &World, action: Action) -> Next {
    let uid = &world.seen.run.uid;
    if let Some(wait) = context.steps.too_soon(uid, &action, Instant::now()) {
        return Ok(controller::Action::requeue(wait));
    }
    if let Action::Record(status) = &action {
        let (breaking, seen) = (&context.breaking, &world.seen.elsewhere);
        if !breaking.note(&world.run, status, Some(seen)) {
            return Ok(controller::Action::requeue(Duration::ZERO));
        }
    }
    tracing::debug!(run = world.run.name_any(), %action, "executing action");
    let mut news = act(context, Whose::Run(world), &action).await?;
    if let Action::Record(status) = &action {
        news.extend(report::news(&world.seen.run.status, status));
    }
    context.steps.took(uid, action, Instant::now());
    let cluster = world.seen.cluster.as_ref();
    let cluster = cluster.map(|cluster| cluster.uid.as_str());
    report::tell(context, &world.run, cluster, news).await;
    Ok(controller::Action::requeue(Duration::ZERO))
}
