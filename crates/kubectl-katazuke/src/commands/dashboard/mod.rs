//! `dashboard`: serves read-only pages on loopback, from watches with the user's own credentials.
//!
//! The pages are rendered here, by templates that escape every value. The browser's script only
//! fetches the page again and replaces the sections that have changed.

mod axis;
mod backups;
mod cluster;
mod fleet;
mod layout;
mod manual;
mod server;
#[cfg(test)]
mod tests;

use std::net::Ipv4Addr;

use clap::Args;
use kube::runtime::watcher::Config;
use serde_json::json;
use tokio::io::AsyncWrite;
use tokio::net::TcpListener;

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::fleet::feed::Updates::UntilDropped;
use crate::shared::fleet::{Scope, feed, watch_terminating_namespaces};
use crate::shared::invocation::Invocation;
use crate::shared::output::{print_json, print_text};

/// Arguments of `dashboard`.
#[derive(Debug, Args)]
pub struct DashboardArgs {
    /// Port on 127.0.0.1 (default: any free port)
    #[arg(long)]
    port: Option<u16>,
    /// Show all namespaces, which is the default without --namespace
    #[arg(long, short = 'A')]
    all_namespaces: bool,
    /// Namespace of the operator, whose Lease shows whether it is running
    #[arg(long, default_value = manifests::OPERATOR_NAMESPACE)]
    operator_namespace: String,
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    args: &DashboardArgs,
) -> Result<ExitStatus, PluginError> {
    let port = args.port.unwrap_or(0);
    let failed = |error| {
        PluginError::failed(format!(
            "failed to listen on 127.0.0.1:{port}: {error}; choose another --port"
        ))
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))
        .await
        .map_err(failed)?;
    let address = listener.local_addr().map_err(failed)?;
    let namespace = invocation
        .options
        .namespace
        .as_deref()
        .filter(|_| !args.all_namespaces);
    let of_clusters = format!("regarding.kind={}", api::KIND);
    let scope = Scope::new(backend, namespace, None, &args.operator_namespace).await;
    let site = server::Site {
        token: uuid::Uuid::new_v4().simple().to_string(),
        clusters: scope.watch_clusters(backend, UntilDropped),
        leases: scope.watch_leases(backend, UntilDropped),
        namespaces: watch_terminating_namespaces(backend, UntilDropped),
        scope,
        context_option: invocation.context_option(),
        events: feed::start(
            backend.client(),
            namespace,
            Config::default().fields(&of_clusters),
            UntilDropped,
        ),
        runs: feed::start(backend.client(), namespace, Config::default(), UntilDropped),
    };
    let url = format!("http://{address}/{}/", site.token);
    if invocation.is_json() {
        print_json(out, &json!({"url": url})).await?;
    } else {
        print_text(out, &format!("Open {url}\nPress Ctrl-C to stop.\n")).await?;
    }
    let served = axum::serve(listener, server::router(site)).await;
    served
        .map_err(|error| PluginError::failed(format!("failed to serve the dashboard: {error}")))?;
    Ok(ExitStatus::Success)
}
