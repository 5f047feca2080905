//! Non-interactive exec in a container.

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use kube::api::AttachParams;
use kube::{Api, Client};
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::problem;
use crate::Problem;
use crate::world::{Container, Ended, Input};

pub(super) async fn run(
    client: &Client,
    container: Container<'_>,
    command: &[&str],
    stdin: Input<'_>,
    stdout: &mut (dyn AsyncWrite + Unpin),
) -> Result<Ended, Problem> {
    let pod = container.in_pod();
    let failed = |why: &str| Problem::failed(format!("failed to exec in Pod {}: {why}", pod.name));
    let api: Api<Pod> = Api::namespaced(client.clone(), pod.namespace);
    let params = AttachParams::default()
        .container(container.name)
        .stdin(!matches!(stdin, Input::Nothing))
        .stdout(true)
        .stderr(true);
    let mut process = api
        .exec(pod.name, command.iter().copied(), &params)
        .await
        .map_err(|error| problem("exec in Pod", pod, &error))?;
    let input = process.stdin();
    let (Some(mut out), Some(mut err), Some(ended)) =
        (process.stdout(), process.stderr(), process.take_status())
    else {
        return Err(failed("the I/O streams were not attached"));
    };
    // Drive all streams concurrently, because an unread stream blocks the others. Write errors are
    // ignored: the process may exit before reading all input, and its exit code decides.
    let fed = async {
        if let Some(mut input) = input {
            let _read_to_the_end = match stdin {
                Input::Nothing => Ok(()),
                Input::Bytes(bytes) => input.write_all(bytes).await,
                Input::Ours => tokio::io::copy(&mut tokio::io::stdin(), &mut input)
                    .await
                    .map(drop),
            };
            let _closed = input.shutdown().await;
        }
    };
    let told = async {
        let mut said = String::new();
        let (_, _) = tokio::try_join!(
            tokio::io::copy(&mut out, stdout),
            err.read_to_string(&mut said)
        )?;
        Ok::<String, std::io::Error>(said)
    };
    tokio::pin!(fed, told);
    let mut is_fed = false;
    let copied = loop {
        tokio::select! {
            copied = &mut told => break copied,
            () = &mut fed, if !is_fed => is_fed = true,
        }
    };
    let stderr = copied.map_err(|error| failed(&error.to_string()))?;
    let status = ended.await;
    process.abort();
    let code = exit_code(status.as_ref())
        .ok_or_else(|| failed("the connection closed before the command exited"))?;
    Ok(Ended {
        code,
        stderr: stderr.trim().to_owned(),
    })
}

/// The API server reports a non-zero exit code as a cause in a failure status.
pub(super) fn exit_code(status: Option<&Status>) -> Option<u8> {
    let status = status?;
    if status.status.as_deref() == Some("Success") {
        return Some(0);
    }
    let causes = status.details.as_ref()?.causes.as_ref()?;
    let cause = causes
        .iter()
        .find(|cause| cause.reason.as_deref() == Some("ExitCode"))?;
    cause.message.as_ref()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn the_exit_code_of_a_command_in_a_pod_is_read_from_its_status() {
        let read = |status: Value| exit_code(Some(&serde_json::from_value(status).unwrap()));
        let failed = json!({"status": "Failure", "reason": "NonZeroExitCode",
            "details": {"causes": [{"reason": "ExitCode", "message": "4"}]}});
        assert_eq!(read(failed), Some(4));
        assert_eq!(read(json!({"status": "Success"})), Some(0));
        assert_eq!(read(json!({"status": "Failure"})), None);
        assert_eq!(exit_code(None), None);
    }
}
