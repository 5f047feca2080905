//! Exchanges fault requests and fault state with the operator through a ConfigMap in its namespace.
//! If the ConfigMap is missing, operator faults are disabled.

use std::collections::BTreeMap;

use gameday::drill::OPERATOR_TARGET;
use gameday::observed::{AgentFaultStatus, ObservedInstance};
use gameday::plan::fault_belongs_to_run;
use jiff::SignedDuration;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::Api;
use kube::api::Patch;
use manifests::OPERATOR_SERVICE_ACCOUNT;
use serde_json::json;
use wire::operator_fault::{ALLOWED_KEY, CONFIG_MAP, REQUEST_KEY, STATUS_KEY};
use wire::{FaultInjection, OperatorFault};

use crate::act::patch_params;
use crate::context::Context;
use crate::error::ApiError;

/// The operator renews its Lease every two seconds. The margin covers clock skew between nodes.
const MAX_LEASE_AGE: SignedDuration = SignedDuration::from_secs(30);

/// Whether the operator's Lease, in the controller's namespace, is held and recently renewed.
async fn has_active_leader(context: &Context) -> Result<bool, ApiError> {
    let lease = context
        .read::<Lease>(&context.namespace, OPERATOR_SERVICE_ACCOUNT)
        .await?;
    let lease = lease.and_then(|lease| lease.spec).unwrap_or_default();
    let is_held = lease
        .holder_identity
        .is_some_and(|holder| !holder.is_empty());
    let is_fresh =
        |renewed: &MicroTime| context.clock.now().duration_since(renewed.0) <= MAX_LEASE_AGE;
    Ok(is_held && lease.renew_time.as_ref().is_some_and(is_fresh))
}

#[derive(Default)]
pub(crate) struct OperatorFaultState {
    data: BTreeMap<String, String>,
    /// An operator is active and can repair clusters.
    pub(crate) has_leader: bool,
}

impl OperatorFaultState {
    pub(crate) async fn read(context: &Context) -> Result<Self, ApiError> {
        let map = context
            .read::<ConfigMap>(&context.namespace, CONFIG_MAP)
            .await?;
        Ok(Self {
            data: map.and_then(|map| map.data).unwrap_or_default(),
            has_leader: has_active_leader(context).await?,
        })
    }

    /// Returns the operator as a fault target, if this cluster's game days may target it.
    pub(crate) fn fault_target(&self, namespace: &str, cluster: &str) -> Option<ObservedInstance> {
        let cluster = format!("{namespace}/{cluster}");
        let mut allowed = self.data.get(ALLOWED_KEY)?.lines();
        if !allowed.any(|entry| entry == cluster) {
            return None;
        }
        let reported = self.data.get(STATUS_KEY);
        let faults = reported.and_then(|text| serde_json::from_str(text).ok());
        Some(ObservedInstance {
            name: OPERATOR_TARGET.to_owned(),
            pod: None,
            agent: faults.map_or(AgentFaultStatus::Unreachable, AgentFaultStatus::Reachable),
        })
    }

    /// Whether the current fault request belongs to the run with this UID.
    pub(crate) fn is_requested_by(&self, run: &str) -> bool {
        let request = self
            .data
            .get(REQUEST_KEY)
            .and_then(|request| serde_json::from_str(request).ok());
        request.is_some_and(|request: FaultInjection<OperatorFault>| {
            fault_belongs_to_run(run, &request.id)
        })
    }
}

/// Sets the fault request, or withdraws it if `None`.
pub(crate) async fn set_fault_request(
    context: &Context,
    request: Option<&FaultInjection<OperatorFault>>,
) -> Result<(), ApiError> {
    let maps: Api<ConfigMap> = Api::namespaced(context.client.clone(), &context.namespace);
    let request = request.map(|request| json!(request).to_string());
    let patch = Patch::Merge(json!({"data": {REQUEST_KEY: request}}));
    maps.patch(CONFIG_MAP, &patch_params(), &patch)
        .await
        .map(drop)
        .map_err(ApiError::wrap(
            "update the operator fault request in",
            "ConfigMap",
            CONFIG_MAP,
        ))
}
