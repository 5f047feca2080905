//! Requests a peer agent's status over mutual TLS and verifies the peer's identity.

use std::{io, sync::Arc, time::Duration};

use dial::http1;
use gtid::GtidSet;
use hyper::Method;
use katazuke_core::{
    autonomous::{PeerReplication, PeerReport},
    record::Version,
};
use rustls::pki_types::{InvalidDnsNameError, ServerName};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::TlsConnector;
use wire::{PeerStatus, PeerStatusRequest, TopologyMember};

use crate::options::Options;
use crate::tls::certificate::CertificateIdentity;
use crate::tls::config::{TlsError, client_config};

/// Limits the whole request, and thereby the age of a response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// The part of a limit that is left for the network and the peer's login to mysqld.
const TRANSIT_TIME: Duration = Duration::from_millis(500);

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
    #[error("no response within {} ms", .0.as_millis())]
    Timeout(Duration),
}

pub(crate) async fn request_peer_status(
    options: &Options,
    member: &TopologyMember,
) -> Result<PeerStatus, PeerRequestError> {
    let request = PeerStatusRequest {
        cluster_uid: options.cluster_uid.clone(),
        wait_for: None,
        wait_milliseconds: None,
    };
    exchange(options, member, &request, REQUEST_TIMEOUT).await
}

/// Whether the member applies `gtids` in time to answer within `limit`. `None` if its agent cannot
/// tell.
pub(crate) async fn wait_until_applied(
    options: &Options,
    member: &TopologyMember,
    gtids: GtidSet,
    limit: Duration,
) -> Result<Option<bool>, PeerRequestError> {
    let request = PeerStatusRequest {
        cluster_uid: options.cluster_uid.clone(),
        wait_for: Some(gtids),
        wait_milliseconds: limit
            .saturating_sub(TRANSIT_TIME)
            .as_millis()
            .try_into()
            .ok(),
    };
    Ok(exchange(options, member, &request, limit)
        .await?
        .has_applied)
}

async fn exchange(
    options: &Options,
    member: &TopologyMember,
    request: &PeerStatusRequest,
    limit: Duration,
) -> Result<PeerStatus, PeerRequestError> {
    let response = timeout(limit, post(options, member, wire::PATH_PEER, request)).await;
    let status: PeerStatus = response.unwrap_or(Err(PeerRequestError::Timeout(limit)))?;
    if status.instance != member.instance {
        return Err(PeerRequestError::InvalidResponse(format!(
            "the response came from a different instance, {}",
            status.instance
        )));
    }
    Ok(status)
}

/// Sends a request to the member's agent. The caller limits the time.
pub(crate) async fn post<T: DeserializeOwned>(
    options: &Options,
    member: &TopologyMember,
    path: &str,
    request: &impl Serialize,
) -> Result<T, PeerRequestError> {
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
    let body = serde_json::to_string(request).map_err(http1::RequestError::from)?;
    let response = http1::send(stream, Method::POST, host, path, body).await?;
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
            receiver: follows.receiver,
            semi_sync_enabled: follows.semi_sync_enabled,
            semi_sync_active: follows.semi_sync_active,
        }),
    }
}
