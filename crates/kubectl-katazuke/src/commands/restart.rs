//! `restart`: changes a Pod annotation in the spec, as `kubectl rollout restart` does. The operator
//! then replaces the Pods in a rolling restart.

use api::MySQLCluster;
use manifests::labels::RESTARTED_AT;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::print_text;

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
) -> Result<ExitStatus, PluginError> {
    let objects = invocation.objects(backend);
    let options = invocation.target_options();
    let MySQLCluster { spec, status, .. } = objects.require_cluster(cluster).await?;
    if spec.paused {
        return Err(PluginError::refused(format!(
            "{cluster} is paused; first run: kubectl katazuke resume {cluster} \
             {options}"
        )));
    }
    if spec.offline {
        let why = format!("{cluster} is offline; to start it, set spec.offline to false");
        return Err(PluginError::refused(why));
    }
    let annotations = json!({RESTARTED_AT: backend.now().to_string()});
    let patch = json!({"spec": {"podTemplate": {"annotations": annotations}}});
    objects.merge::<MySQLCluster>(cluster, patch).await?;
    let impact = match spec.replicas {
        1 => "It is unavailable until its only instance has restarted.",
        2 => "Writes may wait while its only replica restarts.",
        _ => "The replicas restart one at a time, and the primary after a switchover.",
    };
    let message = format!(
        "Restart of {cluster} requested. {impact} Check progress: kubectl katazuke status \
         {cluster} {options}\n"
    );
    print_text(out, &message).await?;
    if status.is_some_and(|status| status.maintenance.is_some()) {
        backend.warn(&format!(
            "The restart does not apply the changes that wait for the maintenance window. To \
             apply them too, run: kubectl katazuke maintenance start {cluster} \
             {options}"
        ));
    }
    Ok(ExitStatus::Success)
}
