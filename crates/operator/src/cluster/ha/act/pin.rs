//! Pins the primary Service to one instance. That replaces its endpoint in one step, and works while
//! an admission webhook for Pods is down.

use k8s_openapi::api::core::v1::Service;
use katazuke_core::record::Ordinal;
use kube::api::Patch;
use kube::{Api, ResourceExt};
use manifests::{FieldManager, names};
use serde_json::json;
use tokio::time::Instant;

use super::{ActionContext, ActionOutcome, namespaced_api};
use crate::cluster::ha::error::ActionError;
use crate::k8s::merge::merge_patch;
use crate::k8s::ownership::is_created_by;
use crate::k8s::params::patch_params;
use crate::k8s::write_limits::ObjectPath;

/// `None` selects the role label again. The resources task keeps whichever selector it finds.
pub(super) async fn pin_primary_service(
    ctx: &ActionContext<'_>,
    to: Option<Ordinal>,
) -> Result<ActionOutcome, ActionError> {
    let api: Api<Service> = namespaced_api(ctx);
    let name = names::primary_service(&ctx.observed.cluster);
    // Read from the API server, because the cache may not show the previous write yet.
    let live = api.get_opt(&name).await.map_err(ActionError::PinService)?;
    let cluster_uid = ctx.cluster.uid().unwrap_or_default();
    let Some(live) = live.filter(|live| is_created_by(live, &cluster_uid)) else {
        return Ok(ActionOutcome::Unchanged);
    };
    let mut desired = live.clone();
    manifests::pin_primary_service(&mut desired, to.map(|it| it.0));
    let Some(spec) = merge_patch(&json!(live.spec), &json!(desired.spec)) else {
        return Ok(ActionOutcome::Unchanged);
    };
    let object = ObjectPath::from_object(&live);
    let writes = &ctx.context.metrics.writes;
    if writes
        .write_delay(&object.selector(), Instant::now())
        .is_some()
    {
        let namespace = object.namespace;
        return Err(ActionError::PinRateLimited { namespace, name });
    }
    let patch = json!({"metadata": {"uid": live.uid()}, "spec": spec});
    let params = patch_params(FieldManager::Services);
    let patched = api.patch(&name, &params, &Patch::Merge(patch)).await;
    patched.map_err(ActionError::PinService)?;
    writes.count_as_selector_write(&object);
    Ok(ActionOutcome::Applied)
}
