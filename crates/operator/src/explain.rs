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
use http_body_util::Full;
use k8s_openapi::jiff::Timestamp;
use katazuke_core::conditions::Condition;
use katazuke_core::{Judgement, Observed, Plan, Situation, notation};
use leader::process::{self, ProcessError};

use crate::cache::Key;
use crate::context::Context;

/// The default address for both server and client.
pub const ADDRESS: &str = logs::LOOPBACK;

/// The last pass of each cluster.
#[derive(Debug, Default)]
pub struct Explanations(Mutex<BTreeMap<Key, Explanation>>);

/// The input and decisions of one pass.
#[derive(Debug)]
pub struct Explanation {
    /// The time of the pass.
    pub at: Timestamp,
    /// The observed state.
    pub observed: Observed,
    /// The diagnosed situation.
    pub judgement: Judgement,
    /// The planned actions.
    pub plan: Plan,
    /// The abnormal conditions reported by the resources task.
    pub found: Vec<Condition>,
}

impl Explanations {
    /// Stores the latest pass of a cluster.
    pub fn note(&self, key: &Key, explanation: Explanation) {
        self.lock().insert(key.clone(), explanation);
    }

    /// Removes a cluster's entry after its deletion or the loss of leadership.
    pub fn forget(&self, key: &Key) {
        self.lock().remove(key);
    }

    /// Returns the cluster's situation, or `None` before its first pass.
    pub fn situation(&self, key: &Key) -> Option<Situation> {
        let all = self.lock();
        Some(all.get(key)?.judgement.situation)
    }

    /// Renders the last pass as a scenario file. The kubectl plugin parses the first line, so its
    /// wording must not change.
    pub fn text(&self, key: &Key) -> Option<String> {
        let all = self.lock();
        let Explanation {
            at,
            observed,
            judgement,
            plan,
            found,
        } = all.get(key)?;
        let (situation, why) = (judgement.situation, &judgement.why);
        let picture = notation::picture(observed);
        let plan = notation::plan(&observed.cluster, plan);
        let found: String = found.iter().map(line).collect();
        Some(format!(
            "# {key} as it was seen at {at:.3}\n{picture}---\n{situation}: {why}\n{plan}{found}"
        ))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Key, Explanation>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn line(condition: &Condition) -> String {
    let Condition {
        kind,
        status: _,
        reason,
        message,
    } = condition;
    let status = condition.status_word();
    format!("{kind}={status} {reason}: {message}\n")
}

/// Binds `address` and returns the future that serves the explain and log level endpoints.
pub async fn serve(
    address: SocketAddr,
    context: Arc<Context>,
    level: logs::Level,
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
    let key = Key { namespace, name };
    if let Err(error) = context.term.check() {
        let text = format!("this operator Pod is not the leader: {error}\n");
        return (StatusCode::CONFLICT, text);
    }
    match context.explanations.text(&key) {
        Some(text) => (StatusCode::OK, text),
        None => (
            StatusCode::NOT_FOUND,
            format!("MySQLCluster {key} does not exist or this leader has not reconciled it yet\n"),
        ),
    }
}

/// Arguments of `katazuke explain`.
#[derive(Debug, Clone, clap::Args)]
pub struct Question {
    /// Namespace of the MySQLCluster.
    namespace: String,
    /// Name of the MySQLCluster.
    name: String,
    /// Address of the operator's explain endpoint in this Pod.
    #[arg(long, default_value = ADDRESS)]
    address: SocketAddr,
}

/// Queries the operator in the same Pod and prints the response.
pub fn ask(question: &Question) -> ExitCode {
    logs::print_answer(async {
        let answered = answer(question).await;
        answered.map_err(|error| format!("request to {} failed: {error}", question.address))
    })
}

async fn answer(question: &Question) -> Result<logs::Answer, logs::Failure> {
    let Question {
        namespace,
        name,
        address,
    } = question;
    let request = hyper::Request::get(format!("/clusters/{namespace}/{name}"))
        .header(hyper::header::HOST, address.to_string())
        .body(Full::default())?;
    logs::send(tokio::net::TcpStream::connect(address).await?, request).await
}

#[cfg(test)]
mod tests {
    use katazuke_core::{judge, plan};

    use super::*;
    use crate::context::Findings;

    fn condition(status: Option<bool>) -> Condition {
        Condition {
            kind: "ReferencesResolved",
            status,
            reason: "R",
            message: format!("it is {status:?}"),
        }
    }

    #[test]
    fn what_is_told_can_be_read_and_judged_again() {
        let given = "record: v=7 e=2 primary=0/a k=1 ackers=1/b watermark=a:1-5\n\
                     shop-0: running=a executed=a:1-10 last-binlog=a:8-10 writes k=1 end=2:500 role=primary\n\
                     shop-1: silent=6s trouble=\"Back-off pulling image\"";
        let observed = notation::observed(given).unwrap();
        let judgement = judge(&observed);
        let findings = Findings {
            conditions: vec![condition(Some(true)), condition(Some(false))],
            ..Findings::default()
        };
        let explanation = Explanation {
            at: Timestamp::UNIX_EPOCH,
            plan: plan(&observed, &judgement),
            observed: observed.clone(),
            judgement: judgement.clone(),
            found: findings.troubles().cloned().collect(),
        };
        let key = Key {
            namespace: "db".to_owned(),
            name: "shop".to_owned(),
        };
        let explanations = Explanations::default();
        assert_eq!(explanations.text(&key), None);
        explanations.note(&key, explanation);
        let text = explanations.text(&key).unwrap();
        let (picture, below) = text.split_once("---\n").unwrap();
        assert_eq!(notation::observed(picture).unwrap(), observed);
        assert!(below.starts_with(&format!("{}: ", judgement.situation)));
        let told: Vec<&str> = below
            .lines()
            .filter(|line| line.contains("it is"))
            .collect();
        assert_eq!(told, ["ReferencesResolved=False R: it is Some(false)"]);
        explanations.forget(&key);
        assert_eq!(explanations.text(&key), None);
    }
}
