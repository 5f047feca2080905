//! `gameday run`: creates a GameDayRun for a GameDay or one of its drills. The controller decides
//! whether the run may inject faults and reports that in the run's status.

use api::{GameDay, GameDayRun};
use gameday::calendar::WOULD_BE_REFUSED;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::core::ObjectMeta;
use kube::{Resource, ResourceExt};
use tokio::io::AsyncWrite;

use super::told;
use crate::Problem;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::world::World;

pub(super) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    name: &str,
    what: (Option<&str>, Option<i64>),
) -> Result<Exit, Problem> {
    let namespace = asked.namespace.as_str();
    let game_days = world.game_days(namespace).await?;
    let Some(game_day) = game_days.iter().find(|one| one.name_any() == name) else {
        return Err(none(name, namespace, &game_days));
    };
    let spec = gameday::by_hand(name, &game_day.spec, what, world.now());
    let mut run = GameDayRun::new("", spec.map_err(Problem::not_there)?);
    run.metadata = ObjectMeta {
        generate_name: Some(format!("{name}-")),
        namespace: Some(namespace.to_owned()),
        owner_references: game_day.controller_owner_ref(&()).map(|owner| vec![owner]),
        ..ObjectMeta::default()
    };
    let made = world.make(&run).await?;
    // Only warn: the condition may be stale, and the run checks its preconditions again.
    if let Some(why) = refusal(game_day) {
        world.warn(&format!("Warning: GameDay {name} is not ready: {why}"));
    }
    if asked.is_json() {
        say_json(out, &told(&made)).await?;
        return Ok(Exit::Done);
    }
    let (run, cluster, seed) = (made.name_any(), &made.spec.run.cluster, made.spec.seed);
    let drills = made.spec.run.drills.iter().map(|drill| drill.name.as_str());
    let drills: Vec<&str> = drills.collect();
    let steady_for = &made.spec.run.steady_for;
    let sentence = format!(
        "Created run {run}. It injects faults into {cluster} once its safety checks pass \
         (drills: {}; seed {seed}).\n\
         Each drill waits until {cluster} has been stable for {steady_for}.\n\
         Check progress: kubectl katazuke gameday report {run} --namespace {namespace}\n\
         To stop: kubectl katazuke gameday stop {run} --namespace {namespace}\n",
        drills.join(", ")
    );
    say(out, &sentence).await?;
    Ok(Exit::Done)
}

/// Returns the reason why the controller would refuse a run, if it has reported one.
fn refusal(game_day: &GameDay) -> Option<&str> {
    let conditions = &game_day.status.as_ref()?.conditions;
    let refused = |one: &&Condition| one.status == "False" && one.reason == WOULD_BE_REFUSED;
    let ready = conditions.iter().find(refused)?;
    Some(&ready.message)
}

fn none(name: &str, namespace: &str, game_days: &[GameDay]) -> Problem {
    let names: Vec<String> = game_days.iter().map(ResourceExt::name_any).collect();
    let there_are = match names.is_empty() {
        true => "the namespace has no GameDays".to_owned(),
        false => format!("available: {}", names.join(", ")),
    };
    Problem::not_there(format!(
        "GameDay {name} not found in namespace {namespace}; {there_are}"
    ))
}
