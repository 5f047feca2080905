//! Client for the fault API of one cluster's agents. It opens a connection per request, using the
//! client certificate that the operator issues when game days are enabled.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use dial::{Credentials, DialError, Dialer};
use futures::future::join_all;
use gameday::observed::Agent;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::ResourceExt;
use rustls::ClientConfig;
use wire::layout::{AGENT_PORT, TLS_CA, TLS_CERT, TLS_KEY};
use wire::{FaultReply, FaultRequest};

/// A healthy agent responds immediately.
const LOOK: Duration = Duration::from_secs(2);
/// Filling a large volume can be slow.
const ACT: Duration = Duration::from_secs(20);

/// A failed request to an agent.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AskError {
    #[error("the cluster has no game day client certificate")]
    Unarmed,
    #[error("the Pod has no IP address")]
    Nowhere,
    /// The request may still have been executed.
    #[error("the request timed out after {} s", .0.as_secs())]
    Timeout(Duration),
    #[error(transparent)]
    Dial(#[from] DialError),
}

/// Sends fault requests to the agents of one cluster.
#[derive(Clone)]
pub(crate) struct Agents {
    dialer: Arc<dyn Dialer>,
    tls: Option<Arc<ClientConfig>>,
    /// The address and TLS server name of each instance.
    places: BTreeMap<String, (SocketAddr, String)>,
}

impl Agents {
    /// Creates a client for the Pods that have an IP address.
    pub(crate) fn new(
        dialer: Arc<dyn Dialer>,
        cluster: &str,
        secret: Option<&Secret>,
        pods: &[Pod],
    ) -> Result<Self, DialError> {
        let place = |pod: &Pod| {
            let ip: IpAddr = pod.status.as_ref()?.pod_ip.as_ref()?.parse().ok()?;
            let (name, namespace) = (pod.name_any(), pod.namespace()?);
            let server = format!("{name}.{cluster}.{namespace}.svc");
            Some((name, (SocketAddr::new(ip, AGENT_PORT), server)))
        };
        Ok(Self {
            dialer,
            tls: secret.map(tls).transpose()?,
            places: pods.iter().filter_map(place).collect(),
        })
    }

    /// Polls the instances concurrently. Any error marks the agent as unreachable.
    pub(crate) async fn look(&self, instances: &[String]) -> Vec<Agent> {
        let looks = instances.iter().map(|instance| async move {
            match self.ask(instance, &FaultRequest::Look, LOOK).await {
                Ok(reply) => Agent::Says(reply.faults),
                Err(error) => {
                    tracing::debug!(instance, %error, "agent is unreachable");
                    Agent::Silent
                }
            }
        });
        join_all(looks).await
    }

    /// Sends a request to inject or revert a fault.
    pub(crate) async fn tell(
        &self,
        instance: &str,
        request: &FaultRequest,
    ) -> Result<FaultReply, AskError> {
        self.ask(instance, request, ACT).await
    }

    async fn ask(
        &self,
        instance: &str,
        request: &FaultRequest,
        within: Duration,
    ) -> Result<FaultReply, AskError> {
        let tls = self.tls.clone().ok_or(AskError::Unarmed)?;
        let (address, server) = self.places.get(instance).ok_or(AskError::Nowhere)?;
        let asking = async {
            let connection = dial::connect(&*self.dialer, *address, server, tls).await?;
            connection.post(wire::PATH_FAULTS, request).await
        };
        let answer = tokio::time::timeout(within, asking).await;
        Ok(answer.map_err(|_| AskError::Timeout(within))??)
    }
}

fn tls(secret: &Secret) -> Result<Arc<ClientConfig>, DialError> {
    let [authority, certificate, key] = [TLS_CA, TLS_CERT, TLS_KEY].map(|part| text(secret, part));
    dial::tls(Credentials {
        authority: &authority,
        certificate: &certificate,
        key: &key,
    })
}

/// Returns the value of a Secret key, or an empty string if it is missing.
pub(crate) fn text(secret: &Secret, part: &str) -> String {
    let data = secret.data.as_ref().and_then(|data| data.get(part));
    data.map_or_else(String::new, |bytes| {
        String::from_utf8_lossy(&bytes.0).into_owned()
    })
}
