//! `katazuke explain`: the observed state, judgement and plan of a cluster's last pass. The output
//! is a scenario file, so a bug report can be replayed as a test.
//!
//! It can include MySQL error messages that quote user data. It is therefore served on the Pod's
//! loopback interface, which requires exec permission.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use axum::routing::get;
use k8s_openapi::jiff::Timestamp;
use katazuke_core::conditions::Condition;
use katazuke_core::{Judgement, Observed, Plan, Situation, notation};
use leader::process::{self, ProcessError};

use crate::context::Context;
use crate::k8s::cache::ClusterKey;

/// The default address for both server and client.
pub const DEFAULT_ADDRESS: &str = logs::DEFAULT_LOCAL_ADDRESS;

/// The last pass of each cluster.
#[derive(Debug, Default)]
pub struct PassExplanations(Mutex<BTreeMap<ClusterKey, PassExplanation>>);

/// The input and decisions of one pass.
#[derive(Debug)]
pub struct PassExplanation {
    /// The time of the pass.
    pub at: Timestamp,
    /// The observed state.
    pub observed: Observed,
    /// The diagnosed situation.
    pub judgement: Judgement,
    /// The planned actions.
    pub plan: Plan,
    /// The abnormal conditions reported by the resources task.
    pub abnormal_conditions: Vec<Condition>,
}

impl PassExplanations {
    /// Stores the latest pass of a cluster.
    pub fn store(&self, key: &ClusterKey, explanation: PassExplanation) {
        self.lock().insert(key.clone(), explanation);
    }

    /// Removes a cluster's entry after its deletion or the loss of leadership.
    pub fn remove(&self, key: &ClusterKey) {
        self.lock().remove(key);
    }

    /// Returns the cluster's situation, or `None` before its first pass.
    pub fn situation(&self, key: &ClusterKey) -> Option<Situation> {
        let all = self.lock();
        Some(all.get(key)?.judgement.situation)
    }

    /// Renders the last pass as a scenario file. The kubectl plugin parses the first line, so its
    /// wording must not change.
    pub fn render(&self, key: &ClusterKey) -> Option<String> {
        let all = self.lock();
        let PassExplanation {
            at,
            observed,
            judgement,
            plan,
            abnormal_conditions,
        } = all.get(key)?;
        let situation = judgement.situation;
        let reason = &judgement.why;
        let snapshot = notation::format_snapshot(observed);
        let plan = notation::format_plan(&observed.cluster, plan);
        let abnormal_conditions: String = abnormal_conditions.iter().map(condition_line).collect();
        Some(format!(
            "# {key} as it was seen at {at:.3}\n{snapshot}---\n{situation}: {reason}\n{plan}{abnormal_conditions}"
        ))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ClusterKey, PassExplanation>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn condition_line(condition: &Condition) -> String {
    let Condition {
        kind,
        status: _,
        reason,
        message,
    } = condition;
    let status = condition.status_str();
    format!("{kind}={status} {reason}: {message}\n")
}

/// Binds `address` and returns the future that serves the explain and log level endpoints.
pub async fn serve(
    address: SocketAddr,
    context: Arc<Context>,
    level: logs::LogLevelHandle,
) -> Result<impl Future<Output = ()>, ProcessError> {
    let router = Router::new()
        .route("/clusters/{namespace}/{name}", get(explain))
        .with_state(context)
        .merge(logs::router(level));
    process::serve(address, router, "explanations").await
}

async fn explain(
    State(context): State<Arc<Context>>,
    Path((namespace, name)): Path<(String, String)>,
) -> impl IntoResponse {
    let key = ClusterKey { namespace, name };
    if let Err(error) = context.term.check() {
        let text = format!("this operator Pod is not the leader: {error}\n");
        return (StatusCode::CONFLICT, text);
    }
    match context.explanations.render(&key) {
        Some(text) => (StatusCode::OK, text),
        None => (
            StatusCode::NOT_FOUND,
            format!("MySQLCluster {key} does not exist or this leader has not reconciled it yet\n"),
        ),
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
    } = args;
    let stream = tokio::net::TcpStream::connect(address).await?;
    let path = format!("/clusters/{namespace}/{name}");
    dial::http1::get(stream, &address.to_string(), &path).await
}

#[cfg(test)]
mod tests {
    use katazuke_core::{judge, plan};

    use super::*;
    use crate::context::ResourceReport;

    fn condition(status: Option<bool>) -> Condition {
        Condition {
            kind: "ReferencesResolved",
            status,
            reason: "R",
            message: format!("it is {status:?}"),
        }
    }

    #[test]
    fn explanation_parses_as_scenario() {
        let scenario = "record: v=7 e=2 primary=0/a k=1 ackers=1/b watermark=a:1-5\n\
                     shop-0: running=a executed=a:1-10 last-binlog=a:8-10 writes k=1 end=2:500 role=primary\n\
                     shop-1: silent=6s trouble=\"Back-off pulling image\"";
        let observed = notation::parse_snapshot(scenario).unwrap();
        let judgement = judge(&observed);
        let resource_report = ResourceReport {
            conditions: vec![condition(Some(true)), condition(Some(false))],
            ..ResourceReport::default()
        };
        let explanation = PassExplanation {
            at: Timestamp::UNIX_EPOCH,
            plan: plan(&observed, &judgement),
            observed: observed.clone(),
            judgement: judgement.clone(),
            abnormal_conditions: resource_report.abnormal_conditions().cloned().collect(),
        };
        let key = ClusterKey {
            namespace: "db".to_owned(),
            name: "shop".to_owned(),
        };
        let explanations = PassExplanations::default();
        assert_eq!(explanations.render(&key), None);
        explanations.store(&key, explanation);
        let text = explanations.render(&key).unwrap();
        let (snapshot, below) = text.split_once("---\n").unwrap();
        assert_eq!(notation::parse_snapshot(snapshot).unwrap(), observed);
        assert!(below.starts_with(&format!("{}: ", judgement.situation)));
        let condition_lines: Vec<&str> = below
            .lines()
            .filter(|line| line.contains("it is"))
            .collect();
        assert_eq!(
            condition_lines,
            ["ReferencesResolved=False R: it is Some(false)"]
        );
        explanations.remove(&key);
        assert_eq!(explanations.render(&key), None);
    }
}
