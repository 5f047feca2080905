//! Requests a peer agent's status over mutual TLS and verifies the peer's identity.

use std::{io, sync::Arc, time::Duration};

use dial::http1;
use hyper::Method;
use katazuke_core::{
    autonomous::{PeerReplication, PeerReport},
    observed::ReceiverState,
    record::Version,
};
use rustls::pki_types::{InvalidDnsNameError, ServerName};
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::TlsConnector;
use wire::{PeerStatus, PeerStatusRequest, TopologyMember};

use crate::options::Options;
use crate::tls::certificate::CertificateIdentity;
use crate::tls::config::{TlsError, client_config};

/// Limits the whole request, and thereby the age of a response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub(crate) enum PeerRequestError {
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("{host} is not a valid TLS server name: {source}")]
    InvalidName {
        host: String,
        source: InvalidDnsNameError,
    },
    #[error("failed to connect to {host}:{port}: {source}")]
    Connect {
        host: String,
        port: u16,
        source: io::Error,
    },
    #[error(transparent)]
    Request(#[from] http1::RequestError),
    #[error("{0}")]
    InvalidResponse(String),
    #[error("no response within {} ms", REQUEST_TIMEOUT.as_millis())]
    Timeout,
}

pub(crate) async fn request_peer_status(
    options: &Options,
    member: &TopologyMember,
) -> Result<PeerStatus, PeerRequestError> {
    let exchange = timeout(REQUEST_TIMEOUT, send_status_request(options, member)).await;
    let status = exchange.unwrap_or(Err(PeerRequestError::Timeout))?;
    if status.instance != member.instance {
        return Err(PeerRequestError::InvalidResponse(format!(
            "the response came from a different instance, {}",
            status.instance
        )));
    }
    Ok(status)
}

async fn send_status_request(
    options: &Options,
    member: &TopologyMember,
) -> Result<PeerStatus, PeerRequestError> {
    let TopologyMember { host, port, .. } = member;
    let connect = |source| PeerRequestError::Connect {
        host: host.clone(),
        port: *port,
        source,
    };
    let name =
        ServerName::try_from(host.clone()).map_err(|source| PeerRequestError::InvalidName {
            host: host.clone(),
            source,
        })?;
    let connector = TlsConnector::from(Arc::new(client_config(options)?));
    let stream = TcpStream::connect((host.as_str(), *port))
        .await
        .map_err(connect)?;
    let stream = connector.connect(name, stream).await.map_err(connect)?;
    let certificates = stream.get_ref().1.peer_certificates();
    let identity =
        certificates.and_then(|chain| CertificateIdentity::from_certificate(chain.first()?));
    if !identity.is_some_and(|identity| identity.is_instance(&member.instance)) {
        return Err(PeerRequestError::InvalidResponse(format!(
            "the peer's certificate was not issued to {}",
            member.instance
        )));
    }
    let request = PeerStatusRequest {
        cluster_uid: options.cluster_uid.clone(),
    };
    let body = serde_json::to_string(&request).map_err(http1::RequestError::from)?;
    let response = http1::send(stream, Method::POST, host, wire::PATH_PEER, body).await?;
    Ok(http1::json(response)?)
}

pub(crate) fn peer_from_wire(status: PeerStatus) -> PeerReport {
    PeerReport {
        incarnation: status.incarnation,
        seen_version: Version(status.highest_revision.version),
        uuid: status.uuid,
        received: status.received,
        replication: status.replication.map(|follows| PeerReplication {
            source: follows.source,
            receiver: match follows.receiver {
                wire::ReceiverState::Yes => ReceiverState::Yes,
                wire::ReceiverState::Connecting => ReceiverState::Connecting,
                wire::ReceiverState::No => ReceiverState::No,
            },
            semi_sync_enabled: follows.semi_sync_enabled,
            semi_sync_active: follows.semi_sync_active,
        }),
    }
}
