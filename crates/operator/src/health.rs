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

use crate::context::Context;
use crate::definition::Known;

/// Binds `address` and returns the future that serves it.
pub async fn serve(
    address: SocketAddr,
    context: Arc<Context>,
) -> Result<impl Future<Output = ()>, ProcessError> {
    let router = Router::new()
        .route("/livez", get(|| async { "ok" }))
        .route("/readyz", get(ready))
        .route("/metrics", get(metrics))
        .with_state(context);
    process::serve(address, router, "metrics and probes").await
}

async fn ready(State(context): State<Arc<Context>>) -> impl IntoResponse {
    let unready = |why: String| (StatusCode::SERVICE_UNAVAILABLE, why);
    match context.definition.known() {
        _ if !context.caches.are_synced() => unready("the caches are not synced yet".to_owned()),
        Known::NotYet => unready("the MySQLCluster CRD has not been checked yet".to_owned()),
        Known::Lacks(unknown) => unready(unknown.to_string()),
        Known::Whole => (StatusCode::OK, "ok".to_owned()),
    }
}

async fn metrics(State(context): State<Arc<Context>>) -> impl IntoResponse {
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    ([(header::CONTENT_TYPE, kind)], context.metrics.text())
}
