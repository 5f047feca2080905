//! Client middleware that injects faults into API requests, installed only if operator faults are
//! enabled. The fault ConfigMap is exempt, so that a fault can be stopped. The Lease is exempt
//! except from `LoseLease`; otherwise the fault would end up affecting an idle standby.

use std::future::{pending, ready};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use http::{Method, Request};
use kube::client::Body;
use kube::core::Status;
use tower::{BoxError, Layer, Service};
use wire::{OperatorFault, operator_fault};

use super::Breaker;

/// Shorter than the request timeout.
const LATE: Duration = Duration::from_secs(3);

/// The effect of a fault on one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trouble {
    /// The request is not sent and fails with this status code and reason.
    Refused(u16, &'static str),
    /// The response is delayed.
    Late,
    /// The process crashes before sending the request.
    DiesBefore,
    /// The process crashes after the request completes, before the caller sees the response.
    DiesAfter,
}

const FAILS: Trouble = Trouble::Refused(500, "InternalError");
const CONFLICTS: Trouble = Trouble::Refused(409, "Conflict");

fn trouble(fault: OperatorFault, method: &Method, path: &str) -> Option<Trouble> {
    let is_of_lease = path.contains("/leases");
    if path.ends_with(operator_fault::CONFIG_MAP)
        || is_of_lease != (fault == OperatorFault::LoseLease)
    {
        return None;
    }
    let writes = *method != Method::GET;
    match fault {
        OperatorFault::FailApi { .. } | OperatorFault::LoseLease => Some(FAILS),
        OperatorFault::SlowApi { .. } => Some(Trouble::Late),
        OperatorFault::ConflictApi { .. } => writes.then_some(CONFLICTS),
        OperatorFault::CrashBeforeWrite => writes.then_some(Trouble::DiesBefore),
        OperatorFault::CrashAfterWrite => writes.then_some(Trouble::DiesAfter),
    }
}

impl<S> Layer<S> for Breaker {
    type Service = Breakable<S>;

    fn layer(&self, inner: S) -> Self::Service {
        let breaker = self.clone();
        Breakable { inner, breaker }
    }
}

/// The service produced by the [`FaultInjector`] layer.
#[derive(Clone)]
pub struct Breakable<S> {
    inner: S,
    breaker: Breaker,
}

impl<S, B> Service<Request<Body>> for Breakable<S>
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
        let fault = self.breaker.present();
        let trouble = fault.and_then(|it| trouble(it, request.method(), request.uri().path()));
        let die = self.breaker.die.clone();
        match trouble {
            Some(Trouble::Refused(code, reason)) => {
                let status =
                    Status::failure("failure injected by a game day", reason).with_code(code);
                let refused = kube::Error::Api(Box::new(status));
                return Box::pin(ready(Err(refused.into())));
            }
            Some(Trouble::DiesBefore) => {
                die();
                return Box::pin(pending());
            }
            Some(Trouble::Late | Trouble::DiesAfter) | None => {}
        }
        let answer = self.inner.call(request);
        Box::pin(async move {
            if trouble == Some(Trouble::Late) {
                tokio::time::sleep(LATE).await;
            }
            let answer = answer.await.map_err(Into::into);
            if trouble == Some(Trouble::DiesAfter) {
                die();
                pending::<()>().await;
            }
            answer
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/ops/leases/katazuke-operator";
    const POD: &str = "/api/v1/namespaces/db/pods/shop-0";

    #[test]
    fn the_lease_is_lost_by_one_fault_and_spared_by_all_others() {
        let fail = OperatorFault::FailApi { seconds: 1 };
        let lose = OperatorFault::LoseLease;
        assert_eq!(trouble(fail, &Method::GET, POD), Some(FAILS));
        assert_eq!(trouble(fail, &Method::PUT, LEASE), None);
        assert_eq!(trouble(lose, &Method::GET, POD), None);
        assert_eq!(trouble(lose, &Method::PUT, LEASE), Some(FAILS));
    }

    #[test]
    fn what_is_said_of_a_fault_always_passes() {
        let map = operator_fault::CONFIG_MAP;
        let told = format!("/api/v1/namespaces/ops/configmaps/{map}");
        let crash = OperatorFault::CrashAfterWrite;
        assert_eq!(trouble(crash, &Method::PATCH, &told), None);
        assert_eq!(
            trouble(crash, &Method::PATCH, POD),
            Some(Trouble::DiesAfter)
        );
    }

    #[test]
    fn whoever_only_reads_meets_no_conflict_and_no_end() {
        let conflict = OperatorFault::ConflictApi { seconds: 1 };
        for fault in [conflict, OperatorFault::CrashBeforeWrite] {
            assert_eq!(trouble(fault, &Method::GET, POD), None);
            assert!(trouble(fault, &Method::PATCH, POD).is_some());
        }
    }
}
