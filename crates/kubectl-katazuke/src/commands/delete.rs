//! `delete`: previews what deleting a cluster removes and retains, based on live reads. With
//! `--yes`, it deletes the previewed MySQLCluster by UID. It does not delete PVCs itself:
//! `spec.deletion.policy` determines whether they are garbage collected.

use std::fmt::Write;

use api::{DeletionPolicy, MySQLCluster};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use kube::api::DeleteParams;
use manifests::labels::{self, PROTECTED};
use serde::Serialize;
use serde_json::Value;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::game_day_rbac;
use crate::shared::invocation::Invocation;
use crate::shared::output::{print_json, print_text};
use crate::shared::text::format_table;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeleteMode {
    DryRun,
    /// Print the preview, then fail because `--yes` is missing.
    Unconfirmed,
    /// Print the preview and delete the cluster.
    Confirmed,
}

impl DeleteMode {
    pub(crate) fn from_flags(dry_run: bool, yes: bool) -> Self {
        match (dry_run, yes) {
            (true, _) => Self::DryRun,
            (false, false) => Self::Unconfirmed,
            (false, true) => Self::Confirmed,
        }
    }
}

#[derive(Debug, Serialize, PartialEq, Eq)]
struct PvcPreview {
    #[serde(rename = "claim")]
    pvc: String,
    size: String,
    role: String,
    #[serde(rename = "stays")]
    retained: bool,
    #[serde(rename = "why")]
    reason: String,
}

#[derive(Debug, Serialize, PartialEq, Eq)]
struct DeletionPreview {
    cluster: String,
    namespace: String,
    protected: bool,
    /// PVCs due for deletion that still have the protection label, although the cluster is no
    /// longer protected.
    still_protected: Vec<String>,
    #[serde(rename = "goes")]
    deleted_objects: Vec<String>,
    /// Game day RBAC objects, if the cluster allows game days. The namespace owner created them, so
    /// they outlive the cluster.
    #[serde(rename = "rights")]
    rbac_objects: Vec<String>,
    volumes: Vec<PvcPreview>,
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    mode: DeleteMode,
) -> Result<ExitStatus, PluginError> {
    let target = invocation.object_ref(cluster);
    let objects = invocation.objects(backend);
    let resource = objects.require_cluster(cluster).await?;
    let rbac_objects = match resource.spec.game_days {
        // Only their names are shown, which do not depend on the operator's namespace.
        Some(_) => game_day_rbac::rbac_objects(target, manifests::OPERATOR_NAMESPACE)?,
        None => Vec::new(),
    };
    let pvcs = objects.cluster_pvcs(cluster).await?;
    let preview = preview_deletion(&resource, &rbac_objects, &pvcs);
    if invocation.is_json() {
        print_json(out, &preview).await?;
    } else {
        print_text(out, &format_preview(invocation, &preview)).await?;
    }
    if preview.volumes.iter().any(|volume| !volume.retained) {
        let warning = format!(
            "Warning: deleting {cluster} permanently deletes the data on every PVC that is not retained."
        );
        if invocation.is_json() {
            backend.warn(&warning);
        } else {
            print_text(out, &format!("{warning}\n")).await?;
        }
    }
    let options = invocation.target_options();
    match (mode, preview.blocked_reason(&options)) {
        (DeleteMode::DryRun, _) => Ok(ExitStatus::Success),
        (DeleteMode::Unconfirmed | DeleteMode::Confirmed, Some(reason)) => Err(
            PluginError::refused(format!("nothing was deleted: {reason}")),
        ),
        // A complete command would lack a KUBECONFIG that was set for this one.
        (DeleteMode::Unconfirmed, None) => Err(PluginError::refused(
            "nothing was deleted; to confirm, repeat the command with --yes",
        )),
        (DeleteMode::Confirmed, None) => {
            objects.delete(&resource, &DeleteParams::default()).await?;
            if !invocation.is_json() {
                print_text(out, &format!("{cluster} is being deleted\n")).await?;
            }
            Ok(ExitStatus::Success)
        }
    }
}

impl DeletionPreview {
    /// Explains why the cluster cannot be deleted now, and how to unblock it.
    fn blocked_reason(&self, options: &str) -> Option<String> {
        let cluster = &self.cluster;
        if self.protected {
            return Some(format!(
                "{cluster} is protected. To disable deletion protection, run: kubectl \
                 {options} patch mysqlclusters.mysql.katazuke.dev {cluster} --type merge --patch \
                 '{{\"spec\":{{\"deletion\":{{\"protection\":false}}}}}}'"
            ));
        }
        let pvcs = &self.still_protected;
        // The operator cannot remove the label once the cluster is deleted.
        (!pvcs.is_empty()).then(|| {
            format!(
                "the label {PROTECTED} is still set on {}, which would block PVC and namespace \
                 deletion. The operator will remove it shortly. If the cluster is paused or no \
                 operator is running, run: kubectl {options} label pvc {} \
                 {PROTECTED}-",
                pvcs.join(", "),
                pvcs.join(" ")
            )
        })
    }
}

fn preview_deletion(
    resource: &MySQLCluster,
    rbac_objects: &[Value],
    pvcs: &[PersistentVolumeClaim],
) -> DeletionPreview {
    let policy = resource.spec.deletion.policy;
    let deleted = [
        "all Pods",
        "Services",
        "ConfigMap",
        "Secrets (including the application's, if Katazuke created it)",
        "PodDisruptionBudget",
    ];
    let volumes: Vec<PvcPreview> = pvcs
        .iter()
        .map(|pvc| preview_pvc(resource, policy, pvc))
        .collect();
    let protected = resource.spec.deletion.protection;
    let protected_pvcs = pvcs.iter().zip(&volumes).filter(|(pvc, volume)| {
        let deleted = !volume.retained && pvc.metadata.deletion_timestamp.is_none();
        let label = pvc.labels().get(PROTECTED);
        deleted && !protected && label.is_some_and(|value| value == "true")
    });
    DeletionPreview {
        cluster: resource.name_any(),
        namespace: resource.namespace().unwrap_or_default(),
        protected,
        still_protected: protected_pvcs.map(|(pvc, _)| pvc.name_any()).collect(),
        deleted_objects: deleted.map(str::to_owned).to_vec(),
        rbac_objects: rbac_objects.iter().map(kind_and_name).collect(),
        volumes,
    }
}

fn kind_and_name(object: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let kind = text(&object["kind"]);
    let name = text(&object["metadata"]["name"]);
    format!("{kind} {name}")
}

/// Garbage collection follows the PVC's owner reference, which may be out of date shortly after a
/// policy change.
fn preview_pvc(
    resource: &MySQLCluster,
    policy: DeletionPolicy,
    pvc: &PersistentVolumeClaim,
) -> PvcPreview {
    let label = |key: &str| pvc.labels().get(key).cloned().unwrap_or_default();
    let uid = resource.uid().unwrap_or_default();
    let owned = pvc.owner_references().iter().any(|owner| owner.uid == uid);
    let same_cluster = label(labels::CLUSTER_UID) == uid;
    let terminating = "the PVC is terminating and is removed with the last Pod that uses it";
    let (retained, reason) = match (same_cluster, owned, policy) {
        _ if pvc.metadata.deletion_timestamp.is_some() => (false, terminating),
        (false, false, _) => (true, "belongs to another cluster with the same name"),
        (_, true, DeletionPolicy::Delete) => (false, "spec.deletion.policy is Delete"),
        (_, true, DeletionPolicy::Retain) => (
            false,
            "spec.deletion.policy is Retain, but the operator has not removed the owner \
             reference yet",
        ),
        (true, false, DeletionPolicy::Retain) => (true, "spec.deletion.policy is Retain"),
        (true, false, DeletionPolicy::Delete) => (
            true,
            "spec.deletion.policy is Delete, but the operator has not added the owner reference \
             yet",
        ),
    };
    let size = pvc.spec.as_ref().and_then(|spec| {
        let requests = spec.resources.as_ref()?.requests.as_ref()?;
        Some(requests.get("storage")?.0.clone())
    });
    PvcPreview {
        pvc: pvc.name_any(),
        size: size.unwrap_or_default(),
        role: label(labels::ROLE),
        retained,
        reason: reason.to_owned(),
    }
}

fn format_preview(invocation: &Invocation<'_>, preview: &DeletionPreview) -> String {
    let cluster = &preview.cluster;
    let namespace = &preview.namespace;
    let mut text = format!(
        "Deleting {cluster} in {namespace} also deletes {}\n",
        preview.deleted_objects.join(", ")
    );
    if preview.protected {
        text.push_str(
            "The API server will reject the deletion: spec.deletion.protection is true\n",
        );
    }
    if !preview.rbac_objects.is_empty() {
        let rbac_objects = preview.rbac_objects.join(", ");
        let options = invocation.target_options();
        let context = invocation.context_option();
        let _ = writeln!(
            text,
            "Game day RBAC objects remain, if applied: {rbac_objects}. To remove them, run: kubectl \
             katazuke gameday allow {cluster} {options} | kubectl{context} delete \
             --filename -"
        );
    }
    if preview.volumes.is_empty() {
        text.push_str("The cluster has no PVCs\n");
        return text;
    }
    let header = ["PVC", "SIZE", "ROLE", "DATA", "REASON"];
    let mut rows = vec![header.map(str::to_owned).to_vec()];
    rows.extend(preview.volumes.iter().map(|volume| {
        let data = if volume.retained {
            "retained"
        } else {
            "deleted"
        };
        let role = if volume.role.is_empty() {
            "–"
        } else {
            &volume.role
        };
        [&volume.pvc, &volume.size, role, data, &volume.reason]
            .map(str::to_owned)
            .to_vec()
    }));
    text.push_str(&format_table(&rows));
    text
}
