//! `rebuild`: sets the annotation that approves re-cloning an instance onto a new PVC, filling in
//! the UID of the current PVC. The operator decides when it is safe to proceed.

use kube::ResourceExt;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::command::{Asked, say};
use crate::exit::Exit;
use crate::instance::instance_of;
use crate::world::World;

/// Must match the annotation that the operator reads.
const ANNOTATION: &str = "mysql.katazuke.dev/rebuild";

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    (cluster, instance, yes): (&str, &str, bool),
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    let resource = world.cluster(of).await?;
    let status = resource.status.as_ref();
    let found = instance_of(&resource, instance)?;
    if status.and_then(|status| status.primary.as_deref()) == Some(instance) {
        return Err(Problem::refused(format!(
            "cannot rebuild {instance} while it is the primary; first run: kubectl katazuke \
             switchover {cluster} --id <unique-id> --namespace {}",
            of.namespace
        )));
    }
    let claims = world.claims(of).await?;
    let claim = claims
        .iter()
        .find(|claim| Some(claim.name_any()) == found.volume);
    let Some(uid) = claim.and_then(ResourceExt::uid) else {
        let volume = found.volume.as_deref().unwrap_or("name unknown");
        return Err(Problem::not_there(format!(
            "cannot rebuild {instance}: its PVC ({volume}) was not found"
        )));
    };
    let volume = found.volume.as_deref().unwrap_or_default();
    let how_long = match resource.spec.rebuild.old_volume_kept_for_seconds() {
        None => "is retained until you delete it",
        Some(_) => {
            "is deleted after the longer of spec.rebuild.keepOldVolumeFor and keepArchiveFor"
        }
    };
    say(
        out,
        &format!(
            "Rebuilding re-clones {instance} onto a new PVC. The old PVC {volume} {how_long}.\n\
             Warning: data that exists only on {volume} is permanently lost when it is deleted.\n"
        ),
    )
    .await?;
    if !yes {
        return Err(Problem::refused(format!(
            "no rebuild was requested; to confirm, run: kubectl katazuke rebuild {cluster} \
             {instance} --namespace {} --yes",
            of.namespace
        )));
    }
    let value = format!("instance={instance} volume={uid}");
    let patch = json!({"metadata": {"annotations": {ANNOTATION: value}}});
    world.patch(of, &patch).await?;
    say(
        out,
        &format!(
            "Rebuild requested. Check progress: kubectl katazuke status {cluster} --namespace \
             {}\n",
            of.namespace
        ),
    )
    .await?;
    Ok(Exit::Done)
}
