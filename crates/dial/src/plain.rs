//! Reads JSON from a Pod's probe port, which serves plain HTTP/1.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, StatusCode, header};
use http_body_util::{BodyExt, Empty, Limited};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use serde::de::DeserializeOwned;
use tokio_util::task::AbortOnDropHandle;

use crate::{BODY_BYTES_MAX, Dialer};

/// Covers the whole exchange.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// A failure of [`get_plain`].
#[derive(Debug, thiserror::Error)]
pub enum PlainRequestError {
    /// The TCP handshake failed.
    #[error("failed to connect: {0}")]
    Connect(#[from] std::io::Error),
    /// There was no complete response in time.
    #[error("the request timed out after {n} s", n = REQUEST_TIMEOUT.as_secs())]
    Timeout,
    /// The HTTP exchange failed.
    #[error("the request failed: {0}")]
    Http(#[from] hyper::Error),
    /// The response status was not 200.
    #[error("the response status is {0}")]
    Status(StatusCode),
    /// The path is invalid, or the body is too large or does not match the wire format.
    #[error("invalid request or response: {0}")]
    Invalid(String),
}

/// Sends one GET request on a new connection and parses the response.
pub async fn get_plain<T: DeserializeOwned>(
    dialer: &dyn Dialer,
    address: SocketAddr,
    path: &str,
) -> Result<T, PlainRequestError> {
    let invalid = |error: &dyn std::fmt::Display| PlainRequestError::Invalid(error.to_string());
    let exchange = async {
        let stream = dialer.dial_plain(address).await?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        let _driver = AbortOnDropHandle::new(tokio::spawn(connection));
        let request = Request::get(path).header(header::HOST, address.to_string());
        let request = request
            .body(Empty::<Bytes>::new())
            .map_err(|e| invalid(&e))?;
        let response = sender.send_request(request).await?;
        if response.status() != StatusCode::OK {
            return Err(PlainRequestError::Status(response.status()));
        }
        let body = Limited::new(response.into_body(), BODY_BYTES_MAX)
            .collect()
            .await;
        let body = body.map_err(|error| invalid(&error))?.to_bytes();
        serde_json::from_slice(&body).map_err(|error| invalid(&error))
    };
    let result = tokio::time::timeout(REQUEST_TIMEOUT, exchange).await;
    result.unwrap_or(Err(PlainRequestError::Timeout))
}
