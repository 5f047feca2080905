//! Interactive exec in a container. Forwards keystrokes and window size changes, and restores the
//! terminal settings however the process exits.

use k8s_openapi::api::core::v1::Pod;
use kube::api::{AttachParams, TerminalSize};
use kube::{Api, Client};
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
use tokio::io::copy;
use tokio::signal::unix::{SignalKind, signal};

use super::exec::output_and_status;
use crate::shared::backend::{ContainerRef, ExecResult};
use crate::shared::error::PluginError;
use crate::shared::objects::api_error;

/// Keeps the terminal in raw mode until dropped.
struct RawModeGuard(Termios);

impl RawModeGuard {
    fn enable() -> Result<Self, rustix::io::Errno> {
        let original = tcgetattr(std::io::stdin())?;
        let mut raw = original.clone();
        raw.make_raw();
        tcsetattr(std::io::stdin(), OptionalActions::Now, &raw)?;
        Ok(Self(original))
    }
}

impl Drop for RawModeGuard {
    fn drop(&mut self) {
        // There is no way to recover from a failure here.
        let _restored = tcsetattr(std::io::stdin(), OptionalActions::Now, &self.0);
    }
}

fn terminal_size() -> Option<TerminalSize> {
    let window = tcgetwinsize(std::io::stdout()).ok()?;
    Some(TerminalSize {
        width: window.ws_col,
        height: window.ws_row,
    })
}

pub(super) async fn run(
    client: &Client,
    container: ContainerRef<'_>,
    command: &[&str],
) -> Result<ExecResult, PluginError> {
    let pod = container.pod_ref();
    let failed =
        |reason: &str| PluginError::failed(format!("failed to exec in Pod {}: {reason}", pod.name));
    let api: Api<Pod> = Api::namespaced(client.clone(), pod.namespace);
    let params = AttachParams::interactive_tty().container(container.name);
    let mut process = api
        .exec(pod.name, command.iter().copied(), &params)
        .await
        .map_err(|error| api_error("exec in Pod", pod, &error))?;
    let (Some(mut input), Some(mut output), Some(exit_status), Some(mut sizes)) = (
        process.stdin(),
        process.stdout(),
        process.take_status(),
        process.terminal_size(),
    ) else {
        return Err(failed("the I/O streams were not attached"));
    };
    let mut resized = signal(SignalKind::window_change())
        .map_err(|error| failed(&format!("cannot handle SIGWINCH: {error}")))?;
    let raw = RawModeGuard::enable()
        .map_err(|error| failed(&format!("cannot set the terminal to raw mode: {error}")))?;
    let forward_input = async {
        let _copied = copy(&mut tokio::io::stdin(), &mut input).await;
        std::future::pending::<()>().await;
    };
    let forward_resizes = async {
        loop {
            if let Some(size) = terminal_size() {
                // A dropped update is corrected by the next resize.
                let _sent = sizes.try_send(size);
            }
            resized.recv().await;
        }
    };
    let copied = async {
        tokio::select! {
            copied = async { copy(&mut output, &mut tokio::io::stdout()).await } => copied,
            () = forward_input => Ok(0),
            () = forward_resizes => Ok(0),
        }
    };
    let ended = output_and_status(copied, exit_status).await;
    drop(raw);
    process.abort();
    let (_, code) = ended.map_err(|error| failed(&error.to_string()))?;
    let stderr = String::new();
    Ok(ExecResult { code, stderr })
}
