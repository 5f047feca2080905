//! `gameday allow`: prints the RBAC objects that give game days access to a cluster.
//!
//! The output omits the Namespace, so it is safe to pipe into `kubectl delete`. The cluster need
//! not exist, because these objects outlive it.

use manifests::labels::{GAME_DAYS, GAME_DAYS_ALLOWED};
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::game_day_rbac::{rbac_objects, serialization_error};
use crate::shared::invocation::Invocation;
use crate::shared::operator::resolve;
use crate::shared::output::{print_json, print_text};

pub(super) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    operator_namespace: &str,
) -> Result<ExitStatus, PluginError> {
    let target = invocation.object_ref(cluster);
    // Warn in case the name is mistyped.
    if let Err(error) = invocation.objects(backend).require_cluster(cluster).await {
        backend.warn(&format!("{error}; printing its RBAC objects anyway"));
    }
    let namespace = target.namespace;
    let resolved = resolve(backend, namespace, operator_namespace).await;
    if resolved != operator_namespace {
        backend.warn(&format!("granting access to the game day controller in namespace {resolved}, where the operator was found"));
    }
    let objects = rbac_objects(target, &resolved)?;
    if invocation.is_json() {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        print_json(out, &list).await?;
        return Ok(ExitStatus::Success);
    }
    let options = invocation.target_options();
    let context = invocation.context_option();
    let mut text = format!(
        "# RBAC for game days on {cluster}. Apply it, then opt in the namespace and the cluster:\n\
         #   kubectl{context} label namespace {namespace} {GAME_DAYS}={GAME_DAYS_ALLOWED}\n\
         #   kubectl {options} patch mysqlclusters.mysql.katazuke.dev {cluster} --type merge --patch '{{\"spec\":{{\"gameDays\":{{\"blastClassMax\":3}}}}}}'\n"
    );
    for object in &objects {
        let object =
            serde_yaml_ng::to_string(object).map_err(|error| serialization_error(&error))?;
        text.push_str("---\n");
        text.push_str(&object);
    }
    print_text(out, &text).await?;
    Ok(ExitStatus::Success)
}
