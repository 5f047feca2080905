//! `gameday report`: renders a run's status as Markdown.

use kube::ResourceExt;
use tokio::io::AsyncWrite;

use super::{is_meant, told};
use crate::Problem;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::world::World;

pub(super) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    name: &str,
) -> Result<Exit, Problem> {
    let namespace = asked.namespace.as_str();
    let all = world.runs(namespace).await?;
    let last = all.iter().rfind(|run| is_meant(run, name));
    let Some(run) = last else {
        return Err(Problem::not_there(format!(
            "no GameDayRun in namespace {namespace} is named {name} or belongs to GameDay \
             {name}"
        )));
    };
    let (name, status) = (run.name_any(), run.status.clone().unwrap_or_default());
    match asked.is_json() {
        true => say_json(out, &told(run)).await?,
        false => say(out, &gameday::report::markdown(&name, &run.spec, &status)).await?,
    }
    Ok(Exit::Done)
}
