//! Serves `/livez`, `/readyz` and `/metrics` over plain HTTP, so no cluster data beyond metrics
//! belongs here. Ready means that the caches are synced and the CRD is current; a standby is also
//! ready.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use leader::process::{self, ProcessError};

use crate::cluster::crd_check::CrdState;
use crate::context::Context;

/// Binds `address` and returns the future that serves it.
pub async fn serve(
    address: SocketAddr,
    context: Arc<Context>,
) -> Result<impl Future<Output = ()>, ProcessError> {
    let router = Router::new()
        .route("/livez", get(|| async { "ok" }))
        .route("/readyz", get(readiness))
        .route("/metrics", get(metrics))
        .with_state(context);
    process::serve(address, router, "metrics and probes").await
}

async fn readiness(State(context): State<Arc<Context>>) -> impl IntoResponse {
    let unready = |reason: String| (StatusCode::SERVICE_UNAVAILABLE, reason);
    match context.crd_check.state() {
        _ if !context.caches.are_synced() => unready("the caches are not synced yet".to_owned()),
        CrdState::Unchecked => unready("the MySQLCluster CRD has not been checked yet".to_owned()),
        CrdState::Outdated(unknown) => unready(unknown.to_string()),
        CrdState::Current => (StatusCode::OK, "ok".to_owned()),
    }
}

async fn metrics(State(context): State<Arc<Context>>) -> impl IntoResponse {
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(header::CONTENT_TYPE, kind)], context.metrics.encode())
}
