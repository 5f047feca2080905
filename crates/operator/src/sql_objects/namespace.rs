//! Removes the finalizers before a namespace-scoped operator loses the permission to do so.
//!
//! Its Role is deleted together with the namespace's other contents. Kubernetes marks the namespace
//! as terminating five seconds before it starts to delete them.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client};
use leader::api_error::ApiStatus;
use tokio::time::{sleep, timeout};

use crate::context::Context;

/// A Role can allow reading its namespace, but not watching it.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The delay while the namespace or the permission does not exist.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Updates `Context::is_watched_namespace_terminating`. Runs until it is dropped.
pub(crate) async fn poll_watched_namespace(context: Arc<Context>, client: Client, name: String) {
    let namespaces: Api<Namespace> = Api::all(client);
    let state = &context.is_watched_namespace_terminating;
    loop {
        let mut delay = POLL_INTERVAL;
        match timeout(REQUEST_TIMEOUT, namespaces.get(&name)).await {
            Ok(Ok(namespace)) => {
                let is_terminating = namespace.metadata.deletion_timestamp.is_some();
                state
                    .send_if_modified(|it| std::mem::replace(it, is_terminating) != is_terminating);
            }
            Ok(Err(error)) if error.is_forbidden() || error.is_not_found() => {
                delay = RETRY_INTERVAL;
            }
            Ok(Err(error)) => tracing::debug!(%error, "failed to read the watched namespace"),
            Err(_) => tracing::debug!("reading the watched namespace timed out"),
        }
        sleep(delay).await;
    }
}
