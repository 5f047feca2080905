//! The HTTP endpoint for the log filter. The operator serves it on loopback and the agent on a Unix
//! socket, so it is only reachable from inside the Pod.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use tokio::net::UnixListener;

use crate::filter::LogFilter;
use crate::level::{LogLevelError, LogLevelHandle};

/// The operator's default local address.
pub const DEFAULT_LOCAL_ADDRESS: &str = "127.0.0.1:8081";
pub(crate) const LOG_LEVEL_PATH: &str = "/log-level";

/// The body of a PUT request.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OverrideRequest {
    pub(crate) filter: String,
    pub(crate) seconds: u64,
}

/// GET returns the filter, PUT overrides it temporarily and DELETE restores it. Responses are plain
/// text.
pub fn router(level: LogLevelHandle) -> Router {
    Router::new()
        .route(
            LOG_LEVEL_PATH,
            get(get_filter).put(put_filter).delete(reset_filter),
        )
        .with_state(level)
}

async fn get_filter(State(level): State<LogLevelHandle>) -> String {
    format!("{level}\n")
}

async fn put_filter(
    State(level): State<LogLevelHandle>,
    Json(OverrideRequest { filter, seconds }): Json<OverrideRequest>,
) -> (StatusCode, String) {
    let filter: LogFilter = match filter.parse() {
        Ok(filter) => filter,
        Err(error) => return (StatusCode::BAD_REQUEST, format!("{error}\n")),
    };
    let changed = level.override_filter(filter, Duration::from_secs(seconds));
    to_response(&level, changed)
}

async fn reset_filter(State(level): State<LogLevelHandle>) -> (StatusCode, String) {
    let reset = level.reset();
    to_response(&level, reset)
}

fn to_response(level: &LogLevelHandle, result: Result<(), LogLevelError>) -> (StatusCode, String) {
    match result {
        Ok(()) => (StatusCode::OK, format!("{level}\n")),
        Err(error @ LogLevelError::InvalidDuration { .. }) => {
            (StatusCode::BAD_REQUEST, format!("{error}\n"))
        }
        Err(error @ LogLevelError::Reload(_)) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n"))
        }
    }
}

/// Serves the endpoint on an owner-only Unix socket, replacing any stale one.
pub async fn serve_on_socket(path: &Path, level: LogLevelHandle) -> io::Result<()> {
    let listener = bind_private_socket(path)?;
    axum::serve(listener, router(level)).await
}

/// Binds at a temporary path, so that permissions are set before the socket gets its name.
fn bind_private_socket(path: &Path) -> io::Result<UnixListener> {
    let temporary_path = path.with_extension("new");
    match fs::remove_file(&temporary_path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let listener = UnixListener::bind(&temporary_path)?;
    fs::set_permissions(&temporary_path, Permissions::from_mode(0o600))?;
    fs::rename(&temporary_path, path)?;
    Ok(listener)
}
