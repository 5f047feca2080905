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

use crate::filter::Filter;
use crate::level::{Level, LevelError};

/// The operator's default local address.
pub const LOOPBACK: &str = "127.0.0.1:8081";
pub(crate) const PATH: &str = "/log-level";

/// The body of a PUT request.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Change {
    pub(crate) filter: String,
    pub(crate) seconds: u64,
}

/// GET returns the filter, PUT overrides it temporarily and DELETE restores it. Responses are plain
/// text.
pub fn router(level: Level) -> Router {
    Router::new()
        .route(PATH, get(present).put(change).delete(reset))
        .with_state(level)
}

async fn present(State(level): State<Level>) -> String {
    format!("{level}\n")
}

async fn change(
    State(level): State<Level>,
    Json(Change { filter, seconds }): Json<Change>,
) -> (StatusCode, String) {
    let filter: Filter = match filter.parse() {
        Ok(filter) => filter,
        Err(error) => return (StatusCode::BAD_REQUEST, format!("{error}\n")),
    };
    let changed = level.change(filter, Duration::from_secs(seconds));
    answered(&level, changed)
}

async fn reset(State(level): State<Level>) -> (StatusCode, String) {
    let reset = level.reset();
    answered(&level, reset)
}

fn answered(level: &Level, done: Result<(), LevelError>) -> (StatusCode, String) {
    match done {
        Ok(()) => (StatusCode::OK, format!("{level}\n")),
        Err(error @ LevelError::Time { .. }) => (StatusCode::BAD_REQUEST, format!("{error}\n")),
        Err(error @ LevelError::Reload(_)) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n"))
        }
    }
}

/// Serves the endpoint on an owner-only Unix socket, replacing any stale one.
pub async fn serve_on_socket(path: &Path, level: Level) -> io::Result<()> {
    let listener = listen(path)?;
    axum::serve(listener, router(level)).await
}

/// Binds at a temporary path, so that permissions are set before the socket gets its name.
fn listen(path: &Path) -> io::Result<UnixListener> {
    let fresh = path.with_extension("new");
    match fs::remove_file(&fresh) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let listener = UnixListener::bind(&fresh)?;
    fs::set_permissions(&fresh, Permissions::from_mode(0o600))?;
    fs::rename(&fresh, path)?;
    Ok(listener)
}
