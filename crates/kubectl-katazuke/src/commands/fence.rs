//! `fence` and `unfence`: add an instance to the fence annotation or remove it, keeping other
//! entries. The operator decides when it is safe to stop the instance and reports progress in the
//! status.

use api::MySQLCluster;
use kube::ResourceExt;
use manifests::labels::FENCED;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::cluster::{fenced_instances, find_instance};
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::print_text;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FenceState {
    /// mysqld is stopped; the Pod and PVC are kept.
    Fenced,
    Unfenced,
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    instance: &str,
    desired: FenceState,
) -> Result<ExitStatus, PluginError> {
    let objects = invocation.objects(backend);
    let resource = objects.require_cluster(cluster).await?;
    let mut names = fenced_instances(&resource);
    let message = match (desired, names.contains(&instance)) {
        (FenceState::Fenced, true) => format!("{instance} is already fenced\n"),
        (FenceState::Fenced, false) => {
            validate_fence(&resource, instance)?;
            names.push(instance);
            let patch = fence_patch(&resource, &names);
            objects.merge::<MySQLCluster>(cluster, patch).await?;
            format_confirmation(&resource, instance, &invocation.target_options())
        }
        (FenceState::Unfenced, true) => {
            names.retain(|name| *name != instance);
            let patch = fence_patch(&resource, &names);
            objects.merge::<MySQLCluster>(cluster, patch).await?;
            format!("{instance} is unfenced and will rejoin the cluster\n")
        }
        (FenceState::Unfenced, false) => {
            find_instance(&resource, instance)?;
            format!("{instance} is not fenced\n")
        }
    };
    print_text(out, &message).await?;
    Ok(ExitStatus::Success)
}

/// Includes `resourceVersion`, so a concurrent change to the annotation is not overwritten.
fn fence_patch(resource: &MySQLCluster, names: &[&str]) -> serde_json::Value {
    let value = (!names.is_empty()).then(|| names.join(","));
    json!({"metadata": {
        "resourceVersion": resource.resource_version(),
        "annotations": {FENCED: value},
    }})
}

/// Rejects a request that the operator could never carry out.
fn validate_fence(resource: &MySQLCluster, instance: &str) -> Result<(), PluginError> {
    find_instance(resource, instance)?;
    if resource.spec.replicas != 1 {
        return Ok(());
    }
    Err(PluginError::refused(format!(
        "cannot fence {instance}: it is the only instance of {}; set spec.offline to stop it",
        resource.name_any()
    )))
}

fn format_confirmation(resource: &MySQLCluster, instance: &str, options: &str) -> String {
    let cluster = resource.name_any();
    let status = resource.status.as_ref();
    let is_primary = status.and_then(|status| status.primary.as_deref()) == Some(instance);
    let prefix = if resource.spec.paused {
        format!("Fencing requested, deferred until {cluster} is resumed")
    } else {
        "Fencing requested".to_owned()
    };
    let switchover_note = if is_primary {
        " after a switchover"
    } else {
        ""
    };
    format!(
        "{prefix}: {instance} will be taken out of service{switchover_note}. Its Pod and PVC are kept.\n\
         To undo: kubectl katazuke unfence {cluster} {instance} {options}\n\
         Check progress: kubectl katazuke status {cluster} {options}\n"
    )
}
