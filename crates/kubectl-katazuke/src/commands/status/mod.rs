//! `status`: says what is wrong with a MySQLCluster, what that costs and what to do.
//!
//! Replication lag and the next action change too often to be stored in the status, so they come
//! from the leading operator. If it is unreachable, only these two are missing.

pub(crate) mod list;
#[cfg(test)]
mod tests;
mod text;

use clap::Args;
use k8s_openapi::api::events::v1::Event;
use kube::core::DeserializeGuard;
use manifests::OPERATOR_NAMESPACE;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::cluster::is_ready;
use crate::shared::error::PluginError;
use crate::shared::events::latest_abort;
use crate::shared::exit::ExitStatus;
use crate::shared::explanation::query_operator;
use crate::shared::fleet::feed::{Feed, Updates};
use crate::shared::fleet::operator::stopped_notice;
use crate::shared::fleet::summary::{Summary, Surroundings};
use crate::shared::fleet::{Scope, watch_terminating_namespaces};
use crate::shared::invocation::Invocation;
use crate::shared::output::{print_json, print_operator_text};
use text::View;

#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "these are flags")]
pub struct StatusArgs {
    /// Name of the MySQLCluster (default: list all in the namespace)
    cluster: Option<String>,
    /// List the clusters of all namespaces
    #[arg(long, short = 'A', conflicts_with = "cluster")]
    all_namespaces: bool,
    /// List only the clusters that match this label selector
    #[arg(long, short = 'l', conflicts_with = "cluster")]
    selector: Option<String>,
    /// Show the list, and update it until interrupted
    #[arg(long, short, conflicts_with = "check")]
    watch: bool,
    /// Namespace of the operator, which reports replication lag and its next action
    #[arg(long, default_value = OPERATOR_NAMESPACE)]
    operator_namespace: String,
    /// Exit with code 6 if a cluster is not Ready, its operator has stopped, or the list is empty
    #[arg(long)]
    check: bool,
    /// For one cluster, add the HA record, the operator's next action, versions and conditions
    #[arg(long, short, requires = "cluster", conflicts_with = "watch")]
    verbose: bool,
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &StatusArgs,
) -> Result<ExitStatus, PluginError> {
    let namespace = (!args.all_namespaces).then_some(invocation.namespace.as_str());
    let name = args.cluster.as_deref();
    let scope = &Scope {
        selector: args.selector.clone().unwrap_or_default(),
        ..Scope::new(backend, namespace, name, &args.operator_namespace).await
    };
    let name = match name {
        _ if args.watch => return Box::pin(list::watch(invocation, backend, out, scope)).await,
        None => return Box::pin(list::run(invocation, backend, out, scope, args.check)).await,
        Some(name) => name,
    };
    let objects = invocation.objects(backend);
    let cluster = &objects.require_cluster(name).await?;
    // The permissions for the operator, Events, Leases and namespaces are optional.
    let mut leases = scope.watch_leases(backend, Updates::None);
    drop(leases.wait_for(Feed::has_answered).await);
    let stopped = stopped_notice(&[cluster], &leases.borrow(), backend.now());
    // A stopped operator leaves `Ready` as it was.
    let passes_check = is_ready(cluster) && stopped.is_none();
    if invocation.is_json() {
        if let Some(notice) = &stopped {
            backend.warn(notice);
        }
        print_json(out, &cluster.status).await?;
    } else {
        let mut namespaces = watch_terminating_namespaces(backend, Updates::None);
        let target = invocation.object_ref(name);
        let response = query_operator(backend, target, &scope.operator_namespace).await;
        let events = objects.list::<Event>("").await.unwrap_or_default();
        drop(namespaces.wait_for(Feed::has_answered).await);
        let text = {
            let (leases, namespaces, now) = (&leases.borrow(), &namespaces.borrow(), backend.now());
            let surroundings = Surroundings { leases, namespaces };
            let summary = Summary::new(&DeserializeGuard(Ok(cluster.clone())), surroundings, now);
            let view = View {
                cluster,
                problems: &summary.problems,
                stopped,
                explanation: response
                    .as_ref()
                    .map(|it| &it.explanation)
                    .map_err(ToString::to_string),
                abort: latest_abort(&events, name),
                verbose: args.verbose,
            };
            view.render(invocation.color)
        };
        print_operator_text(invocation, backend, out, &text).await?;
    }
    Ok(if args.check && !passes_check {
        ExitStatus::NotReady
    } else {
        ExitStatus::Success
    })
}
