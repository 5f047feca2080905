//! `rebuild`: sets the annotation that approves re-cloning an instance onto a new PVC, filling in
//! the UID of the current PVC. The operator decides when it is safe to proceed.

use api::MySQLCluster;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::cluster::{find_instance, find_pvc_uid};
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::print_text;

/// Must match the annotation that the operator reads.
const REBUILD_ANNOTATION: &str = "mysql.katazuke.dev/rebuild";

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    instance: &str,
    yes: bool,
) -> Result<ExitStatus, PluginError> {
    let objects = invocation.objects(backend);
    let resource = objects.require_cluster(cluster).await?;
    let status = resource.status.as_ref();
    let found = find_instance(&resource, instance)?;
    if status.and_then(|status| status.primary.as_deref()) == Some(instance) {
        return Err(PluginError::refused(format!(
            "cannot rebuild {instance} while it is the primary; first run: kubectl katazuke \
             switchover {cluster} {}",
            invocation.target_options()
        )));
    }
    let uid = find_pvc_uid(&objects, cluster, found, "rebuild").await?;
    let volume = found.volume.as_deref().unwrap_or_default();
    let retention = match resource.spec.rebuild.replaced_pvc_retention_seconds() {
        None => "is retained until you delete it",
        Some(_) => {
            "is deleted after the longer of spec.rebuild.keepOldVolumeFor and keepArchiveFor"
        }
    };
    let message = format!(
        "Rebuilding re-clones {instance} onto a new PVC. The old PVC {volume} {retention}.\n\
             Warning: data that exists only on {volume} is permanently lost when it is deleted.\n"
    );
    print_text(out, &message).await?;
    if !yes {
        return Err(PluginError::refused(
            "no rebuild was requested; to confirm, repeat the command with --yes",
        ));
    }
    let value = format!("instance={instance} volume={uid}");
    let patch = json!({"metadata": {"annotations": {REBUILD_ANNOTATION: value}}});
    objects.merge::<MySQLCluster>(cluster, patch).await?;
    let message = format!(
        "Rebuild requested. Check progress: kubectl katazuke status {cluster} \
             {}\n",
        invocation.target_options()
    );
    print_text(out, &message).await?;
    Ok(ExitStatus::Success)
}
