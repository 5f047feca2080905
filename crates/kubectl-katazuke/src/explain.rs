//! `explain`: prints the leading operator's observation, diagnosis and next action for a cluster,
//! in the format of core's scenario files. The output may contain user data, so it is only
//! available through exec in the operator's Pod.

use std::time::Duration;

use tokio::io::AsyncWrite;
use tokio::time::timeout;

use crate::PluginError;
use crate::backend::{Backend, ContainerRef, ExecInput, NamespacedName};
use crate::command::{Invocation, print_json, print_text};
use crate::exit::ExitStatus;
use crate::operator_namespace::resolve;
use crate::snapshot::OUTCOME_SEPARATOR;

pub(crate) const OPERATOR_CONTAINER: &str = "operator";
const OPERATOR_BINARY: &str = "/usr/bin/katazuke";
/// Keeps an unresponsive operator from blocking `status` and `topology`.
const EXPLAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The output of `katazuke explain`.
#[derive(Debug)]
pub(crate) struct ExplainResponse {
    /// The name of the leading operator's Pod.
    pub(crate) leader: String,
    /// The snapshot, a separator line and the outcome.
    pub(crate) text: String,
}

#[derive(Debug, serde::Serialize)]
struct ExplainJson<'a> {
    #[serde(rename = "picture")]
    snapshot: &'a str,
    outcome: &'a str,
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    (cluster, operator_namespace): (&str, &str),
) -> Result<ExitStatus, PluginError> {
    let target = invocation.object_ref(cluster);
    // Report a mistyped name as "not found" instead of as an operator error.
    backend.get_cluster(target).await?;
    let ExplainResponse { leader: _, text } =
        query_operator(backend, target, operator_namespace).await?;
    if invocation.is_json() {
        let (snapshot, outcome) = text.split_once(OUTCOME_SEPARATOR).unwrap_or((&text, ""));
        print_json(out, &ExplainJson { snapshot, outcome }).await?;
    } else {
        print_text(out, &text).await?;
    }
    Ok(ExitStatus::Success)
}

/// Runs `katazuke explain` in the leading operator's Pod, with a timeout.
pub(crate) async fn query_operator(
    backend: &impl Backend,
    target: NamespacedName<'_>,
    operator_namespace: &str,
) -> Result<ExplainResponse, PluginError> {
    let operator_namespace = resolve(backend, target.namespace, operator_namespace).await;
    let cluster = backend.get_cluster(target).await.ok();
    let labels = cluster
        .and_then(|it| it.metadata.labels)
        .unwrap_or_default();
    let shard = labels.get(manifests::labels::SHARD).map(String::as_str);
    let lease = NamespacedName {
        namespace: &operator_namespace,
        name: &manifests::names::operator_lease(shard),
    };
    match timeout(EXPLAIN_TIMEOUT, exec_in_leader(backend, target, lease)).await {
        Ok(response) => response,
        Err(_) => Err(PluginError::failed(format!(
            "the operator in namespace {operator_namespace} did not respond within {} s",
            EXPLAIN_TIMEOUT.as_secs()
        ))),
    }
}

async fn exec_in_leader(
    backend: &impl Backend,
    target: NamespacedName<'_>,
    lease: NamespacedName<'_>,
) -> Result<ExplainResponse, PluginError> {
    let leader = backend.lease_holder(lease).await?;
    let container = ContainerRef {
        namespace: lease.namespace,
        pod: &leader,
        name: OPERATOR_CONTAINER,
    };
    let command = [OPERATOR_BINARY, "explain", target.namespace, target.name];
    let mut response = Vec::new();
    let exec_result = backend
        .exec(container, &command, ExecInput::Closed, &mut response)
        .await?;
    if exec_result.code != 0 {
        let reason = format!("operator Pod {leader}: {}", exec_result.stderr);
        return Err(PluginError::failed(reason));
    }
    let text = String::from_utf8_lossy(&response).into_owned();
    Ok(ExplainResponse { leader, text })
}
