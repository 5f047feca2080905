//! Asks the cluster's archiver which transactions it has stored. The answer can only bring a purge
//! forward within the limits that durability sets, so the request needs no authentication.

use std::{error::Error, io, time::Duration};

use gtid::GtidSet;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::{Request, body::Bytes, client::conn::http1, header::HOST};
use hyper_util::rt::TokioIo;
use tokio::{net::TcpStream, time::timeout};
use wire::backup::{ARCHIVER_FILE, ArchiverStatus, PATH_STATUS};

use crate::options::Options;

/// Short, because the volume is filling up meanwhile.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(250);
const RESPONSE_BYTES_MAX: usize = 2 << 20;

/// Returns `None` if the cluster has no archiver, and an empty set if its progress is unknown.
pub(super) async fn query_archived(options: &Options) -> Option<GtidSet> {
    let address = match tokio::fs::read_to_string(options.config_dir.join(ARCHIVER_FILE)).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
        other => other.unwrap_or_default(),
    };
    let response = timeout(REQUEST_TIMEOUT, request_status(address.trim())).await;
    match response.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok(status) => Some(status.archived.unwrap_or_default()),
        Err(error) => {
            tracing::debug!(%error, address, "archiver request failed");
            Some(GtidSet::default())
        }
    }
}

async fn request_status(address: &str) -> Result<ArchiverStatus, Box<dyn Error + Send + Sync>> {
    let stream = TcpStream::connect(address).await?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let request = Request::get(PATH_STATUS).header(HOST, address);
    let request = request.body(Empty::<Bytes>::new())?;
    // The connection ends when `sender` is dropped.
    tokio::spawn(connection);
    let body = sender.send_request(request).await?.into_body();
    let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await?;
    Ok(serde_json::from_slice(&body.to_bytes())?)
}
