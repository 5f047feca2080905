//! `adopt`: makes a restored or recreated cluster take over the PVCs of its predecessor, and waits
//! until it is healthy.

use std::collections::BTreeMap;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use manifests::labels::{ADOPT_VOLUMES, CLUSTER_UID};
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::cluster::has_record;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::print_json;
use crate::shared::progress::{adoption_progress, follow, print_progress};

/// Arguments of `adopt`.
#[derive(Debug, Clone, clap::Args)]
pub struct AdoptArgs {
    /// Name of the MySQLCluster
    cluster: String,
    /// UID of the earlier cluster. Required only if the PVCs belong to several
    #[arg(long)]
    uid: Option<String>,
    /// Return without waiting for the cluster to become healthy
    #[arg(long)]
    no_wait: bool,
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &AdoptArgs,
) -> Result<ExitStatus, PluginError> {
    let name = &args.cluster;
    let objects = invocation.objects(backend);
    let cluster = objects.require_cluster(name).await?;
    let pvcs = objects.cluster_pvcs(name).await?;
    let uid = select_uid(&cluster, &pvcs, args.uid.as_deref())?;
    if cluster.annotations().get(ADOPT_VOLUMES) != Some(&uid) {
        let patch =
            json!({"metadata": {"uid": cluster.uid(), "annotations": {ADOPT_VOLUMES: uid}}});
        objects.merge::<MySQLCluster>(name, patch).await?;
    }
    let is_stopped = cluster.spec.paused || cluster.spec.offline;
    let message = if is_stopped {
        format!(
            "{name} adopts the volumes of cluster {uid} once spec.paused and spec.offline are false."
        )
    } else {
        format!("{name} is adopting the volumes of cluster {uid}.")
    };
    print_progress(invocation, backend, out, &message).await?;
    if args.no_wait || is_stopped {
        if invocation.is_json() {
            print_json(out, &objects.require_cluster(name).await?).await?;
        }
        return Ok(ExitStatus::Success);
    }
    let progress = |current: &MySQLCluster| adoption_progress(&cluster, current);
    follow(invocation, backend, out, &cluster, progress).await
}

/// Returns the UID of the one earlier cluster that has PVCs, or of an adoption in progress.
fn select_uid(
    cluster: &MySQLCluster,
    pvcs: &[PersistentVolumeClaim],
    requested: Option<&str>,
) -> Result<String, PluginError> {
    let name = cluster.name_any();
    let mut by_uid: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for pvc in pvcs {
        if let Some(uid) = pvc.labels().get(CLUSTER_UID) {
            by_uid.entry(uid).or_default().push(pvc.name_any());
        }
    }
    let own_uid = cluster.uid().unwrap_or_default();
    let has_own_pvcs = by_uid.remove(own_uid.as_str()).is_some();
    // The operator gives adopted PVCs the cluster's own UID.
    let annotated = cluster.annotations().get(ADOPT_VOLUMES);
    let started = annotated.filter(|uid| {
        let is_requested = requested.map_or(by_uid.is_empty(), |requested| requested == *uid);
        has_own_pvcs && is_requested
    });
    if let Some(uid) = started {
        return Ok(uid.clone());
    }
    if has_own_pvcs && has_record(cluster) {
        return Err(PluginError::refused(format!(
            "{name} already runs on its own PVCs, so it cannot adopt others"
        )));
    }
    by_uid.retain(|uid, _| requested.is_none_or(|requested| requested == *uid));
    if by_uid.len() > 1 {
        let groups = by_uid
            .iter()
            .map(|(uid, pvcs)| format!("{uid} ({})", pvcs.join(", ")));
        return Err(PluginError::refused(format!(
            "the PVCs of {name} belong to several earlier clusters; select one with --uid: {}",
            groups.collect::<Vec<_>>().join("; ")
        )));
    }
    let uid = by_uid.into_keys().next().map(str::to_owned);
    uid.ok_or_else(|| {
        let earlier = requested.map_or("an earlier cluster".to_owned(), |uid| {
            format!("the earlier cluster {uid}")
        });
        PluginError::not_found(format!("no PVC of {earlier} named {name} exists"))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value};

    use super::*;
    use crate::shared::progress::Progress;

    fn cluster(annotations: &Value, status: &Value) -> MySQLCluster {
        from_value(json!({
            "metadata": {"name": "shop", "uid": "new", "annotations": annotations},
            "spec": {"image": "mysql:9.7", "storage": {"size": "1Gi"}},
            "status": status,
        }))
        .unwrap()
    }

    #[test]
    fn selects_only_an_unambiguous_uid() {
        let restored = cluster(&json!({}), &Value::Null);
        let annotated = cluster(&json!({ADOPT_VOLUMES: "a"}), &Value::Null);
        let ha = json!({
            "version": 7, "epoch": 1, "k": 0, "watermark": "",
            "acknowledge": "Received", "enforce": "Received",
        });
        let running = cluster(&json!({}), &json!({"ha": ha}));
        for (cluster, labels, requested, expected) in [
            (&restored, "a a", None, Ok("a")),
            (&restored, "a b", None, Err(ExitStatus::Refused)),
            (&restored, "a b", Some("b"), Ok("b")),
            (&restored, "a", Some("b"), Err(ExitStatus::NotFound)),
            (&restored, "new", None, Err(ExitStatus::NotFound)),
            (&annotated, "b", None, Ok("b")),
            (&annotated, "new", None, Ok("a")),
            (&running, "new a", None, Err(ExitStatus::Refused)),
            (&running, "a", None, Ok("a")),
        ] {
            let pvc =
                |uid| from_value(json!({"metadata": {"labels": {CLUSTER_UID: uid}}})).unwrap();
            let pvcs: Vec<_> = labels.split(' ').map(pvc).collect();
            let selected = select_uid(cluster, &pvcs, requested);
            let selected = selected.as_deref().map_err(PluginError::exit_status);
            assert_eq!(selected, expected, "{labels}");
        }
    }

    #[test]
    fn stops_waiting_when_a_decision_is_needed() {
        let before = cluster(&json!({}), &Value::Null);
        let blocked = |why: &str| {
            let status = json!({"situation": "Blocked", "why": why});
            adoption_progress(&before, &cluster(&json!({}), &status))
        };
        assert_eq!(blocked("Wait."), Progress::Running("Wait.".to_owned()));
        let offer = "Annotate mysql.katazuke.dev/accept-loss='epoch=2'.";
        assert_eq!(blocked(offer), Progress::Failed(offer.to_owned()));
    }
}
