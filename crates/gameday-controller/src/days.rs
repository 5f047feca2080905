//! Reconciles a GameDay: creates scheduled runs, prunes old ones and updates the status.

use std::sync::Arc;
use std::time::Duration;

use api::{GameDay, GameDayRun, GameDayRunSpec, Phase};
use gameday::calendar::{self, Calendar, Known};
use gameday::{Action, Step};
use jiff::Timestamp;
use kube::api::ListParams;
use kube::runtime::controller;
use kube::{Api, Resource, ResourceExt};
use tokio::time::Instant;

use crate::act::{Whose, act};
use crate::context::Context;
use crate::error::{ApiError, ObserveError, PassError};
use crate::observe;
use crate::report;
use crate::runs::Next;

/// Bounds the time until a clock adjustment is noticed.
const LOOK_AGAIN: Duration = Duration::from_mins(5);
/// Gives prompt feedback while a user is changing game day permissions.
const LOOK_FOR_CONSENT: Duration = Duration::from_secs(10);
/// The requeue interval is the age of the Ready condition divided by this value.
const PATIENCE: u32 = 10;

pub(crate) async fn pass(day: Arc<GameDay>, context: Arc<Context>) -> Next {
    let seen = observe(&context, &day).await.map_err(PassError::Observe)?;
    let Some((day, seen)) = seen else {
        context.steps.forget(&day.uid().unwrap_or_default());
        return Ok(controller::Action::await_change());
    };
    let action = match calendar::plan(&seen) {
        Step::Settled => return Ok(controller::Action::await_change()),
        Step::Wait(until) => {
            let left = Duration::try_from(until.duration_since(seen.now)).unwrap_or_default();
            return Ok(controller::Action::requeue(left.min(longest(&seen))));
        }
        Step::Do(action) => action,
    };
    let uid = day.uid().unwrap_or_default();
    if let Some(wait) = context.steps.too_soon(&uid, &action, Instant::now()) {
        return Ok(controller::Action::requeue(wait));
    }
    let mut news = act(&context, Whose::Day(&day), &action).await?;
    if let Action::RecordDay(status) = &action {
        news.extend(report::news_of_day(&seen.status, status));
    }
    context.steps.took(&uid, action, Instant::now());
    for happening in news {
        context.voice.tell(&day.object_ref(&()), happening).await;
    }
    Ok(controller::Action::requeue(Duration::ZERO))
}

/// Backs off while the Ready condition is stable: hundreds of GameDays may be idle for months.
fn longest(seen: &Calendar) -> Duration {
    let ready = seen.status.conditions.first();
    ready.map_or(LOOK_AGAIN, |ready| {
        let since = seen.now.duration_since(ready.last_transition_time.0);
        let since = Duration::try_from(since).unwrap_or_default();
        (since / PATIENCE).clamp(LOOK_FOR_CONSENT, LOOK_AGAIN)
    })
}

/// Reads the GameDay and its runs, bypassing the cache. Returns `None` if it is deleted or
/// terminating.
async fn observe(
    context: &Context,
    day: &GameDay,
) -> Result<Option<(GameDay, Calendar)>, ObserveError> {
    let (name, namespace) = (day.name_any(), day.namespace().unwrap_or_default());
    let days: Api<GameDay> = Api::namespaced(context.client.clone(), &namespace);
    let live = days.get_opt(&name).await;
    let live = live.map_err(ApiError::of("read", "GameDay", &name))?;
    let Some(day) = live.filter(|day| day.metadata.deletion_timestamp.is_none()) else {
        return Ok(None);
    };
    let runs: Api<GameDayRun> = Api::namespaced(context.client.clone(), &namespace);
    let runs = runs.list(&ListParams::default()).await;
    let runs = runs.map_err(ApiError::of("list", "GameDayRuns of", &name))?;
    let ours = runs.items.into_iter();
    let ours = ours.filter(|run| run.spec.game_day.as_ref() == Some(&name));
    let ours: Vec<Known> = ours.map(|run| known(&run)).collect();
    let refusal = match day.spec.suspend {
        true => None,
        false => refusal(context, &day).await?,
    };
    let created = day.creation_timestamp();
    let seen = Calendar {
        now: context.clock.now(),
        name,
        created: created.map_or(Timestamp::MIN, |at| at.0),
        generation: day.metadata.generation.unwrap_or_default(),
        spec: day.spec.clone(),
        status: day.status.clone().unwrap_or_default(),
        runs: ours,
        refusal,
    };
    Ok(Some((day, seen)))
}

/// Runs the safety checks as a dry run, to report missing permissions before a run is due.
async fn refusal(context: &Context, day: &GameDay) -> Result<Option<String>, ObserveError> {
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
    let world = observe::observe(context, run).await?;
    Ok(gameday::refusal(&world.seen))
}

/// Omits the verdict until the run has finished, because it can still change.
fn known(run: &GameDayRun) -> Known {
    let status = run.status.as_ref();
    let over = status.filter(|status| status.phase == Phase::Finished);
    Known {
        name: run.name_any(),
        uid: run.uid().unwrap_or_default(),
        created: run.creation_timestamp().map_or(Timestamp::MIN, |at| at.0),
        verdict: over.and_then(|status| status.verdict),
    }
}
