//! `gameday`: creates, stops and reports on game day runs. The game day controller injects the
//! faults, and only if both the cluster and its namespace have opted in.

mod allow;
mod report;
mod run;
mod stop;

pub(crate) use allow::rights;
use api::{GameDayRun, Phase};
use kube::ResourceExt;
use serde_json::{Value, json};
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::cli::GameDay;
use crate::command::Asked;
use crate::exit::Exit;
use crate::world::World;

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    asks: &GameDay,
) -> Result<Exit, Problem> {
    match asks {
        GameDay::Run {
            game_day,
            drill,
            seed,
        } => run::run(asked, world, out, game_day, (drill.as_deref(), *seed)).await,
        GameDay::Stop { name } => stop::run(asked, world, out, name.as_deref()).await,
        GameDay::Report { name } => report::run(asked, world, out, name).await,
        GameDay::Allow { cluster } => allow::run(asked, world, out, cluster).await,
    }
}

/// Returns a run's name, spec and status, without the other metadata.
fn told(run: &GameDayRun) -> Value {
    json!({"name": run.name_any(), "spec": run.spec, "status": run.status})
}

/// Whether `name` identifies this run or its GameDay.
fn is_meant(run: &GameDayRun, name: &str) -> bool {
    run.name_any() == name || run.spec.game_day.as_deref() == Some(name)
}

fn is_under_way(run: &GameDayRun) -> bool {
    let phase = run.status.as_ref().map(|status| status.phase);
    phase != Some(Phase::Finished)
}
