//! `explain`: prints the leading operator's observation, diagnosis and next action for a cluster,
//! in the format of core's scenario files.

use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::explanation::query_text;
use crate::shared::invocation::Invocation;
use crate::shared::output::{print_json, print_operator_text};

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
    cluster: &str,
    operator_namespace: &str,
) -> Result<ExitStatus, PluginError> {
    let target = invocation.object_ref(cluster);
    // Report a mistyped name as "not found" instead of as an operator error.
    invocation.objects(backend).require_cluster(cluster).await?;
    let text = query_text(backend, target, operator_namespace).await?;
    if invocation.is_json() {
        let (snapshot, outcome) = text.split_once("---\n").unwrap_or((&text, ""));
        print_json(out, &ExplainJson { snapshot, outcome }).await?;
    } else {
        print_operator_text(invocation, backend, out, &text).await?;
    }
    Ok(ExitStatus::Success)
}
