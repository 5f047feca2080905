//! `switchover`: sets the annotation that requests a planned change of primary. The operator
//! reports the result in the status and events.

use api::MySQLCluster;
use kube::ResourceExt;
use manifests::labels::SWITCHOVER;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::PluginError;
use crate::backend::Backend;
use crate::command::{Invocation, print_text};
use crate::exit::ExitStatus;
use crate::fence::fenced_instances;
use crate::instance::find_instance;

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    to: Option<&str>,
    id: &str,
) -> Result<ExitStatus, PluginError> {
    let target = invocation.object_ref(cluster);
    let resource = backend.get_cluster(target).await?;
    validate_switchover(&resource, to, id, target.namespace)?;
    let value = match to {
        Some(to) => format!("{id} to={to}"),
        None => id.to_owned(),
    };
    let patch = json!({"metadata": {"annotations": {SWITCHOVER: value}}});
    backend.patch_cluster(target, &patch).await?;
    let to = to.unwrap_or("the best replica");
    let message = format!(
        "Switchover {id} of {cluster} to {to} requested. Check progress: kubectl katazuke \
         status {cluster} --namespace {}\n",
        invocation.namespace
    );
    print_text(out, &message).await?;
    Ok(ExitStatus::Success)
}

/// Rejects a request that the operator would refuse or ignore.
fn validate_switchover(
    resource: &MySQLCluster,
    to: Option<&str>,
    id: &str,
    namespace: &str,
) -> Result<(), PluginError> {
    let name = resource.name_any();
    let is_word = !id.chars().any(|c| c.is_whitespace() || c == '=');
    if id.is_empty() || !is_word {
        let why = "--id must be one word without '=', such as maintenance-1; select the new primary \
             with --to";
        return Err(PluginError::refused(why));
    }
    let status = resource.status.as_ref();
    let record = status.and_then(|status| status.ha.as_ref());
    let mut handled = record.iter().flat_map(|ha| &ha.handled_requests);
    if handled.any(|handled| handled.split(' ').next() == Some(id)) {
        let why = format!("request {id} was already processed; use a different --id");
        return Err(PluginError::refused(why));
    }
    if resource.spec.paused {
        return Err(PluginError::refused(format!(
            "{name} is paused; first run: kubectl katazuke resume {name} --namespace \
             {namespace}"
        )));
    }
    let Some(to) = to else { return Ok(()) };
    find_instance(resource, to)?;
    if status.and_then(|status| status.primary.as_deref()) == Some(to) {
        return Err(PluginError::refused(format!("{to} is already the primary")));
    }
    if fenced_instances(resource).contains(&to) {
        return Err(PluginError::refused(format!(
            "{to} is fenced; first run: kubectl katazuke unfence {name} {to} --namespace \
             {namespace}"
        )));
    }
    Ok(())
}
