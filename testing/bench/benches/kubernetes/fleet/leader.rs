//! Reads the operator's Lease and the leader's metrics.

use k8s_openapi::api::coordination::v1::Lease;
use kube::ResourceExt;
use manifests::{OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT};
use testbed::harness::TestHarness;

use super::FleetError;

/// The holder of the operator's Lease and its number of transitions.
pub(super) fn lease(harness: &TestHarness) -> Result<(Option<String>, i32), FleetError> {
    let lease: Lease = harness.get(OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT)?;
    let spec = lease.spec.unwrap_or_default();
    Ok((
        spec.holder_identity,
        spec.lease_transitions.unwrap_or_default(),
    ))
}

pub(super) fn scrape_leader(harness: &TestHarness) -> Option<String> {
    let pod = harness.leader().ok()?.name_any();
    let port = wire::layout::PROBE_PORT;
    let path = format!("/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods/{pod}:{port}/proxy/metrics");
    let request = http::Request::get(path).body(Vec::new()).ok()?;
    harness
        .block_on(harness.client().request_text(request))
        .ok()
}
