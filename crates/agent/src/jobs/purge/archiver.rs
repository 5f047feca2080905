//! Asks the cluster's archiver which transactions it has stored. The answer can only bring a purge
//! forward within the limits that durability sets, so the request needs no authentication.

use std::{io, path::Path, time::Duration};

use dial::http1::{self, RequestError};
use gtid::GtidSet;
use tokio::{net::TcpStream, time::timeout};
use wire::backup::{ARCHIVER_FILE, ArchiverStatus, PATH_STATUS};

/// Short, because the volume is filling up meanwhile.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(250);

/// Returns `None` if the cluster has no archiver, and an empty set if its progress is unknown.
pub(super) async fn query_archived(config_dir: &Path) -> Option<GtidSet> {
    let address = match tokio::fs::read_to_string(config_dir.join(ARCHIVER_FILE)).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
        other => other.unwrap_or_default(),
    };
    let response = timeout(REQUEST_TIMEOUT, request_status(address.trim())).await;
    match response.unwrap_or_else(|elapsed| Err(io::Error::from(elapsed).into())) {
        Ok(status) => Some(status.archived.unwrap_or_default()),
        Err(error) => {
            tracing::debug!(%error, address, "archiver request failed");
            Some(GtidSet::default())
        }
    }
}

async fn request_status(address: &str) -> Result<ArchiverStatus, RequestError> {
    let stream = TcpStream::connect(address).await?;
    http1::json(http1::get(stream, address, PATH_STATUS).await?)
}

#[cfg(test)]
mod tests {
    use axum::{Json, Router, routing::get};

    use super::*;

    #[tokio::test]
    async fn an_archiver_that_does_not_respond_has_archived_nothing() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(query_archived(directory.path()).await, None);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        std::fs::write(directory.path().join(ARCHIVER_FILE), &address).unwrap();
        assert_eq!(
            query_archived(directory.path()).await,
            Some(GtidSet::default())
        );

        let status = ArchiverStatus {
            archived: "11111111-1111-1111-1111-111111111111:1-5".parse().ok(),
            ..ArchiverStatus::default()
        };
        let response = Json(status.clone());
        let router = Router::new().route(
            PATH_STATUS,
            get(move || std::future::ready(response.clone())),
        );
        tokio::spawn(async { axum::serve(listener, router).await });
        assert_eq!(request_status(&address).await.unwrap(), status);
    }
}
