//! `katazuke explain`: the observed state, judgement and plan of a cluster's last pass. The output
//! is a scenario file, so a bug report can be replayed as a test. `-o json` prints the part
//! that the kubectl plugin shows.
//!
//! It can include MySQL error messages that quote user data. It is therefore served on the Pod's
//! loopback interface, which requires exec permission.

use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use leader::process::{self, ProcessError};

use crate::context::Context;
use crate::context::explanations::OutputFormat;
use crate::k8s::cache::ClusterKey;

pub const DEFAULT_ADDRESS: &str = logs::DEFAULT_LOCAL_ADDRESS;

/// Binds `address` and returns the future that serves the explain and log level endpoints.
pub async fn serve(
    address: SocketAddr,
    context: Arc<Context>,
    level: logs::LogLevelHandle,
) -> Result<impl Future<Output = ()>, ProcessError> {
    let router = Router::new()
        .route(
            "/clusters/{namespace}/{name}",
            get(async |context, path| explain(context, path, OutputFormat::Text)),
        )
        .route(
            "/clusters/{namespace}/{name}/json",
            get(async |context, path| explain(context, path, OutputFormat::Json)),
        )
        .with_state(context)
        .merge(logs::router(level));
    process::serve(address, router, "explanations").await
}

fn explain(
    State(context): State<Arc<Context>>,
    Path((namespace, name)): Path<(String, String)>,
    format: OutputFormat,
) -> Response {
    let key = ClusterKey { namespace, name };
    if let Err(error) = context.term.check() {
        let text = format!("this operator Pod is not the leader: {error}\n");
        return (StatusCode::CONFLICT, text).into_response();
    }
    let Some(body) = context.explanations.render_as(&key, format) else {
        let text =
            format!("MySQLCluster {key} does not exist or this leader has not reconciled it yet\n");
        return (StatusCode::NOT_FOUND, text).into_response();
    };
    match format {
        OutputFormat::Text => body.into_response(),
        OutputFormat::Json => ([(header::CONTENT_TYPE, "application/json")], body).into_response(),
    }
}

/// Arguments of `katazuke explain`.
#[derive(Debug, Clone, clap::Args)]
pub struct ExplainArgs {
    /// Namespace of the MySQLCluster.
    namespace: String,
    /// Name of the MySQLCluster.
    name: String,
    /// Address of the operator's explain endpoint in this Pod.
    #[arg(long, default_value = DEFAULT_ADDRESS)]
    address: SocketAddr,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Text)]
    output: OutputFormat,
}

/// Queries the operator in the same Pod and prints the response.
pub fn print_explanation(args: &ExplainArgs) -> ExitCode {
    logs::print_response(async {
        let response = fetch_explanation(args).await;
        response.map_err(|error| format!("request to {} failed: {error}", args.address))
    })
}

async fn fetch_explanation(
    args: &ExplainArgs,
) -> Result<http::Response<String>, dial::http1::RequestError> {
    let ExplainArgs {
        namespace,
        name,
        address,
        output,
    } = args;
    let stream = tokio::net::TcpStream::connect(address).await?;
    let path = match output {
        OutputFormat::Text => format!("/clusters/{namespace}/{name}"),
        OutputFormat::Json => format!("/clusters/{namespace}/{name}/json"),
    };
    dial::http1::get(stream, &address.to_string(), &path).await
}
