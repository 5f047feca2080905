//! `pause` and `resume`: set `spec.paused`.

use api::MySQLCluster;
use serde_json::json;
use tokio::io::AsyncWrite;

use crate::shared::backend::Backend;
use crate::shared::error::PluginError;
use crate::shared::exit::ExitStatus;
use crate::shared::invocation::Invocation;
use crate::shared::output::print_text;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PauseState {
    /// The operator observes the cluster and reports its status.
    Paused,
    /// The operator reconciles the cluster.
    Active,
}

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    desired: PauseState,
) -> Result<ExitStatus, PluginError> {
    let objects = invocation.objects(backend);
    let is_paused = objects.require_cluster(cluster).await?.spec.paused;
    let wants_pause = desired == PauseState::Paused;
    if is_paused != wants_pause {
        let patch = json!({"spec": {"paused": wants_pause}});
        objects.merge::<MySQLCluster>(cluster, patch).await?;
    }
    let message = match (desired, is_paused) {
        (PauseState::Paused, false) => format!(
            "{cluster} is paused: reconciliation and automatic failover are disabled. To \
             resume: kubectl katazuke resume {cluster} {}\n",
            invocation.target_options()
        ),
        (PauseState::Paused, true) => format!("{cluster} is already paused\n"),
        (PauseState::Active, true) => format!("{cluster} is resumed\n"),
        (PauseState::Active, false) => format!("{cluster} is not paused\n"),
    };
    print_text(out, &message).await?;
    Ok(ExitStatus::Success)
}
