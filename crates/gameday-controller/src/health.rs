//! Serves `/livez`, `/readyz` and `/metrics` over plain HTTP. A standby replica is always ready;
//! the leader is ready once it has listed the runs.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use leader::process::{self, ProcessError};

use crate::metrics::Metrics;

/// Binds the address and returns the server future.
pub(crate) async fn serve(
    address: SocketAddr,
    metrics: Arc<Metrics>,
) -> Result<impl Future<Output = ()>, ProcessError> {
    let router = Router::new()
        .route("/livez", get(|| async { "ok" }))
        .route("/readyz", get(handle_readyz))
        .route("/metrics", get(handle_metrics))
        .with_state(metrics);
    process::serve(address, router, "metrics and probes").await
}

async fn handle_readyz(State(metrics): State<Arc<Metrics>>) -> impl IntoResponse {
    if metrics.leading.get() == 0 || metrics.cache.has_synced() {
        (StatusCode::OK, "ok")
    } else {
        let message = "GameDayRuns have not been listed yet; check that the CRDs are installed";
        (StatusCode::SERVICE_UNAVAILABLE, message)
    }
}

async fn handle_metrics(State(metrics): State<Arc<Metrics>>) -> impl IntoResponse {
    let content_type = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    (
        [(header::CONTENT_TYPE, content_type)],
        metrics.encode_text(),
    )
}
