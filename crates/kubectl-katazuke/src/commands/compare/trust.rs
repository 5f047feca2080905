//! `compare --trust`: sets the annotation that declares the rows of one instance correct.

use api::MySQLCluster;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::cluster::{find_condition, find_instance, find_pvc_uid};
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::print_text;

/// Must match the annotation that the operator reads.
const TRUST_ANNOTATION: &str = "mysql.katazuke.dev/trust";

pub(super) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    instance: &str,
    yes: bool,
) -> Result<ExitStatus, PluginError> {
    let objects = invocation.objects(backend);
    let options = invocation.target_options();
    let resource = objects.require_cluster(cluster).await?;
    let found = find_instance(&resource, instance)?;
    if find_condition(&resource, api::INSTANCES_EQUAL).is_none_or(|it| it.status != "False") {
        return Err(PluginError::refused(format!(
            "no instance of {cluster} is known to differ, so there is nothing to decide; first \
             run: kubectl katazuke compare {cluster} --instances {options}"
        )));
    }
    let uid = find_pvc_uid(&objects, cluster, found, "trust").await?;
    let message = format!(
        "This declares the rows of {instance} correct, so that the instances that differ can be \
         re-cloned from it.\nWarning: rows that exist only on those instances are permanently \
         lost when their old PVCs are deleted, even if clients have seen them.\n"
    );
    print_text(out, &message).await?;
    if !yes {
        return Err(PluginError::refused(
            "nothing was changed; to confirm, repeat the command with --yes",
        ));
    }
    let id = backend.now().as_millisecond();
    let value = format!("instance={instance} volume={uid} id={id}");
    let patch = json!({"metadata": {"annotations": {TRUST_ANNOTATION: value}}});
    objects.merge::<MySQLCluster>(cluster, patch).await?;
    let message =
        format!("Requested. Check progress: kubectl katazuke status {cluster} {options}\n");
    print_text(out, &message).await?;
    Ok(ExitStatus::Success)
}
