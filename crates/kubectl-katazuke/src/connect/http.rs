//! HTTP GET to a Pod through a port-forward. This needs permission on `pods/portforward` but no
//! network route to the Pod.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::{Api, Client};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::problem;
use crate::Problem;
use crate::world::Named;

/// Generous, since rendering metrics takes milliseconds.
const BOUND: Duration = Duration::from_secs(10);
/// Larger than any response from an agent or operator.
const BYTES_MAX: u64 = 16 << 20;

pub(super) async fn get(
    client: &Client,
    pod: Named<'_>,
    port: u16,
    path: &str,
) -> Result<String, Problem> {
    let failed =
        |why: String| Problem::failed(format!("GET {}:{port}{path} failed: {why}", pod.name));
    let answered = timeout(BOUND, ask(client, pod, port, path)).await;
    let answer =
        answered.map_err(|_| failed(format!("timed out after {} s", BOUND.as_secs())))??;
    body(&answer).map_err(failed)
}

async fn ask(client: &Client, pod: Named<'_>, port: u16, path: &str) -> Result<String, Problem> {
    let failed = |error: std::io::Error| {
        Problem::failed(format!("GET {}:{port}{path} failed: {error}", pod.name))
    };
    let api: Api<Pod> = Api::namespaced(client.clone(), pod.namespace);
    let forwarded = api.portforward(pod.name, &[port]).await;
    let mut forwarded = forwarded.map_err(|error| problem("port-forward to Pod", pod, &error))?;
    let Some(mut stream) = forwarded.take_stream(port) else {
        return Err(failed(std::io::Error::other(
            "the port-forward has no stream",
        )));
    };
    // With HTTP/1.0 the response is not chunked and ends when the connection closes.
    let request = format!("GET {path} HTTP/1.0\r\nHost: {}\r\n\r\n", pod.name);
    stream.write_all(request.as_bytes()).await.map_err(failed)?;
    let mut answer = Vec::new();
    let mut bounded = stream.take(BYTES_MAX);
    bounded.read_to_end(&mut answer).await.map_err(failed)?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}

/// Returns the body of a 200 response, or the status line as an error.
fn body(answer: &str) -> Result<String, String> {
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((answer, ""));
    let first = head.lines().next().unwrap_or_default();
    match first.split(' ').nth(1) {
        Some("200") => Ok(body.to_owned()),
        Some(_) => Err(first.to_owned()),
        None => Err("the port is closed".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::body;

    #[test]
    fn only_an_answer_with_200_is_one() {
        let ok = "HTTP/1.0 200 OK\r\ncontent-type: text/plain\r\n\r\nkatazuke_up 1\n";
        assert_eq!(body(ok), Ok("katazuke_up 1\n".to_owned()));
        let gone = "HTTP/1.0 404 Not Found\r\n\r\n";
        assert_eq!(body(gone), Err("HTTP/1.0 404 Not Found".to_owned()));
        assert_eq!(body(""), Err("the port is closed".to_owned()));
    }
}
