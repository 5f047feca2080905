//! Client for the fault API of one cluster's agents. It opens a connection per request, using the
//! client certificate that the operator issues when game days are enabled.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use dial::{DialError, Dialer, TlsCredentials};
use futures::future::join_all;
use gameday::observed::AgentFaultStatus;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use rustls::ClientConfig;
use wire::layout::{AGENT_PORT, TLS_CA, TLS_CERT, TLS_CLUSTER_CA, TLS_KEY};
use wire::{FaultReply, FaultRequest};

use crate::pods::PodSummary;

/// A healthy agent responds immediately.
const POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// Filling a large volume can be slow.
const FAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, thiserror::Error)]
pub(crate) enum AgentRequestError {
    #[error("the cluster has no game day client certificate")]
    NoCertificate,
    #[error("the Pod has no IP address")]
    NoPodIp,
    #[error("the request timed out after {} s", .0.as_secs())]
    Timeout(Duration),
    #[error(transparent)]
    Dial(#[from] DialError),
}

#[derive(Clone)]
pub(crate) struct AgentFaultClient {
    dialer: Arc<dyn Dialer>,
    tls: Option<Arc<ClientConfig>>,
    /// The address and TLS server name of each instance.
    endpoints: BTreeMap<String, (SocketAddr, String)>,
}

impl AgentFaultClient {
    /// Creates a client for the Pods that have an IP address.
    pub(crate) fn new(
        dialer: Arc<dyn Dialer>,
        cluster: &str,
        secret: Option<&Secret>,
        pods: &[PodSummary],
    ) -> Result<Self, DialError> {
        let endpoint = |pod: &PodSummary| {
            let ip: IpAddr = pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?;
            let name = pod.name_any();
            let namespace = pod.namespace()?;
            let server = format!("{name}.{cluster}.{namespace}.svc");
            Some((name, (SocketAddr::new(ip, AGENT_PORT), server)))
        };
        Ok(Self {
            dialer,
            tls: secret.map(client_tls_config).transpose()?,
            endpoints: pods.iter().filter_map(endpoint).collect(),
        })
    }

    /// Polls the instances concurrently. Any error marks the agent as unreachable.
    pub(crate) async fn poll_faults(&self, instances: &[String]) -> Vec<AgentFaultStatus> {
        let polls = instances.iter().map(|instance| async move {
            match self
                .send_with_timeout(instance, &FaultRequest::Look, POLL_TIMEOUT)
                .await
            {
                Ok(reply) => AgentFaultStatus::Reachable(reply.faults),
                Err(error) => {
                    tracing::debug!(instance, %error, "agent is unreachable");
                    AgentFaultStatus::Unreachable
                }
            }
        });
        join_all(polls).await
    }

    pub(crate) async fn send_request(
        &self,
        instance: &str,
        request: &FaultRequest,
    ) -> Result<FaultReply, AgentRequestError> {
        self.send_with_timeout(instance, request, FAULT_REQUEST_TIMEOUT)
            .await
    }

    async fn send_with_timeout(
        &self,
        instance: &str,
        request: &FaultRequest,
        limit: Duration,
    ) -> Result<FaultReply, AgentRequestError> {
        let tls = self.tls.clone().ok_or(AgentRequestError::NoCertificate)?;
        let (address, server) = self
            .endpoints
            .get(instance)
            .ok_or(AgentRequestError::NoPodIp)?;
        let exchange = async {
            let connection = dial::connect(&*self.dialer, *address, server, tls).await?;
            connection.post(wire::PATH_FAULTS, request).await
        };
        let response = tokio::time::timeout(limit, exchange).await;
        Ok(response.map_err(|_| AgentRequestError::Timeout(limit))??)
    }
}

fn client_tls_config(secret: &Secret) -> Result<Arc<ClientConfig>, DialError> {
    // A user's CA in `ca.crt` identifies only mysqld.
    let ca_key = if secret_value(secret, TLS_CLUSTER_CA).is_empty() {
        TLS_CA
    } else {
        TLS_CLUSTER_CA
    };
    let [ca, certificate, key] =
        [ca_key, TLS_CERT, TLS_KEY].map(|data_key| secret_value(secret, data_key));
    dial::tls_client_config(TlsCredentials {
        ca: &ca,
        certificate: &certificate,
        key: &key,
    })
}

/// Returns the value of a Secret key, or an empty string if it is missing.
pub(crate) fn secret_value(secret: &Secret, data_key: &str) -> String {
    let value = secret.data.as_ref().and_then(|data| data.get(data_key));
    value.map_or_else(String::new, |it| {
        String::from_utf8_lossy(&it.0).into_owned()
    })
}
