//! HTTP GET to a Pod through a port-forward. This needs permission on `pods/portforward` but no
//! network route to the Pod.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::{Api, Client};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::api_error;
use crate::PluginError;
use crate::backend::NamespacedName;

/// Generous, since rendering metrics takes milliseconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Larger than any response from an agent or operator.
const MAX_RESPONSE_BYTES: u64 = 16 << 20;

pub(super) async fn get(
    client: &Client,
    pod: NamespacedName<'_>,
    port: u16,
    path: &str,
) -> Result<String, PluginError> {
    let failed = |reason: String| {
        PluginError::failed(format!("GET {}:{port}{path} failed: {reason}", pod.name))
    };
    let result = timeout(REQUEST_TIMEOUT, send_request(client, pod, port, path)).await;
    let response = result
        .map_err(|_| failed(format!("timed out after {} s", REQUEST_TIMEOUT.as_secs())))??;
    response_body(&response).map_err(failed)
}

async fn send_request(
    client: &Client,
    pod: NamespacedName<'_>,
    port: u16,
    path: &str,
) -> Result<String, PluginError> {
    let failed = |error: std::io::Error| {
        PluginError::failed(format!("GET {}:{port}{path} failed: {error}", pod.name))
    };
    let api: Api<Pod> = Api::namespaced(client.clone(), pod.namespace);
    let forwarded = api.portforward(pod.name, &[port]).await;
    let mut forwarded = forwarded.map_err(|error| api_error("port-forward to Pod", pod, &error))?;
    let Some(mut stream) = forwarded.take_stream(port) else {
        return Err(failed(std::io::Error::other(
            "the port-forward has no stream",
        )));
    };
    // With HTTP/1.0 the response is not chunked and ends when the connection closes.
    let request = format!("GET {path} HTTP/1.0\r\nHost: {}\r\n\r\n", pod.name);
    stream.write_all(request.as_bytes()).await.map_err(failed)?;
    let mut response = Vec::new();
    let mut bounded = stream.take(MAX_RESPONSE_BYTES);
    bounded.read_to_end(&mut response).await.map_err(failed)?;
    Ok(String::from_utf8_lossy(&response).into_owned())
}

/// Returns the body of a 200 response, or the status line as an error.
fn response_body(response: &str) -> Result<String, String> {
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or((response, ""));
    let status_line = head.lines().next().unwrap_or_default();
    match status_line.split(' ').nth(1) {
        Some("200") => Ok(body.to_owned()),
        Some(_) => Err(status_line.to_owned()),
        None => Err("the port is closed".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::response_body;

    #[test]
    fn accepts_only_status_200() {
        let ok = "HTTP/1.0 200 OK\r\ncontent-type: text/plain\r\n\r\nkatazuke_up 1\n";
        assert_eq!(response_body(ok), Ok("katazuke_up 1\n".to_owned()));
        let not_found = "HTTP/1.0 404 Not Found\r\n\r\n";
        assert_eq!(
            response_body(not_found),
            Err("HTTP/1.0 404 Not Found".to_owned())
        );
        assert_eq!(response_body(""), Err("the port is closed".to_owned()));
    }
}
