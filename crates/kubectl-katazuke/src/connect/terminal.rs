//! Interactive exec in a container. Forwards keystrokes and window size changes, and restores the
//! terminal settings however the process exits.

use std::io::IsTerminal;

use k8s_openapi::api::core::v1::Pod;
use kube::api::{AttachParams, TerminalSize};
use kube::{Api, Client};
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
use tokio::io::copy;
use tokio::signal::unix::{SignalKind, signal};

use super::exec::exit_code;
use super::problem;
use crate::Problem;
use crate::world::{Container, Ended};

pub(super) fn is_there() -> bool {
    std::io::stdin().is_terminal() && std::io::stdout().is_terminal()
}

/// Keeps the terminal in raw mode until dropped.
struct Raw(Termios);

impl Raw {
    fn begin() -> Result<Self, rustix::io::Errno> {
        let was = tcgetattr(std::io::stdin())?;
        let mut raw = was.clone();
        raw.make_raw();
        tcsetattr(std::io::stdin(), OptionalActions::Now, &raw)?;
        Ok(Self(was))
    }
}

impl Drop for Raw {
    fn drop(&mut self) {
        // There is no way to recover from a failure here.
        let _given_back = tcsetattr(std::io::stdin(), OptionalActions::Now, &self.0);
    }
}

fn size() -> Option<TerminalSize> {
    let window = tcgetwinsize(std::io::stdout()).ok()?;
    Some(TerminalSize {
        width: window.ws_col,
        height: window.ws_row,
    })
}

pub(super) async fn run(
    client: &Client,
    container: Container<'_>,
    command: &[&str],
) -> Result<Ended, Problem> {
    let pod = container.in_pod();
    let failed = |why: &str| Problem::failed(format!("failed to exec in Pod {}: {why}", pod.name));
    let api: Api<Pod> = Api::namespaced(client.clone(), pod.namespace);
    let params = AttachParams::interactive_tty().container(container.name);
    let mut process = api
        .exec(pod.name, command.iter().copied(), &params)
        .await
        .map_err(|error| problem("exec in Pod", pod, &error))?;
    let (Some(mut input), Some(mut output), Some(ended), Some(mut sizes)) = (
        process.stdin(),
        process.stdout(),
        process.take_status(),
        process.terminal_size(),
    ) else {
        return Err(failed("the I/O streams were not attached"));
    };
    let mut resized = signal(SignalKind::window_change())
        .map_err(|error| failed(&format!("cannot handle SIGWINCH: {error}")))?;
    let raw = Raw::begin()
        .map_err(|error| failed(&format!("cannot set the terminal to raw mode: {error}")))?;
    let typed = async {
        let _until_it_ends = copy(&mut tokio::io::stdin(), &mut input).await;
        std::future::pending::<()>().await;
    };
    let drawn = async {
        loop {
            if let Some(size) = size() {
                // A dropped update is corrected by the next resize.
                let _sent = sizes.try_send(size);
            }
            resized.recv().await;
        }
    };
    let copied = tokio::select! {
        copied = async { copy(&mut output, &mut tokio::io::stdout()).await } => copied,
        () = typed => Ok(0),
        () = drawn => Ok(0),
    };
    let status = ended.await;
    drop(raw);
    process.abort();
    copied.map_err(|error| failed(&error.to_string()))?;
    let code = exit_code(status.as_ref())
        .ok_or_else(|| failed("the connection closed before the command exited"))?;
    let stderr = String::new();
    Ok(Ended { code, stderr })
}
