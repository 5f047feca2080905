//! Unauthenticated HTTP endpoints for kubelet probes and Prometheus. Probes use the cached state;
//! only scrapes query mysqld.

use std::{convert::Infallible, sync::Arc, time::Duration};

use axum::{
    Router,
    extract::State,
    http::{StatusCode, header::CONTENT_TYPE},
    response::IntoResponse,
    routing::get,
};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto,
    service::TowerToHyperService,
};
use tokio::{
    net::TcpListener,
    sync::Semaphore,
    time::{sleep, timeout},
};
use wire::{AgentState, MysqldState};

use crate::api::metrics::{self, StatsSampler};
use crate::state::Agent;

/// The port is unauthenticated, so the number and duration of connections are limited.
const CONNECTIONS_MAX: usize = 64;
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(30);
/// A failed accept is retried, because exiting would also stop mysqld.
const ACCEPT_RETRY_INTERVAL: Duration = Duration::from_millis(100);

struct ProbeState {
    agent: Arc<Agent>,
    sampler: StatsSampler,
}

pub(crate) async fn serve(agent: Arc<Agent>, listener: TcpListener) -> Infallible {
    let sampler = StatsSampler::new();
    let router = Router::new()
        .route("/startupz", get(|| async { "ok\n" }))
        .route("/livez", get(|| async { "ok\n" }))
        .route("/readyz", get(handle_readiness))
        .route("/metrics", get(handle_metrics))
        .with_state(Arc::new(ProbeState { agent, sampler }));
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "failed to accept a probe connection");
                sleep(ACCEPT_RETRY_INTERVAL).await;
                continue;
            }
        };
        let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else {
            continue;
        };
        let service = TowerToHyperService::new(router.clone());
        tokio::spawn(async move {
            let serving = auto::Builder::new(TokioExecutor::new());
            let served = serving.serve_connection(TokioIo::new(stream), service);
            match timeout(CONNECTION_TIMEOUT, served).await {
                Ok(Ok(())) | Err(_) => {}
                Ok(Err(error)) => tracing::debug!(%error, "probe connection failed"),
            }
            drop(permit);
        });
    }
}

/// Whether mysqld serves writes as a primary or reads as a replica.
pub(crate) fn is_serving(state: &AgentState) -> bool {
    match &state.mysqld {
        MysqldState::Running { server } => {
            let replicating = server
                .replication
                .as_ref()
                .is_some_and(|replication| replication.applier);
            !server.offline && (!server.read_only || replicating)
        }
        MysqldState::Gated { .. } | MysqldState::Starting => false,
    }
}

async fn handle_readiness(State(state): State<Arc<ProbeState>>) -> (StatusCode, &'static str) {
    if is_serving(&state.agent.published.get()) {
        (StatusCode::OK, "serving\n")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "not serving\n")
    }
}

async fn handle_metrics(State(state): State<Arc<ProbeState>>) -> impl IntoResponse {
    const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    let page = metrics::render(&state.agent, &state.sampler).await;
    ([(CONTENT_TYPE, OPEN_METRICS)], page)
}
