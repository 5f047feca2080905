//! Writes to standard output.

use kube::ResourceExt;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::io::{AsyncWrite, AsyncWriteExt};

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::invocation::Invocation;
use crate::shared::text::context_reminder;

pub(crate) async fn print_text(
    out: &mut (dyn AsyncWrite + Unpin),
    text: &str,
) -> Result<(), PluginError> {
    write_and_flush(out, text.as_bytes()).await
}

/// Prints text from the operator, whose suggested commands name no context.
pub(crate) async fn print_operator_text(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    text: &str,
) -> Result<(), PluginError> {
    print_text(out, text).await?;
    if let Some(reminder) = context_reminder(text, &invocation.context_option()) {
        backend.warn(&reminder);
    }
    Ok(())
}

pub(crate) async fn print_json(
    out: &mut (dyn AsyncWrite + Unpin),
    value: &impl Serialize,
) -> Result<(), PluginError> {
    let text = serde_json::to_string_pretty(value)
        .map_err(|error| PluginError::failed(format!("failed to encode JSON output: {error}")))?;
    print_text(out, &format!("{text}\n")).await
}

pub(crate) async fn write_and_flush(
    out: &mut (dyn AsyncWrite + Unpin),
    bytes: &[u8],
) -> Result<(), PluginError> {
    let failed = |error| PluginError::failed(format!("failed to write output: {error}"));
    out.write_all(bytes).await.map_err(failed)?;
    out.flush().await.map_err(failed)
}

/// An object for `-o json`, with no metadata but its name.
pub(crate) fn spec_and_status(object: &(impl ResourceExt + Serialize)) -> Value {
    let fields = json!(object);
    json!({"name": object.name_any(), "spec": fields["spec"], "status": fields["status"]})
}
