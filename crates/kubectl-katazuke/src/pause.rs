//! `pause` and `resume`: set `spec.paused`.

use serde_json::json;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::command::{Asked, say};
use crate::exit::Exit;
use crate::world::World;

/// The desired reconciliation state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// The operator observes the cluster and reports its status.
    Paused,
    /// The operator reconciles the cluster.
    Acting,
}

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    wanted: Wanted,
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    let is_paused = world.cluster(of).await?.spec.paused;
    let wants_pause = wanted == Wanted::Paused;
    if is_paused != wants_pause {
        let patch = json!({"spec": {"paused": wants_pause}});
        world.patch(of, &patch).await?;
    }
    let sentence = match (wanted, is_paused) {
        (Wanted::Paused, false) => format!(
            "{cluster} is paused: reconciliation and automatic failover are disabled. To \
             resume: kubectl katazuke resume {cluster} --namespace {}\n",
            asked.namespace
        ),
        (Wanted::Paused, true) => format!("{cluster} is already paused\n"),
        (Wanted::Acting, true) => format!("{cluster} is resumed\n"),
        (Wanted::Acting, false) => format!("{cluster} is not paused\n"),
    };
    say(out, &sentence).await?;
    Ok(Exit::Done)
}
