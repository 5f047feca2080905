//! HTTP GET to a Pod through a port-forward. This needs permission on `pods/portforward` but no
//! network route to the Pod.

use std::time::Duration;

use dial::http1::{self, RequestError};
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, Client};
use tokio::time::timeout;

use super::api_error;
use crate::PluginError;
use crate::backend::NamespacedName;

/// Generous, since rendering metrics takes milliseconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn get(
    client: &Client,
    pod: NamespacedName<'_>,
    port: u16,
    path: &str,
) -> Result<String, PluginError> {
    let failed = |reason: &str| {
        PluginError::failed(format!("GET {}:{port}{path} failed: {reason}", pod.name))
    };
    let request = async {
        let api: Api<Pod> = Api::namespaced(client.clone(), pod.namespace);
        let mut forwarded = api
            .portforward(pod.name, &[port])
            .await
            .map_err(|error| api_error("port-forward to Pod", pod, &error))?;
        let stream = forwarded
            .take_stream(port)
            .ok_or_else(|| failed("the port-forward has no stream"))?;
        match http1::get(stream, pod.name, path)
            .await
            .and_then(http1::text)
        {
            Ok(body) => Ok(body),
            // The kubelet reports a refused connection by ending the stream.
            Err(RequestError::Http(error)) if !error.is_parse() => {
                Err(failed("the port is closed"))
            }
            Err(error) => Err(failed(&error.to_string())),
        }
    };
    timeout(REQUEST_TIMEOUT, request)
        .await
        .map_err(|_| failed(&format!("timed out after {} s", REQUEST_TIMEOUT.as_secs())))?
}
