//! What the leader saw of each cluster in its last pass, and what it made of it: the
//! picture in the notation of scenario files, the judgement and the plan below it.
//! Whoever sends it to us has sent a test. Served on the loopback of the Pod alone:
//! sentences of MySQL stand in it, and those may quote data, so that only those
//! get it who may exec there. Never decides anything.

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

/// Where it is served, and asked for.
pub const ADDRESS: &str = logs::LOOPBACK;

/// The last pass of each cluster.
#[derive(Debug, Default)]
pub struct Explanations(Mutex<BTreeMap<Key, Explanation>>);

/// One pass.
#[derive(Debug)]
pub struct Explanation {
    /// When it was judged.
    pub at: Timestamp,
    /// What was seen.
    pub observed: Observed,
    /// What it was judged to be.
    pub judgement: Judgement,
    /// What was planned for it.
    pub plan: Plan,
    /// What is not as it should be, by the task of owned objects.
    pub found: Vec<Condition>,
}

impl Explanations {
    /// The newest pass of a cluster.
    pub fn note(&self, key: &Key, explanation: Explanation) {
        self.lock().insert(key.clone(), explanation);
    }

    /// It is gone, or we do not lead any more.
    pub fn forget(&self, key: &Key) {
        self.lock().remove(key);
    }

    /// What a cluster was judged to be; `None`: nobody has looked at it yet.
    pub fn situation(&self, key: &Key) -> Option<Situation> {
        let all = self.lock();
        Some(all.get(key)?.judgement.situation)
    }

    /// As a scenario file.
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

/// Takes the port; the task that serves it. What is logged is asked and told there
/// as well.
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
        let text = format!("this replica looks after no cluster: {error}\n");
        return (StatusCode::CONFLICT, text);
    }
    match context.explanations.text(&key) {
        Some(text) => (StatusCode::OK, text),
        None => (
            StatusCode::NOT_FOUND,
            format!("no MySQLCluster {key} was looked at since this replica leads\n"),
        ),
    }
}

/// What is asked.
#[derive(Debug, Clone, clap::Args)]
pub struct Question {
    /// Namespace of the MySQLCluster.
    namespace: String,
    /// Its name.
    name: String,
    /// Where the operator of this Pod answers.
    #[arg(long, default_value = ADDRESS)]
    address: SocketAddr,
}

/// Asks the operator of the same Pod, and prints what it says.
pub fn ask(question: &Question) -> ExitCode {
    logs::print_answer(async {
        let answered = answer(question).await;
        answered.map_err(|error| format!("no answer from {}: {error}", question.address))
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

    /// What is sent to us is a scenario as it is.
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
