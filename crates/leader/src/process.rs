//! Process setup for controllers: the async runtime, signal handling, HTTP servers and the
//! Kubernetes client.

use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use kube::client::ClientBuilder;
use kube::{Client, Config};
use tokio_util::sync::CancellationToken;

use crate::leader_only::{CurrentTerm, LeaderOnlyLayer, WriteObserver};

/// How long to wait for remaining tasks on exit. A connection to a dead server could otherwise
/// delay shutdown for minutes.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// A fatal startup error.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// Neither a kubeconfig nor an in-cluster configuration could be loaded.
    #[error("failed to load the Kubernetes client configuration: {0}")]
    Configure(String),
    /// The Kubernetes client could not be created.
    #[error("failed to create the Kubernetes client: {0}")]
    Client(#[source] kube::Error),
    /// The listen address could not be bound.
    #[error("failed to listen on {address}: {source}")]
    Listen {
        /// The listen address.
        address: SocketAddr,
        /// The underlying error.
        source: std::io::Error,
    },
}

/// Runs `work` to completion. SIGTERM or SIGINT cancels the token passed to it.
pub fn run<W>(work: impl FnOnce(CancellationToken) -> W) -> ExitCode
where
    W: Future<Output = Result<(), ProcessError>>,
{
    // Two libraries use rustls and must share a provider. One may already be installed.
    let _set = rustls::crypto::ring::default_provider().install_default();
    let runtime = match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!(%error, "failed to start the async runtime");
            return ExitCode::FAILURE;
        }
    };
    let result = runtime.block_on(async {
        let stop = CancellationToken::new();
        tokio::spawn(stop_on_signal(stop.clone()));
        work(stop).await
    });
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(%error, "exiting after a fatal error");
            ExitCode::FAILURE
        }
    }
}

/// Binds `address` and returns the future that serves `router` on it.
pub async fn serve(
    address: SocketAddr,
    router: Router,
    server_name: &'static str,
) -> Result<impl Future<Output = ()>, ProcessError> {
    let listener = tokio::net::TcpListener::bind(address).await;
    let listener = listener.map_err(|source| ProcessError::Listen { address, source })?;
    Ok(async move {
        if let Err(error) = axum::serve(listener, router).await {
            tracing::warn!(server = server_name, %error, "HTTP server stopped");
        }
    })
}

async fn stop_on_signal(stop: CancellationToken) {
    use tokio::signal::unix::{SignalKind, signal};
    let (Ok(mut term), Ok(mut interrupt)) = (
        signal(SignalKind::terminate()),
        signal(SignalKind::interrupt()),
    ) else {
        tracing::warn!("failed to install signal handlers");
        return;
    };
    tokio::select! {
        _ = term.recv() => {}
        _ = interrupt.recv() => {}
    }
    tracing::info!("received a shutdown signal");
    stop.cancel();
}

/// Loads the kubeconfig or the in-cluster configuration.
pub async fn load_kube_config() -> Result<Config, ProcessError> {
    let inferred = Config::infer().await;
    inferred.map_err(|error| ProcessError::Configure(error.to_string()))
}

/// Creates a client that writes only during `term` and reports each write to `observer`.
pub async fn leader_only_client(
    term: &CurrentTerm,
    observer: Arc<dyn WriteObserver>,
) -> Result<Client, ProcessError> {
    let layer = LeaderOnlyLayer {
        term: term.clone(),
        observer,
    };
    let builder =
        ClientBuilder::try_from(load_kube_config().await?).map_err(ProcessError::Client)?;
    Ok(builder.with_layer(&layer).build())
}
