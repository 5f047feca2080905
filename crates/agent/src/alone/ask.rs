//! Requests a peer agent's status over mutual TLS and verifies the peer's identity.

use std::{io, sync::Arc, time::Duration};

use http_body_util::{BodyExt, Full, Limited};
use hyper::{
    Request, StatusCode,
    body::Bytes,
    client::conn::http1,
    header::{CONTENT_TYPE, HOST},
};
use hyper_util::rt::TokioIo;
use katazuke_core::{
    alone::{Follows, Peer},
    observed::Receiver,
};
use rustls::pki_types::{InvalidDnsNameError, ServerName};
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::TlsConnector;
use wire::{Member, Question, Testimony};

use crate::{
    certificate::Identity,
    options::Options,
    tls::{self, TlsError},
};

/// Limits the whole request, and thereby the age of a response.
const BOUND: Duration = Duration::from_secs(1);
/// Allows for GTID sets with many gaps.
const ANSWER_BYTES_MAX: usize = 16 * 1024 * 1024;

/// A peer status request failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum AskError {
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("{host} is not a valid TLS server name: {source}")]
    Name {
        host: String,
        source: InvalidDnsNameError,
    },
    #[error("failed to connect to {host}:{port}: {source}")]
    Connect {
        host: String,
        port: u16,
        source: io::Error,
    },
    #[error("HTTP request failed: {0}")]
    Http(#[from] hyper::Error),
    #[error("failed to build the request: {0}")]
    Request(#[from] hyper::http::Error),
    /// An error status, an invalid body, or a response from the wrong instance.
    #[error("{0}")]
    Answer(String),
    #[error("no response within {} ms", BOUND.as_millis())]
    Timeout,
}

pub(super) async fn ask(options: &Options, member: &Member) -> Result<Peer, AskError> {
    let asked = timeout(BOUND, question(options, member)).await;
    let testimony = asked.unwrap_or(Err(AskError::Timeout))?;
    if testimony.instance != member.instance {
        return Err(AskError::Answer(format!(
            "the response came from a different instance, {}",
            testimony.instance
        )));
    }
    Ok(peer(testimony))
}

async fn question(options: &Options, member: &Member) -> Result<Testimony, AskError> {
    let Member { host, port, .. } = member;
    let connect = |source| AskError::Connect {
        host: host.clone(),
        port: *port,
        source,
    };
    let name = ServerName::try_from(host.clone()).map_err(|source| AskError::Name {
        host: host.clone(),
        source,
    })?;
    let connector = TlsConnector::from(Arc::new(tls::client(options)?));
    let stream = TcpStream::connect((host.as_str(), *port))
        .await
        .map_err(connect)?;
    let stream = connector.connect(name, stream).await.map_err(connect)?;
    let certificates = stream.get_ref().1.peer_certificates();
    let identity = certificates.and_then(|chain| Identity::of(chain.first()?));
    if !identity.is_some_and(|identity| identity.is_instance(&member.instance)) {
        return Err(AskError::Answer(format!(
            "the peer's certificate was not issued to {}",
            member.instance
        )));
    }
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let asked = async {
        let question = Question {
            cluster_uid: options.cluster_uid.clone(),
        };
        let body = serde_json::to_vec(&question)
            .map_err(|error| AskError::Answer(format!("failed to encode the request: {error}")))?;
        let request = Request::post(wire::PATH_PEER)
            .header(HOST, host)
            .header(CONTENT_TYPE, "application/json")
            .body(Full::<Bytes>::from(body))?;
        let response = sender.send_request(request).await?;
        let status = response.status();
        let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX)
            .collect()
            .await
            .map_err(|error| AskError::Answer(error.to_string()))?
            .to_bytes();
        if status != StatusCode::OK {
            let text = String::from_utf8_lossy(&body).into_owned();
            return Err(AskError::Answer(format!(
                "the peer returned {status}: {text}"
            )));
        }
        serde_json::from_slice(&body).map_err(|error| AskError::Answer(error.to_string()))
    };
    tokio::select! {
        answer = asked => answer,
        ended = connection => Err(match ended {
            Ok(()) => AskError::Answer("the peer closed the connection".to_owned()),
            Err(error) => error.into(),
        }),
    }
}

fn peer(testimony: Testimony) -> Peer {
    Peer {
        incarnation: testimony.incarnation,
        seen_version: testimony.seen.version,
        uuid: testimony.uuid,
        received: testimony.received,
        follows: testimony.follows.map(|follows| Follows {
            source: follows.source,
            receiver: match follows.receiver {
                wire::Receiver::Yes => Receiver::Yes,
                wire::Receiver::Connecting => Receiver::Connecting,
                wire::Receiver::No => Receiver::No,
            },
            semi_sync_enabled: follows.semi_sync_enabled,
            semi_sync_active: follows.semi_sync_active,
        }),
    }
}
