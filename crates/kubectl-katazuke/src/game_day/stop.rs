//! `gameday stop`: sets `spec.stop` on active runs. The name is optional for use in emergencies.

use kube::ResourceExt;
use tokio::io::AsyncWrite;

use super::{is_meant, is_under_way};
use crate::Problem;
use crate::command::{Asked, say};
use crate::exit::Exit;
use crate::world::World;

pub(super) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    name: Option<&str>,
) -> Result<Exit, Problem> {
    let namespace = asked.namespace.as_str();
    let all = world.runs(namespace).await?;
    let meant = all
        .iter()
        .filter(|run| name.is_none_or(|name| is_meant(run, name)));
    let (under_way, over): (Vec<_>, Vec<_>) = meant.partition(|run| is_under_way(run));
    if let (Some(name), true, true) = (name, under_way.is_empty(), over.is_empty()) {
        return Err(Problem::not_there(format!(
            "no GameDayRun in namespace {namespace} is named {name} or belongs to GameDay \
             {name}"
        )));
    }
    if under_way.is_empty() {
        let whose = name
            .map(|name| format!(" matching {name}"))
            .unwrap_or_default();
        say(
            out,
            &format!("No active runs{whose} in namespace {namespace}\n"),
        )
        .await?;
    }
    for run in under_way {
        if !run.spec.stop {
            world.stop(run).await?;
        }
        let (name, cluster) = (run.name_any(), &run.spec.run.cluster);
        let sentence = format!(
            "Stop requested for {name}: its faults in {cluster} will be reverted. View the \
             report: kubectl katazuke gameday report {name} --namespace {namespace}\n"
        );
        say(out, &sentence).await?;
    }
    Ok(Exit::Done)
}
