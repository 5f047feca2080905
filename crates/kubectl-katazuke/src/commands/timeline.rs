//! `timeline`: lists the events of a cluster, its Pods and its PVCs by first occurrence. Kubernetes
//! keeps events for an hour by default (`kube-apiserver --event-ttl`).

use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::events::{format_entries, timeline_entries};
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::{print_json, print_operator_text, print_text};

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
) -> Result<ExitStatus, PluginError> {
    // Do not require the cluster to exist: its events outlive it.
    let events = invocation.objects(backend).list("").await?;
    let entries = timeline_entries(&events, cluster);
    if invocation.is_json() {
        print_json(out, &entries).await?;
    } else if entries.is_empty() {
        let namespace = &invocation.namespace;
        let message = format!("No recent events for {cluster} in namespace {namespace}\n");
        print_text(out, &message).await?;
    } else {
        let text = format_entries(invocation.color, &entries);
        print_operator_text(invocation, backend, out, &text).await?;
    }
    Ok(ExitStatus::Success)
}
