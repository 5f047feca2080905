//! Kubernetes client middleware that rejects writes unless this process is the leader, reports
//! writes to an observer and applies timeouts. A missing leadership check elsewhere therefore
//! cannot cause a write during another leader's term. Reads and Lease updates are always allowed.

use std::sync::{Arc, RwLock};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use http::{Method, Request};
use kube::client::Body;
use tower::{BoxError, Layer, Service};

use crate::lease::{NotLeading, Term};

/// Timeout for single-object requests. A request that timed out may still have been applied, so
/// callers read the object again before retrying.
const ANSWER: Duration = Duration::from_secs(5);
/// Timeout for lists, which may be large, and for establishing a watch.
const ANSWER_LIST: Duration = Duration::from_mins(1);

/// An API request timed out and its outcome is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the API server did not respond within {} s", .0.as_secs())]
pub struct Unanswered(Duration);

/// The leadership term shared by all Kubernetes clients of this process.
#[derive(Clone)]
pub struct CurrentTerm(Arc<RwLock<Term>>);

impl CurrentTerm {
    /// Starts with `term`, normally an inactive one so that a standby cannot write.
    pub fn new(term: Term) -> Self {
        Self(Arc::new(RwLock::new(term)))
    }

    /// Replaces the current term.
    pub fn set(&self, term: Term) {
        *self
            .0
            .write()
            .unwrap_or_else(std::sync::PoisonError::into_inner) = term;
    }

    /// Fails if another replica may hold the Lease.
    pub fn check(&self) -> Result<(), NotLeading> {
        self.0
            .read()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
            .check()
    }
}

/// Is notified of API writes, for metrics and rate limiting.
pub trait Witness: Send + Sync {
    /// Called before a write request is sent.
    fn asked(&self, verb: &Method, resource: &str);
    /// Called after a named object was written successfully.
    fn written(&self, resource: &str, namespace: &str, name: &str);
}

/// A client layer that allows only the leader to write.
#[derive(Clone)]
pub struct Gate {
    /// The current leadership term.
    pub term: CurrentTerm,
    /// Is notified of each write.
    pub witness: Arc<dyn Witness>,
}

impl<S> Layer<S> for Gate {
    type Service = Gated<S>;

    fn layer(&self, inner: S) -> Self::Service {
        Gated {
            inner,
            gate: self.clone(),
        }
    }
}

/// The service produced by [`LeaderOnlyLayer`].
#[derive(Clone)]
pub struct Gated<S> {
    inner: S,
    gate: Gate,
}

impl<S, B> Service<Request<Body>> for Gated<S>
where
    S: Service<Request<Body>, Response = http::Response<B>>,
    S::Future: Send + 'static,
    S::Error: Into<BoxError>,
    B: Send + 'static,
{
    type Response = http::Response<B>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.inner.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let path = Path::of(request.uri().path());
        let writes = request.method() != Method::GET;
        if writes {
            if path.resource != "leases"
                && let Err(refused) = self.gate.term.check()
            {
                return Box::pin(async move { Err(refused.into()) });
            }
            self.gate.witness.asked(request.method(), path.resource);
        }
        let written = writes.then(|| Written::of(path)).flatten();
        let witness = self.gate.witness.clone();
        let bound = match is_list(request.uri()) {
            true => ANSWER_LIST,
            false => ANSWER,
        };
        let answer = self.inner.call(request);
        Box::pin(async move {
            let answer = match tokio::time::timeout(bound, answer).await {
                Ok(answer) => answer.map_err(Into::into)?,
                Err(_) => return Err(Unanswered(bound).into()),
            };
            // A rejected write did not modify the object.
            if let Some(written) = written.filter(|_| answer.status().is_success()) {
                let Written {
                    resource,
                    namespace,
                    name,
                } = written;
                witness.written(&resource, &namespace, &name);
            }
            Ok(answer)
        })
    }
}

/// Recognizes lists and watches by their query parameters.
fn is_list(uri: &http::Uri) -> bool {
    let mut parts = uri.query().unwrap_or_default().split('&');
    parts.any(|part| part.starts_with("limit=") || part.starts_with("watch="))
}

/// The target of an API request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Path<'p> {
    resource: &'p str,
    /// Namespace and name, if the target is a single object.
    of: Option<(&'p str, &'p str)>,
}

impl<'p> Path<'p> {
    /// Extracts `pods`, `db` and `shop-0` from `/api/v1/namespaces/db/pods/shop-0/status`.
    fn of(path: &'p str) -> Self {
        let mut parts = path.trim_start_matches('/').split('/');
        let skip = if parts.next() == Some("api") { 1 } else { 2 };
        let mut rest = parts.skip(skip);
        match (rest.next(), rest.next(), rest.next(), rest.next()) {
            (Some("namespaces"), Some(namespace), Some(resource), name) => Self {
                resource,
                of: name.map(|name| (namespace, name)),
            },
            (Some(resource), _, _, _) => Self { resource, of: None },
            (None, _, _, _) => Self {
                resource: "unknown",
                of: None,
            },
        }
    }
}

/// An owned copy of the target, kept until the response arrives.
struct Written {
    resource: String,
    namespace: String,
    name: String,
}

impl Written {
    fn of(path: Path<'_>) -> Option<Self> {
        let (namespace, name) = path.of?;
        Some(Self {
            resource: path.resource.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_write_is_about_is_read_from_its_path() {
        let read = |path| {
            let Path { resource, of } = Path::of(path);
            (resource, of)
        };
        let pod = ("pods", Some(("db", "shop-0")));
        assert_eq!(read("/api/v1/namespaces/db/pods/shop-0"), pod);
        assert_eq!(read("/api/v1/namespaces/db/pods"), ("pods", None));
        assert_eq!(
            read("/apis/mysql.katazuke.dev/v1alpha1/namespaces/db/mysqlclusters/shop/status"),
            ("mysqlclusters", Some(("db", "shop")))
        );
        let leases = "/apis/coordination.k8s.io/v1/namespaces/ops/leases";
        assert_eq!(read(leases), ("leases", None));
        assert_eq!(read("/api/v1/namespaces/db"), ("namespaces", None));
        assert_eq!(read("/"), ("unknown", None));
    }
}
