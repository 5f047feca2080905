//! `delete`: previews what deleting a cluster removes and retains, based on live reads. With
//! `--yes`, it deletes the previewed MySQLCluster by UID. It does not delete PVCs itself:
//! `spec.deletion.policy` determines whether they are garbage collected.

use std::fmt::Write;

use api::{MySQLCluster, Policy};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use manifests::labels::{self, PROTECTED};
use serde::Serialize;
use serde_json::Value;
use tokio::io::AsyncWrite;

use crate::Problem;
use crate::command::{Asked, say, say_json};
use crate::exit::Exit;
use crate::game_day;
use crate::text::table;
use crate::world::World;

/// The mode selected by `--dry-run` and `--yes`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wanted {
    /// Print the preview.
    Told,
    /// Print the preview, then fail because `--yes` is missing.
    Asked,
    /// Print the preview and delete the cluster.
    Done,
}

impl Wanted {
    pub(crate) fn of(dry_run: bool, yes: bool) -> Self {
        match (dry_run, yes) {
            (true, _) => Self::Told,
            (false, false) => Self::Asked,
            (false, true) => Self::Done,
        }
    }
}

/// The effect of the deletion on one PVC.
#[derive(Debug, Serialize, PartialEq, Eq)]
struct Volume {
    #[serde(rename = "claim")]
    claim: String,
    size: String,
    role: String,
    #[serde(rename = "stays")]
    stays: bool,
    #[serde(rename = "why")]
    why: String,
}

/// The effects of deleting a cluster.
#[derive(Debug, Serialize, PartialEq, Eq)]
struct Fate {
    cluster: String,
    namespace: String,
    protected: bool,
    /// PVCs due for deletion that still have the protection label, although the cluster is no
    /// longer protected.
    still_protected: Vec<String>,
    #[serde(rename = "goes")]
    goes: Vec<String>,
    /// Game day RBAC objects, if the cluster allows game days. The namespace owner created them, so
    /// they outlive the cluster.
    #[serde(rename = "rights")]
    rights: Vec<String>,
    volumes: Vec<Volume>,
}

pub(crate) async fn run(
    asked: &Asked<'_>,
    world: &impl World,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    wanted: Wanted,
) -> Result<Exit, Problem> {
    let of = asked.named(cluster);
    let resource = world.cluster(of).await?;
    let rights = match resource.spec.game_days {
        Some(_) => game_day::rights(of)?,
        None => Vec::new(),
    };
    let fate = fate(&resource, &rights, &world.claims(of).await?);
    match asked.is_json() {
        true => say_json(out, &fate).await?,
        false => say(out, &text(&fate)).await?,
    }
    if fate.volumes.iter().any(|volume| !volume.stays) {
        let warning = format!(
            "Warning: deleting {cluster} permanently deletes the data on every PVC that is not retained."
        );
        match asked.is_json() {
            true => world.warn(&warning),
            false => say(out, &format!("{warning}\n")).await?,
        }
    }
    let namespace = &asked.namespace;
    match (wanted, fate.hindrance()) {
        (Wanted::Told, _) => Ok(Exit::Done),
        (Wanted::Asked | Wanted::Done, Some(hindrance)) => Err(Problem::refused(format!(
            "nothing was deleted: {hindrance}"
        ))),
        (Wanted::Asked, None) => Err(Problem::refused(format!(
            "nothing was deleted; to confirm, run: kubectl katazuke delete {cluster} \
             --namespace {namespace} --yes"
        ))),
        (Wanted::Done, None) => {
            world.delete(&resource).await?;
            if !asked.is_json() {
                say(out, &format!("{cluster} is being deleted\n")).await?;
            }
            Ok(Exit::Done)
        }
    }
}

impl Fate {
    /// Explains why the cluster cannot be deleted now, and how to unblock it.
    fn hindrance(&self) -> Option<String> {
        let (cluster, namespace) = (&self.cluster, &self.namespace);
        if self.protected {
            return Some(format!(
                "{cluster} is protected. To disable deletion protection, run: kubectl \
                 --namespace {namespace} patch mysqlcluster {cluster} --type merge --patch \
                 '{{\"spec\":{{\"deletion\":{{\"protection\":false}}}}}}'"
            ));
        }
        let claims = &self.still_protected;
        // The operator cannot remove the label once the cluster is deleted.
        (!claims.is_empty()).then(|| {
            format!(
                "the label {PROTECTED} is still set on {}, which would block PVC and namespace \
                 deletion. The operator will remove it shortly. If the cluster is paused or no \
                 operator is running, run: kubectl --namespace {namespace} label pvc {} \
                 {PROTECTED}-",
                claims.join(", "),
                claims.join(" ")
            )
        })
    }
}

fn fate(resource: &MySQLCluster, rights: &[Value], claims: &[PersistentVolumeClaim]) -> Fate {
    let policy = resource.spec.deletion.policy;
    let goes = [
        "all Pods",
        "Services",
        "ConfigMap",
        "Secrets (including the application's, if Katazuke created it)",
        "PodDisruptionBudget",
    ];
    let volumes: Vec<Volume> = claims
        .iter()
        .map(|claim| volume(resource, policy, claim))
        .collect();
    let protected = resource.spec.deletion.protection;
    let are_protected = claims.iter().zip(&volumes).filter(|(claim, volume)| {
        let goes = !volume.stays && claim.metadata.deletion_timestamp.is_none();
        let label = claim.labels().get(PROTECTED);
        goes && !protected && label.is_some_and(|value| value == "true")
    });
    Fate {
        cluster: resource.name_any(),
        namespace: resource.namespace().unwrap_or_default(),
        protected,
        still_protected: are_protected.map(|(claim, _)| claim.name_any()).collect(),
        goes: goes.map(str::to_owned).to_vec(),
        rights: rights.iter().map(object).collect(),
        volumes,
    }
}

fn object(object: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (kind, name) = (text(&object["kind"]), text(&object["metadata"]["name"]));
    format!("{kind} {name}")
}

/// Garbage collection follows the PVC's owner reference, which may be out of date shortly after a
/// policy change.
fn volume(resource: &MySQLCluster, policy: Policy, claim: &PersistentVolumeClaim) -> Volume {
    let label = |key: &str| claim.labels().get(key).cloned().unwrap_or_default();
    let uid = resource.uid().unwrap_or_default();
    let owned = claim
        .owner_references()
        .iter()
        .any(|owner| owner.uid == uid);
    let ours = label(labels::CLUSTER_UID) == uid;
    let ends = "the PVC is terminating and is removed with the last Pod that uses it";
    let (stays, why) = match (ours, owned, policy) {
        _ if claim.metadata.deletion_timestamp.is_some() => (false, ends),
        (false, false, _) => (true, "belongs to another cluster with the same name"),
        (_, true, Policy::Delete) => (false, "spec.deletion.policy is Delete"),
        (_, true, Policy::Retain) => (
            false,
            "spec.deletion.policy is Retain, but the operator has not removed the owner \
             reference yet",
        ),
        (true, false, Policy::Retain) => (true, "spec.deletion.policy is Retain"),
        (true, false, Policy::Delete) => (
            true,
            "spec.deletion.policy is Delete, but the operator has not added the owner reference \
             yet",
        ),
    };
    let size = claim.spec.as_ref().and_then(|spec| {
        let requests = spec.resources.as_ref()?.requests.as_ref()?;
        Some(requests.get("storage")?.0.clone())
    });
    Volume {
        claim: claim.name_any(),
        size: size.unwrap_or_default(),
        role: label(labels::ROLE),
        stays,
        why: why.to_owned(),
    }
}

fn text(fate: &Fate) -> String {
    let Fate {
        cluster,
        namespace,
        protected,
        still_protected: _,
        goes,
        rights,
        volumes,
    } = fate;
    let mut text = format!(
        "Deleting {cluster} in {namespace} also deletes {}\n",
        goes.join(", ")
    );
    if *protected {
        text.push_str(
            "The API server will reject the deletion: spec.deletion.protection is true\n",
        );
    }
    if !rights.is_empty() {
        let rights = rights.join(", ");
        let _ = writeln!(
            text,
            "Game day RBAC objects remain, if applied: {rights}. To remove them, run: kubectl \
             katazuke gameday allow {cluster} --namespace {namespace} | kubectl delete \
             --filename -"
        );
    }
    if volumes.is_empty() {
        text.push_str("The cluster has no PVCs\n");
        return text;
    }
    let heads = ["PVC", "SIZE", "ROLE", "DATA", "REASON"]
        .map(str::to_owned)
        .to_vec();
    let rows = volumes.iter().map(|volume| {
        let data = if volume.stays { "retained" } else { "deleted" };
        let role = if volume.role.is_empty() {
            "–"
        } else {
            &volume.role
        };
        [&volume.claim, &volume.size, role, data, &volume.why]
            .map(str::to_owned)
            .to_vec()
    });
    let rows: Vec<Vec<String>> = std::iter::once(heads).chain(rows).collect();
    text.push_str(&table(&rows));
    text
}
