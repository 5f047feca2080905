//! Reads the routing of the primary Service from its EndpointSlices.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};
use katazuke_core::route::Route;
use manifests::names;

use super::ordinal;
use crate::endpoints::{is_of, is_ours};

/// Returns the instances that the Service routes to, or `None` if Kubernetes has not created an
/// EndpointSlice for it.
pub(super) fn writers_led_to(
    cluster: &str,
    slices: &BTreeMap<String, Arc<EndpointSlice>>,
) -> Option<Route> {
    let service = names::primary_service(cluster);
    let of_it = slices.values().filter(|slice| is_of(slice, &service));
    let (ours, theirs): (Vec<_>, Vec<_>) = of_it.partition(|slice| is_ours(slice));
    // "Consumers should interpret unknown as ready" (EndpointConditions, API reference).
    let is_ready = |endpoint: &&Endpoint| {
        let conditions = endpoint.conditions.as_ref();
        conditions.and_then(|it| it.ready).unwrap_or(true)
    };
    let lead_to = |slices: &[&Arc<EndpointSlice>]| {
        let endpoints = slices
            .iter()
            .flat_map(|slice| slice.endpoints.iter().flatten());
        let pods = endpoints
            .filter(is_ready)
            .filter_map(|endpoint| endpoint.target_ref.as_ref()?.name.as_deref());
        pods.filter_map(|pod| ordinal(cluster, pod)).collect()
    };
    let ours: Vec<_> = lead_to(&ours);
    (!theirs.is_empty()).then(|| Route {
        theirs: lead_to(&theirs).into_iter().collect(),
        ours: ours.first().copied(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the routed ordinals for an EndpointSlice with one endpoint.
    fn led_to(service: &str, pod: &str, conditions: &serde_json::Value) -> Option<Vec<u32>> {
        let slice = json!({
            "metadata": {"name": "s", "labels": {"kubernetes.io/service-name": service}},
            "addressType": "IPv4",
            "endpoints": [{
                "addresses": ["10.0.0.1"], "conditions": conditions,
                "targetRef": {"kind": "Pod", "name": pod},
            }],
        });
        let slice: EndpointSlice = serde_json::from_value(slice).unwrap();
        let found = writers_led_to("shop", &BTreeMap::from([("s".to_owned(), Arc::new(slice))]));
        found.map(|all| all.theirs.into_iter().map(|of| of.0).collect())
    }

    #[test]
    fn who_is_ready_is_led_to_and_another_service_says_nothing() {
        let ready = json!({"ready": true});
        assert_eq!(led_to("shop-primary", "shop-2", &ready), Some(vec![2]));
        assert_eq!(led_to("shop-primary", "shop-2", &json!({})), Some(vec![2]));
        let not = json!({"ready": false});
        assert_eq!(led_to("shop-primary", "shop-2", &not), Some(vec![]));
        assert_eq!(led_to("shop-replica", "shop-2", &ready), None);
    }
}
