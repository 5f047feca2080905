//! `gameday report`: renders a run's status as Markdown.

use kube::ResourceExt;
use tokio::io::AsyncWrite;

use super::{matches_name, run_not_found, run_to_json};
use crate::PluginError;
use crate::backend::Backend;
use crate::command::{Invocation, print_json, print_text};
use crate::exit::ExitStatus;

pub(super) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    name: &str,
) -> Result<ExitStatus, PluginError> {
    let namespace = invocation.namespace.as_str();
    let runs = backend.list_runs(namespace).await?;
    let last = runs.iter().rfind(|run| matches_name(run, name));
    let run = last.ok_or_else(|| run_not_found(namespace, name))?;
    let name = run.name_any();
    let status = run.status.clone().unwrap_or_default();
    if invocation.is_json() {
        print_json(out, &run_to_json(run)).await?;
    } else {
        let markdown = gameday::report::render_markdown(&name, &run.spec, &status);
        print_text(out, &markdown).await?;
    }
    Ok(ExitStatus::Success)
}
