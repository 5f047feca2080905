//! `gameday report`: prints a run's status as Markdown, or writes it to an HTML file.

use gameday::report::html::HtmlReport;
use kube::ResourceExt;
use serde_json::json;
use tokio::io::AsyncWrite;

use super::{list_runs, matches_name, run_not_found};
use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::{print_json, print_operator_text, spec_and_status};

pub(super) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    name: &str,
    html_file: Option<&str>,
) -> Result<ExitStatus, PluginError> {
    if html_file == Some("") {
        return Err(PluginError::refused("--html needs a file name"));
    }
    let namespace = invocation.namespace.as_str();
    let runs = list_runs(&invocation.objects(backend)).await?;
    let last = runs.iter().rfind(|run| matches_name(run, name));
    let run = last.ok_or_else(|| run_not_found(namespace, name))?;
    let name = run.name_any();
    let status = run.status.clone().unwrap_or_default();
    let mut json = spec_and_status(run);
    let text = if let Some(file) = html_file {
        let report = HtmlReport::of_run(&name, &run.spec, &status);
        create_html_file(backend, file, &report)?;
        if let Err(reason) = report.series {
            backend.warn(&format!("Warning: {reason}"));
        }
        json["file"] = json!(file);
        format!("Wrote the report of run {name} to {file}.\n")
    } else {
        gameday::report::render_markdown(&name, &run.spec, &status)
    };
    if invocation.is_json() {
        print_json(out, &json).await?;
    } else {
        print_operator_text(invocation, backend, out, &text).await?;
    }
    Ok(ExitStatus::Success)
}

fn create_html_file(
    backend: &impl Backend,
    file: &str,
    report: &HtmlReport,
) -> Result<(), PluginError> {
    match backend.create_file(file, report.render().as_bytes()) {
        // The backend's refusal names the option of the `report` command.
        Err(error) if error.exit_status() == ExitStatus::Refused => Err(PluginError::refused(
            format!("{file} already exists; choose another file with --html"),
        )),
        result => result,
    }
}
