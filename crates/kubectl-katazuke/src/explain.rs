//! `explain`: prints the leading operator's observation, diagnosis and next action for a cluster,
//! in the format of core's scenario files. The output may contain user data, so it is only
//! available through exec in the operator's Pod.

use std::time::Duration;

use tokio::io::AsyncWrite;
use tokio::time::timeout;

use crate::Problem;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::picture::LINE;
use crate::world::{Container, Input, Named, World};

/// The operator's Lease, container and binary path must match `deploy/`.
const LEASE: &str = "katazuke-operator";
pub(crate) const CONTAINER: &str = "operator";
const PROGRAM: &str = "/usr/bin/katazuke";
/// Keeps an unresponsive operator from blocking `status` and `topology`.
const PATIENCE: Duration = Duration::from_secs(5);

/// The output of `katazuke explain`.
#[derive(Debug)]
pub(crate) struct Told {
    /// The name of the leading operator's Pod.
    pub(crate) leader: String,
    /// The snapshot, a separator line and the outcome.
    pub(crate) text: String,
}

#[derive(Debug, serde::Serialize)]
struct Explained<'a> {
    #[serde(rename = "picture")]
    picture: &'a str,
    outcome: &'a str,
}

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    (cluster, operator_namespace): (&str, &str),
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    // Report a mistyped name as "not found" instead of as an operator error.
    world.cluster(of).await?;
    let Told { leader: _, text } = ask(world, of, operator_namespace).await?;
    if asked.is_json() {
        let (picture, outcome) = text.split_once(LINE).unwrap_or((&text, ""));
        say_json(out, &Explained { picture, outcome }).await?;
    } else {
        say(out, &text).await?;
    }
    Ok(Exit::Done)
}

/// Runs `katazuke explain` in the leading operator's Pod, with a timeout.
pub(crate) async fn ask(
    world: &impl World,
    of: Named<'_>,
    operator_namespace: &str,
) -> Result<Told, Problem> {
    let lease = Named {
        namespace: operator_namespace,
        name: LEASE,
    };
    match timeout(PATIENCE, ask_leader(world, of, lease)).await {
        Ok(told) => told,
        Err(_) => Err(Problem::failed(format!(
            "the operator in namespace {operator_namespace} did not respond within {} s",
            PATIENCE.as_secs()
        ))),
    }
}

async fn ask_leader(world: &impl World, of: Named<'_>, lease: Named<'_>) -> Result<Told, Problem> {
    let leader = world.leader(lease).await?;
    let container = Container {
        namespace: lease.namespace,
        pod: &leader,
        name: CONTAINER,
    };
    let command = [PROGRAM, "explain", of.namespace, of.name];
    let mut answer = Vec::new();
    let ended = world
        .exec(container, &command, Input::Nothing, &mut answer)
        .await?;
    if ended.code != 0 {
        let why = format!("operator Pod {leader}: {}", ended.stderr);
        return Err(Problem::failed(why));
    }
    let text = String::from_utf8_lossy(&answer).into_owned();
    Ok(Told { leader, text })
}
