//! Serves `/livez`, `/readyz` and `/metrics` over plain HTTP, so no cluster data beyond metrics
//! belongs here.

use std::future::ready;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::routing::get;

use crate::process::{self, ProcessError};

const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Binds `address` and returns the future that serves it. An error from `readiness` is the reason
/// why the process is not ready.
pub async fn serve<S: Send + Sync + 'static>(
    address: SocketAddr,
    state: Arc<S>,
    readiness: fn(&S) -> Result<(), String>,
    metrics_text: fn(&S) -> String,
) -> Result<impl Future<Output = ()>, ProcessError> {
    let readyz = move |State(state): State<Arc<S>>| {
        ready(match readiness(&state) {
            Ok(()) => (StatusCode::OK, "ok".to_owned()),
            Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, reason),
        })
    };
    let metrics = move |State(state): State<Arc<S>>| {
        ready(([(header::CONTENT_TYPE, OPENMETRICS)], metrics_text(&state)))
    };
    let router = Router::new()
        .route("/livez", get(|| async { "ok" }))
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .with_state(state);
    process::serve(address, router, "metrics and probes").await
}
