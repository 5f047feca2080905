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
        .route("/readyz", get(ready))
        .route("/metrics", get(text))
        .with_state(metrics);
    process::serve(address, router, "metrics and probes").await
}

async fn ready(State(metrics): State<Arc<Metrics>>) -> impl IntoResponse {
    if metrics.leading.get() == 0 || metrics.runs.are_seen() {
        (StatusCode::OK, "ok")
    } else {
        let why = "GameDayRuns have not been listed yet; check that the CRDs are installed";
        (StatusCode::SERVICE_UNAVAILABLE, why)
    }
}

async fn text(State(metrics): State<Arc<Metrics>>) -> impl IntoResponse {
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(header::CONTENT_TYPE, kind)], metrics.text())
}
