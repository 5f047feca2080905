//! Finds the Secrets and instances that the next step of a CA rotation would lock out.

use std::sync::Arc;
use std::time::Duration;

use dial::DialError;
use futures::future::join_all;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use manifests::names;
use rustls::ClientConfig;
use time::OffsetDateTime;
use wire::layout;

use super::certificate_error;
use crate::agents::{AgentAddress, operator_tls_config};
use crate::cluster::resources::error::ReconcileError;
use crate::cluster::resources::pass::Pass;
use crate::cluster::resources::secrets::addresses::application_secret;
use crate::context::agent_access::agent_addresses;
use crate::model::cluster_ca::{ClusterCa, Phase};
use crate::model::secrets::secret_value;
use crate::pki;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// Describes the first obstacle and its remedy.
pub(super) async fn find_obstacle(
    pass: Pass<'_>,
    ca: &ClusterCa,
    now: OffsetDateTime,
) -> Result<Option<String>, ReconcileError> {
    let caches = &pass.context.caches;
    if let Some(secret) = find_outdated_secret(pass, ca).await? {
        return Ok(Some(format!(
            "Secret {} does not have the new certificates. If you manage its ca.crt, copy that \
             key from Secret {}. Otherwise check the conditions of the Secret's owner",
            secret.name_any(),
            names::tls_secret(&pass.key.name, 0)
        )));
    }
    // The handshake proves that the agent trusts the new CA and, after the switch, that it presents
    // a certificate from it. This works with agents of every release.
    let new = match &ca.phase {
        Phase::Published { next, .. } => next,
        Phase::Single | Phase::Switched { .. } => &ca.signer,
    };
    let tls = operator_tls_config(new, &ca.signer.certificate, now)
        .map_err(|source| certificate_error(pass, source))?;
    let agents = agent_addresses(caches, pass.key, pass.uid);
    let checks: Vec<_> = agents.values().map(|it| answers(pass, it, &tls)).collect();
    let answered = join_all(checks).await;
    let silent = agents.keys().zip(answered).find(|(_, answered)| !answered);
    Ok(silent.map(|(ordinal, _)| {
        format!(
            "the agent of {} is unreachable or does not have the new certificates. Check its Pod \
             and the kubelet of its node",
            names::instance(&pass.key.name, ordinal.0)
        )
    }))
}

pub(super) async fn find_outdated_secret(
    pass: Pass<'_>,
    ca: &ClusterCa,
) -> Result<Option<Arc<Secret>>, ReconcileError> {
    let application = application_secret(pass).await?;
    let cached = pass.context.caches.secrets.for_cluster(pass.key);
    let mut all = cached.into_values().chain(application);
    Ok(all.find(|secret| is_behind(secret, ca)))
}

fn is_behind(secret: &Secret, ca: &ClusterCa) -> bool {
    let bundle = secret_value(secret, layout::TLS_CA).unwrap_or_default();
    let trusts = |certificate: &str| bundle.contains(certificate.trim());
    match &ca.phase {
        Phase::Single => false,
        Phase::Published { next, .. } => {
            trusts(&ca.signer.certificate) && !trusts(&next.certificate)
        }
        Phase::Switched { previous } => {
            secret_value(secret, layout::TLS_CERT).is_some() && pki::is_signer_of(previous, &bundle)
        }
    }
}

/// With TLS 1.3, only a response shows that the server has accepted the client's certificate. The
/// request is harmless, and an agent that does not know it responds with an error status.
async fn answers(pass: Pass<'_>, agent: &AgentAddress, tls: &Arc<ClientConfig>) -> bool {
    let dialer = &*pass.context.dialer;
    let connecting = dial::connect(dialer, agent.socket, &agent.server_name, tls.clone());
    let Ok(connection) = connecting.await else {
        return false;
    };
    let request = connection.post::<(), ()>(wire::PATH_EXPEDITE, &());
    let response = tokio::time::timeout(REQUEST_TIMEOUT, request).await;
    matches!(response, Ok(Ok(()) | Err(DialError::Status { .. })))
}
