//! Fallback routing for when the Kubernetes EndpointSlice controller is down or lagging, for
//! example after an API server outage.
//!
//! The operator writes its own EndpointSlice, which that controller ignores and kube-proxy merges
//! with the others. It lists only a Pod that already matches the Service's selector.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ObjectReference, Pod, PodStatus, Service};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointConditions, EndpointSlice};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::Patch;
use kube::{Api, Client, ResourceExt};
use leader::api_error::ApiStatus;
use manifests::{FieldManager, labels};
use tokio::time::Instant;

use crate::k8s::params::{delete_if_same_uid, patch_params};
use crate::k8s::write_limits::{ObjectPath, WriteRateLimiter};

const SERVICE_NAME_LABEL: &str = "kubernetes.io/service-name";
/// Names the controller of an EndpointSlice (Kubernetes docs, EndpointSlices, "Management").
const MANAGED_BY_LABEL: &str = "endpointslice.kubernetes.io/managed-by";

#[derive(Debug, thiserror::Error)]
pub(crate) enum EndpointSliceError {
    #[error("failed to update the endpoints of Service {service}: {n}", n = crate::k8s::api_error::api_error_message(source))]
    Api {
        service: String,
        source: kube::Error,
    },
    /// The Pod does not match the selector, so Kubernetes would not route to it either.
    #[error(
        "the selector of Service {service} does not match the Pod; check whether the selector \
         or the Pod's labels were modified"
    )]
    SelectorMismatch { service: String },
    #[error(
        "updates of EndpointSlice {slice} are delayed because it was written too often in the \
         last minute; check which controller modifies it: kubectl -n {namespace} get \
         endpointslice {slice} --show-managed-fields -o yaml"
    )]
    RateLimited { namespace: String, slice: String },
}

pub(crate) struct FallbackEndpointSlice<'a> {
    pub(crate) client: &'a Client,
    pub(crate) writes: &'a WriteRateLimiter,
    pub(crate) namespace: &'a str,
    pub(crate) service: &'a str,
}

pub(crate) fn belongs_to_service(slice: &EndpointSlice, service: &str) -> bool {
    let label = slice.labels().get(SERVICE_NAME_LABEL);
    label.is_some_and(|label| label == service)
}

pub(crate) fn is_fallback_slice(slice: &EndpointSlice) -> bool {
    let manager = slice.labels().get(MANAGED_BY_LABEL);
    manager.is_some_and(|manager| manager == labels::KATAZUKE)
}

impl FallbackEndpointSlice<'_> {
    /// Routes the Service to the Pod with this UID. Returns false if nothing was written: the
    /// Service or Pod is gone, the Pod has no IP address, or the slice is already up to date.
    pub(crate) async fn route_to_pod(
        &self,
        pod: &str,
        uid: &str,
    ) -> Result<bool, EndpointSliceError> {
        let services: Api<Service> = Api::namespaced(self.client.clone(), self.namespace);
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), self.namespace);
        let failed = |error| self.api_error(error);
        let service = services.get_opt(self.service).await.map_err(failed)?;
        let pod = pods.get_opt(pod).await.map_err(failed)?;
        let pod = pod.filter(|pod| pod.uid().as_deref() == Some(uid));
        let (Some(service), Some(pod)) = (service, pod) else {
            return Ok(false);
        };
        if !selector_matches(&service, pod.labels()) {
            let service = self.service.to_owned();
            return Err(EndpointSliceError::SelectorMismatch { service });
        }
        let name = self.name();
        let Some(slice) = build_slice(&name, &service, &pod) else {
            return Ok(false);
        };
        // Read from the API server, because the cache may be stale.
        let found = self.slice_api().get_opt(&name).await.map_err(failed)?;
        if found.is_some_and(|found| addresses(&found).eq(addresses(&slice))) {
            return Ok(false);
        }
        let object = ObjectPath::from_object(&slice);
        if self.writes.write_delay(&object, Instant::now()).is_some() {
            let namespace = object.namespace;
            let slice = object.name;
            return Err(EndpointSliceError::RateLimited { namespace, slice });
        }
        let params = patch_params(FieldManager::Routing);
        let patch = Patch::Apply(&slice);
        self.slice_api()
            .patch(&name, &params, &patch)
            .await
            .map_err(failed)?;
        Ok(true)
    }

    /// Returns whether the slice existed.
    pub(crate) async fn delete(&self) -> Result<bool, EndpointSliceError> {
        let slices = self.slice_api();
        let failed = |error| self.api_error(error);
        let found = slices.get_opt(&self.name()).await.map_err(failed)?;
        let Some(found) = found.filter(is_fallback_slice) else {
            return Ok(false);
        };
        let params = delete_if_same_uid(&found);
        match slices.delete(&self.name(), &params).await {
            Ok(_) => Ok(true),
            Err(error) if error.is_not_found() => Ok(false),
            Err(error) => Err(failed(error)),
        }
    }

    fn name(&self) -> String {
        format!("{}-{}", self.service, labels::KATAZUKE)
    }

    fn slice_api(&self) -> Api<EndpointSlice> {
        Api::namespaced(self.client.clone(), self.namespace)
    }

    fn api_error(&self, source: kube::Error) -> EndpointSliceError {
        let service = self.service.to_owned();
        EndpointSliceError::Api { service, source }
    }
}

fn addresses(slice: &EndpointSlice) -> impl Iterator<Item = &String> {
    let endpoints = slice.endpoints.iter().flatten();
    endpoints.flat_map(|endpoint| &endpoint.addresses)
}

/// A Service without a selector has manually managed endpoints and matches no Pod.
fn selector_matches(service: &Service, labels: &BTreeMap<String, String>) -> bool {
    let selector = service
        .spec
        .as_ref()
        .and_then(|spec| spec.selector.as_ref());
    selector.is_some_and(|selector| {
        !selector.is_empty()
            && selector
                .iter()
                .all(|(key, value)| labels.get(key) == Some(value))
    })
}

fn ip_family(address: &str) -> &'static str {
    if address.contains(':') {
        "IPv6"
    } else {
        "IPv4"
    }
}

/// Prefers the Service's primary IP family, which can differ from that of a dual-stack Pod.
fn pod_address<'a>(service: &Service, status: &'a PodStatus) -> Option<&'a String> {
    let spec = service.spec.as_ref();
    let family = spec.and_then(|spec| spec.ip_families.as_ref()?.first());
    let mut addresses = status.pod_ips.iter().flatten().map(|address| &address.ip);
    addresses
        .find(|address| family.is_some_and(|family| family == ip_family(address)))
        .or(status.pod_ip.as_ref())
}

/// Copies the Service's labels, so that the watch finds the slice, and its owner, so that it is
/// garbage collected. Returns `None` if the Pod has no IP address.
fn build_slice(name: &str, service: &Service, pod: &Pod) -> Option<EndpointSlice> {
    let status = pod.status.as_ref()?;
    let address = pod_address(service, status)?.clone();
    let mut all = service.labels().clone();
    all.insert(SERVICE_NAME_LABEL.to_owned(), service.name_any());
    all.insert(MANAGED_BY_LABEL.to_owned(), labels::KATAZUKE.to_owned());
    let mut is_ready = status
        .conditions
        .iter()
        .flatten()
        .filter(|it| it.type_ == "Ready" && it.status == "True");
    let endpoint = Endpoint {
        addresses: vec![address.clone()],
        // Matches what Kubernetes writes for a Service with `publishNotReadyAddresses`.
        conditions: Some(EndpointConditions {
            ready: Some(true),
            serving: Some(is_ready.next().is_some()),
            terminating: Some(pod.metadata.deletion_timestamp.is_some()),
        }),
        node_name: pod.spec.as_ref().and_then(|spec| spec.node_name.clone()),
        target_ref: Some(ObjectReference {
            kind: Some("Pod".to_owned()),
            namespace: pod.namespace(),
            name: pod.metadata.name.clone(),
            uid: pod.uid(),
            ..ObjectReference::default()
        }),
        ..Endpoint::default()
    };
    Some(EndpointSlice {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            namespace: service.namespace(),
            labels: Some(all),
            owner_references: service.metadata.owner_references.clone(),
            ..ObjectMeta::default()
        },
        address_type: ip_family(&address).to_owned(),
        endpoints: Some(vec![endpoint]),
        ports: Some(vec![manifests::endpoint_port()]),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    #[test]
    fn requires_matching_nonempty_selector() {
        let labels = BTreeMap::from([("role".to_owned(), "primary".to_owned())]);
        let selects = |selector: Value| {
            let service = json!({"spec": {"selector": selector}});
            selector_matches(&from_value(service).unwrap(), &labels)
        };
        assert!(selects(json!({"role": "primary"})));
        assert!(!selects(json!({"role": "primary", "track": "blue"})));
        assert!(!selects(json!({})));
        assert!(!selects(Value::Null));
    }

    #[test]
    fn endpoint_has_node_name_and_ip_family_of_service() {
        let service = from_value(json!({"spec": {"ipFamilies": ["IPv6"]}})).unwrap();
        let pod = json!({
            "spec": {"nodeName": "node-1", "containers": []},
            "status": {"podIP": "10.0.0.2", "podIPs": [{"ip": "10.0.0.2"}, {"ip": "fd00::2"}]},
        });
        let slice = build_slice("ours", &service, &from_value(pod).unwrap()).unwrap();
        assert_eq!(slice.address_type, "IPv6");
        let endpoint = &slice.endpoints.unwrap()[0];
        assert_eq!(endpoint.addresses, ["fd00::2"]);
        assert_eq!(endpoint.node_name.as_deref(), Some("node-1"));
    }

    #[test]
    fn address_type_matches_pod_ip() {
        let slice_for = |address: Value| {
            let service: Service =
                from_value(json!({"metadata": {"name": "shop-primary"}})).unwrap();
            let pod = json!({"metadata": {"name": "shop-1"}, "status": {"podIP": address}});
            build_slice("ours", &service, &from_value(pod).unwrap())
        };
        assert_eq!(slice_for(json!("10.0.0.2")).unwrap().address_type, "IPv4");
        let ipv6 = slice_for(json!("fd00::2")).unwrap();
        assert_eq!(ipv6.address_type, "IPv6");
        assert!(is_fallback_slice(&ipv6) && belongs_to_service(&ipv6, "shop-primary"));
        assert!(slice_for(Value::Null).is_none());
    }
}
