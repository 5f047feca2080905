//! Deletes the objects that carry the label of this run, and waits until they are gone.

use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};

use api::MySQLCluster;
use k8s_openapi::api::core::v1::{Namespace, PersistentVolume};
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{ApiResource, DeleteParams, DynamicObject, ListParams, ObjectMeta, Preconditions};
use kube::{Api, ResourceExt};
use manifests::labels::PROTECTED;

use super::preflight::Installation;
use super::{ContextError, RUN_LABEL, Run, writer};

const TIMEOUT: Duration = Duration::from_mins(5);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The objects that still exist.
#[derive(Default)]
struct Remaining {
    deleting: Vec<String>,
    /// Left on purpose, with the reason.
    kept: Vec<String>,
}

/// The namespace of the run that owns an object. Applying deploy/ during a run
/// takes over the CRD, which shows in its protection label.
pub(super) fn owner(metadata: &ObjectMeta) -> Option<&str> {
    let labels = metadata.labels.as_ref()?;
    let namespace = labels.get(RUN_LABEL)?;
    (!labels.contains_key(PROTECTED)).then_some(namespace)
}

/// The manual equivalent of [`delete_all`].
pub(super) fn command(context: &str, namespace: &str) -> String {
    format!(
        "kubectl --context {context} delete namespace,clusterrolebinding,clusterrole,crd \
         --selector {RUN_LABEL}={namespace}"
    )
}

pub(super) fn delete_all(run: &Run<'_>, installation: Installation) -> Result<(), ContextError> {
    let namespace = &run.name.namespace;
    print(&format!("cleaning up {namespace}; this can take a minute"));
    // The Pod may not exist. If it does, deleting the namespace removes it in any case.
    let _ = run.harness.block_on(writer::abort(run));
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let remaining = match run.harness.block_on(delete_once(run, installation)) {
            Ok(Remaining { deleting, kept }) if deleting.is_empty() => {
                if kept.is_empty() {
                    print("deleted everything that the demo created");
                } else {
                    print(&format!("cleaned up, except for: {}", kept.join(", ")));
                }
                return Ok(());
            }
            Ok(Remaining { deleting, .. }) => format!("still deleting {}", deleting.join(", ")),
            Err(error) => error.to_string(),
        };
        if Instant::now() > deadline || run.harness.cluster.is_cleanup_interrupted() {
            let command = command(&run.options.context, namespace);
            return Err(ContextError::Cleanup { remaining, command });
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

async fn delete_once(run: &Run<'_>, installation: Installation) -> Result<Remaining, kube::Error> {
    let mut remaining = Remaining::default();
    let mut kinds = vec![ApiResource::erase::<Namespace>(&())];
    if installation == Installation::Temporary {
        kinds.push(ApiResource::erase::<ClusterRoleBinding>(&()));
        kinds.push(ApiResource::erase::<ClusterRole>(&()));
        kinds.push(ApiResource::erase::<CustomResourceDefinition>(&()));
    }
    let selector = ListParams::default().labels(&format!("{RUN_LABEL}={}", run.name.namespace));
    for kind in &kinds {
        let api = Api::<DynamicObject>::all_with(run.harness.client(), kind);
        for object in api.list_metadata(&selector).await? {
            let name = object.name_any();
            let title = format!("{} {name}", kind.kind);
            if object.metadata.deletion_timestamp.is_some() {
                remaining.deleting.push(title);
            } else if owner(&object.metadata).is_none() {
                remaining.kept.push(format!("{title} (now protected)"));
            } else if kind.kind == "CustomResourceDefinition" && has_clusters(run).await? {
                remaining
                    .kept
                    .push(format!("{title} (used by other MySQLClusters)"));
            } else {
                let unchanged = Preconditions {
                    uid: object.uid(),
                    resource_version: object.resource_version(),
                };
                api.delete(&name, &DeleteParams::default().preconditions(unchanged))
                    .await?;
                remaining.deleting.push(title);
            }
        }
    }
    add_volumes(run, &mut remaining).await?;
    Ok(remaining)
}

/// Deleting the CRD deletes every MySQLCluster, including any created during the demo.
async fn has_clusters(run: &Run<'_>) -> Result<bool, kube::Error> {
    let clusters = Api::<MySQLCluster>::all(run.harness.client());
    match clusters.list_metadata(&ListParams::default()).await {
        // This CRD is deleted before the others.
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
        listed => Ok(!listed?.items.is_empty()),
    }
}

/// The provisioner deletes a volume after its claim, if the reclaim policy allows it.
async fn add_volumes(run: &Run<'_>, remaining: &mut Remaining) -> Result<(), kube::Error> {
    let volumes = Api::<PersistentVolume>::all(run.harness.client());
    for volume in volumes.list(&ListParams::default()).await? {
        let title = format!("PersistentVolume {}", volume.name_any());
        let spec = volume.spec.unwrap_or_default();
        let namespace = spec.claim_ref.and_then(|claim| claim.namespace);
        if namespace.as_ref() == Some(&run.name.namespace) {
            match spec.persistent_volume_reclaim_policy.as_deref() {
                Some("Retain") => remaining
                    .kept
                    .push(format!("{title} (reclaim policy Retain)")),
                _ => remaining.deleting.push(title),
            }
        }
    }
    Ok(())
}

/// Ignores write errors, because the cleanup must go on when the terminal is closed.
fn print(message: &str) {
    let mut stderr = std::io::stderr();
    let erase_line = if stderr.is_terminal() { "\r\x1b[K" } else { "" };
    let _ = writeln!(stderr, "{erase_line}{:11}{message}", "");
}
