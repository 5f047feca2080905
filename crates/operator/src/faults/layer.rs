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

use super::FaultInjector;

/// Shorter than the request timeout.
const RESPONSE_DELAY: Duration = Duration::from_secs(3);

/// The effect of a fault on one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RequestFault {
    /// The request is not sent and fails with this status code and reason.
    Reject(u16, &'static str),
    Delay,
    /// The process crashes before sending the request.
    CrashBefore,
    /// The process crashes after the request completes, before the caller sees the response.
    CrashAfter,
}

const INTERNAL_ERROR: RequestFault = RequestFault::Reject(500, "InternalError");
const CONFLICT_ERROR: RequestFault = RequestFault::Reject(409, "Conflict");

fn fault_for_request(fault: OperatorFault, method: &Method, path: &str) -> Option<RequestFault> {
    let is_lease_request = path.contains("/leases");
    if path.ends_with(operator_fault::CONFIG_MAP)
        || is_lease_request != (fault == OperatorFault::LoseLease)
    {
        return None;
    }
    let is_write = *method != Method::GET;
    match fault {
        OperatorFault::FailApi { .. } | OperatorFault::LoseLease => Some(INTERNAL_ERROR),
        OperatorFault::SlowApi { .. } => Some(RequestFault::Delay),
        OperatorFault::ConflictApi { .. } => is_write.then_some(CONFLICT_ERROR),
        OperatorFault::CrashBeforeWrite => is_write.then_some(RequestFault::CrashBefore),
        OperatorFault::CrashAfterWrite => is_write.then_some(RequestFault::CrashAfter),
    }
}

impl<S> Layer<S> for FaultInjector {
    type Service = FaultInjectionService<S>;

    fn layer(&self, inner: S) -> Self::Service {
        let injector = self.clone();
        FaultInjectionService { inner, injector }
    }
}

#[derive(Clone)]
pub struct FaultInjectionService<S> {
    inner: S,
    injector: FaultInjector,
}

impl<S, B> Service<Request<Body>> for FaultInjectionService<S>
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
        let fault = self.injector.active_fault();
        let effect =
            fault.and_then(|it| fault_for_request(it, request.method(), request.uri().path()));
        let crash = self.injector.crash.clone();
        match effect {
            Some(RequestFault::Reject(code, reason)) => {
                let status =
                    Status::failure("failure injected by a game day", reason).with_code(code);
                let refused = kube::Error::Api(Box::new(status));
                return Box::pin(ready(Err(refused.into())));
            }
            Some(RequestFault::CrashBefore) => {
                crash();
                return Box::pin(pending());
            }
            Some(RequestFault::Delay | RequestFault::CrashAfter) | None => {}
        }
        let response = self.inner.call(request);
        Box::pin(async move {
            if effect == Some(RequestFault::Delay) {
                tokio::time::sleep(RESPONSE_DELAY).await;
            }
            let response = response.await.map_err(Into::into);
            if effect == Some(RequestFault::CrashAfter) {
                crash();
                pending::<()>().await;
            }
            response
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/ops/leases/katazuke-operator";
    const POD: &str = "/api/v1/namespaces/db/pods/shop-0";

    #[test]
    fn only_lose_lease_fault_affects_lease() {
        let fail = OperatorFault::FailApi { seconds: 1 };
        let lose = OperatorFault::LoseLease;
        assert_eq!(
            fault_for_request(fail, &Method::GET, POD),
            Some(INTERNAL_ERROR)
        );
        assert_eq!(fault_for_request(fail, &Method::PUT, LEASE), None);
        assert_eq!(fault_for_request(lose, &Method::GET, POD), None);
        assert_eq!(
            fault_for_request(lose, &Method::PUT, LEASE),
            Some(INTERNAL_ERROR)
        );
    }

    #[test]
    fn fault_config_map_is_exempt() {
        let map = operator_fault::CONFIG_MAP;
        let path = format!("/api/v1/namespaces/ops/configmaps/{map}");
        let crash = OperatorFault::CrashAfterWrite;
        assert_eq!(fault_for_request(crash, &Method::PATCH, &path), None);
        assert_eq!(
            fault_for_request(crash, &Method::PATCH, POD),
            Some(RequestFault::CrashAfter)
        );
    }

    #[test]
    fn write_faults_do_not_affect_reads() {
        let conflict = OperatorFault::ConflictApi { seconds: 1 };
        for fault in [conflict, OperatorFault::CrashBeforeWrite] {
            assert_eq!(fault_for_request(fault, &Method::GET, POD), None);
            assert!(fault_for_request(fault, &Method::PATCH, POD).is_some());
        }
    }
}
