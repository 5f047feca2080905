//! Exchanges fault requests and fault state with the operator through a ConfigMap in its namespace.
//! If the ConfigMap is missing, operator faults are disabled.

use std::collections::BTreeMap;

use gameday::drill::OPERATOR;
use gameday::observed::{Agent, Instance};
use gameday::plan::is_of;
use jiff::SignedDuration;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::Api;
use kube::api::{Patch, PatchParams};
use manifests::OPERATOR_SERVICE_ACCOUNT;
use serde_json::json;
use wire::operator_fault::{ALLOWED, ASKED, CONFIG_MAP, TOLD};
use wire::{Injection, OperatorFault};

use crate::act::MANAGER;
use crate::context::Context;
use crate::error::ApiError;

/// The operator renews its Lease every two seconds. The margin covers clock skew between nodes.
const RENEWED_WITHIN: SignedDuration = SignedDuration::from_secs(30);

/// Whether the operator's Lease, in the controller's namespace, is held and recently renewed.
async fn leads(context: &Context) -> Result<bool, ApiError> {
    let leases: Api<Lease> = Api::namespaced(context.client.clone(), &context.namespace);
    let lease = leases.get_opt(OPERATOR_SERVICE_ACCOUNT).await;
    let lease = lease.map_err(ApiError::of("read", "Lease", OPERATOR_SERVICE_ACCOUNT))?;
    let lease = lease.and_then(|lease| lease.spec).unwrap_or_default();
    let is_held = lease
        .holder_identity
        .is_some_and(|holder| !holder.is_empty());
    let is_fresh =
        |renewed: &MicroTime| context.clock.now().duration_since(renewed.0) <= RENEWED_WITHIN;
    Ok(is_held && lease.renew_time.as_ref().is_some_and(is_fresh))
}

/// The operator's fault ConfigMap and leadership state.
#[derive(Default)]
pub(crate) struct Word {
    data: BTreeMap<String, String>,
    /// An operator is active and can repair clusters.
    pub(crate) leads: bool,
}

impl Word {
    pub(crate) async fn read(context: &Context) -> Result<Self, ApiError> {
        let maps: Api<ConfigMap> = Api::namespaced(context.client.clone(), &context.namespace);
        let map = maps.get_opt(CONFIG_MAP).await;
        let map = map.map_err(ApiError::of("read", "ConfigMap", CONFIG_MAP))?;
        Ok(Self {
            data: map.and_then(|map| map.data).unwrap_or_default(),
            leads: leads(context).await?,
        })
    }

    /// Returns the operator as a fault target, if this cluster's game days may target it.
    pub(crate) fn operator(&self, namespace: &str, cluster: &str) -> Option<Instance> {
        let cluster = format!("{namespace}/{cluster}");
        let mut allowed = self.data.get(ALLOWED)?.lines();
        let told = self.data.get(TOLD).map(|told| serde_json::from_str(told));
        allowed.any(|one| one == cluster).then(|| Instance {
            name: OPERATOR.to_owned(),
            pod: None,
            agent: match told {
                Some(Ok(faults)) => Agent::Says(faults),
                Some(Err(_)) | None => Agent::Silent,
            },
        })
    }

    /// Whether the current fault request belongs to the run with this UID.
    pub(crate) fn is_asked_by(&self, run: &str) -> bool {
        let asked = self.data.get(ASKED);
        let asked = asked.and_then(|asked| serde_json::from_str(asked).ok());
        asked.is_some_and(|asked: Injection<OperatorFault>| is_of(run, &asked.id))
    }
}

/// Sets the fault request, or withdraws it if `None`.
pub(crate) async fn ask(
    context: &Context,
    asked: Option<&Injection<OperatorFault>>,
) -> Result<(), ApiError> {
    let maps: Api<ConfigMap> = Api::namespaced(context.client.clone(), &context.namespace);
    let asked = asked.map(|asked| json!(asked).to_string());
    let by_us = PatchParams {
        field_manager: Some(MANAGER.to_owned()),
        ..PatchParams::default()
    };
    let patch = Patch::Merge(json!({"data": {ASKED: asked}}));
    let patched = maps.patch(CONFIG_MAP, &by_us, &patch).await.map(drop);
    patched.map_err(ApiError::of(
        "update the operator fault request in",
        "ConfigMap",
        CONFIG_MAP,
    ))
}
