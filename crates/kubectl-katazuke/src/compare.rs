//! `compare`: asks the primary of a standby to compare its contents with its source's again.

use api::MySQLCluster;
use clap::Args;
use kube::ResourceExt;
use tokio::io::AsyncWrite;
use wire::layout;
use wire::source::COMPARE_EXIT_DIFFERENT;

use crate::PluginError;
use crate::backend::{Backend, ExecInput, ExecResult};
use crate::command::Invocation;
use crate::exit::ExitStatus;
use crate::progress::print_progress;
use crate::rolled_back::mysqld_container;
use crate::text::printable;

/// The exit code of an agent that lacks the subcommand.
const USAGE_ERROR: u8 = 2;

/// Arguments of `compare`.
#[derive(Debug, Args)]
pub struct CompareArgs {
    /// Name of the MySQLCluster
    cluster: String,
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    CompareArgs { cluster }: &CompareArgs,
) -> Result<ExitStatus, PluginError> {
    let resource = backend.get_cluster(invocation.object_ref(cluster)).await?;
    let primary = standby_primary(&resource).map_err(PluginError::refused)?;
    let message = format!("Comparing {primary} with its source.");
    print_progress(invocation, backend, out, &message).await?;
    let mut command = vec![layout::AGENT_BIN, "agent", "compare"];
    command.extend(invocation.is_json().then_some("--json"));
    let container = mysqld_container(invocation, &primary);
    let ExecResult { code, stderr } = backend
        .exec(container, &command, ExecInput::Closed, out)
        .await?;
    let options = invocation.target_options();
    match code {
        0 => Ok(ExitStatus::Success),
        COMPARE_EXIT_DIFFERENT => Err(PluginError::new(
            ExitStatus::Different,
            format!(
                "{cluster} differs from its source, so it cannot be promoted without --force. \
                 If the result names no other action, create the standby again. A change that was \
                 made with sql_log_bin=0 can instead be undone in the same way."
            ),
        )),
        USAGE_ERROR => Err(PluginError::failed(format!(
            "The agent of {primary} is too old to compare. To update it, run: kubectl katazuke \
             restart {cluster} {options}"
        ))),
        _ => Err(PluginError::failed(format!("{primary}: {stderr}"))),
    }
}

fn standby_primary(resource: &MySQLCluster) -> Result<String, String> {
    let name = resource.name_any();
    let status = resource.status.clone().unwrap_or_default();
    if resource.spec.source.is_none() || status.ha.is_some_and(|record| !record.standby) {
        return Err(format!(
            "{name} is not a standby, so it has no source to compare with"
        ));
    }
    status.primary.ok_or_else(|| {
        let why = printable(&status.why.unwrap_or_default());
        format!("{name} has no primary to compare yet. {why}")
    })
}
