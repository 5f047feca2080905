//! `gameday allow`: prints the RBAC objects that give game days access to a cluster.
//!
//! The output omits the Namespace, so it is safe to pipe into `kubectl delete`. The cluster need
//! not exist, because these objects outlive it.

use manifests::labels::{GAME_DAYS, GAME_DAYS_ALLOWED};
use serde_json::{Value, json};
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::world::{Named, World};

/// Returns the RBAC objects. They are not garbage collected with the cluster.
pub(crate) fn rights(of: Named<'_>) -> Result<Vec<Value>, Problem> {
    let objects = manifests::game_days::allow(of.namespace, of.name);
    objects.map_err(|error| unwritten(&error))
}

fn unwritten(error: &dyn std::fmt::Display) -> Problem {
    Problem::failed(format!(
        "failed to serialize the game day RBAC objects: {error}"
    ))
}

pub(super) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    // Warn in case the name is mistyped.
    if let Err(problem) = world.cluster(of).await {
        world.warn(&format!("{problem}; printing its RBAC objects anyway"));
    }
    let namespace = of.namespace;
    let objects = rights(of)?;
    if asked.is_json() {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        say_json(out, &list).await?;
        return Ok(Exit::Done);
    }
    let mut text = format!(
        "# RBAC for game days on {cluster}. Apply it, then opt in the namespace and the cluster:\n\
         #   kubectl label namespace {namespace} {GAME_DAYS}={GAME_DAYS_ALLOWED}\n\
         #   kubectl --namespace {namespace} patch mysqlcluster {cluster} --type merge --patch '{{\"spec\":{{\"gameDays\":{{\"blastClassMax\":3}}}}}}'\n"
    );
    for object in &objects {
        let object = serde_yaml_ng::to_string(object);
        let object = object.map_err(|error| unwritten(&error))?;
        text.push_str("---\n");
        text.push_str(&object);
    }
    say(out, &text).await?;
    Ok(Exit::Done)
}
