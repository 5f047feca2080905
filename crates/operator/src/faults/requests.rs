//! Polls the ConfigMap in which game days request operator faults, and reports the fault status
//! there. Only the leader does this, and only for clusters on the allowlist.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use katazuke_core::Situation;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::json;
use wire::operator_fault::{ALLOWED_KEY, CONFIG_MAP, REQUEST_KEY, STATUS_KEY};
use wire::{FaultInjection, OperatorFault};

use super::FaultInjector;
use crate::context::Context;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const FIELD_MANAGER: &str = "katazuke/game-days";

/// Polls until the process exits. If fault injection is disabled, deletes any ConfigMap left by an
/// earlier operator and returns.
pub(crate) async fn poll_fault_requests(
    context: Arc<Context>,
    namespace: String,
    injector: Option<FaultInjector>,
) {
    let maps: Api<ConfigMap> = Api::namespaced(context.client.clone(), &namespace);
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let is_fault_active = injector
            .as_ref()
            .is_some_and(|it| it.active_fault().is_some());
        context.metrics.fault_injected.set(is_fault_active.into());
        if context.term.check().is_err() {
            continue;
        }
        let synced = match &injector {
            Some(injector) => sync_config_map(&context, &maps, injector).await,
            None => match delete_config_map(&maps).await {
                Ok(()) => return,
                deleted => deleted,
            },
        };
        if let Err(error) = synced {
            tracing::warn!(%error, "failed to sync the game day fault ConfigMap");
        }
    }
}

async fn delete_config_map(maps: &Api<ConfigMap>) -> Result<(), kube::Error> {
    if maps.get_opt(CONFIG_MAP).await?.is_some() {
        maps.delete(CONFIG_MAP, &DeleteParams::default()).await?;
    }
    Ok(())
}

async fn sync_config_map(
    context: &Context,
    maps: &Api<ConfigMap>,
    injector: &FaultInjector,
) -> Result<(), kube::Error> {
    let map = maps.get_opt(CONFIG_MAP).await?;
    let data = map.and_then(|map| map.data).unwrap_or_default();
    let requested: Option<FaultInjection<OperatorFault>> = data
        .get(REQUEST_KEY)
        .and_then(|requested| serde_json::from_str(requested).ok());
    let requester_uid = requested
        .as_ref()
        .map(|requested| requested.cluster_uid.clone());
    let requested = requested.filter(|requested| is_allowed(context, injector, requested));
    injector.sync_request(
        requested,
        fault_blocked_reason(context, requester_uid.as_deref()),
    );

    let allowed = injector.allowed.0.iter().map(|key| format!("{key}\n"));
    let (allowed, fault_status): (String, _) =
        (allowed.collect(), json!(injector.status()).to_string());
    if data.get(ALLOWED_KEY) == Some(&allowed) && data.get(STATUS_KEY) == Some(&fault_status) {
        return Ok(());
    }
    let map = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": CONFIG_MAP},
        "data": {ALLOWED_KEY: allowed, STATUS_KEY: fault_status},
    });
    let params = PatchParams::apply(FIELD_MANAGER);
    maps.patch(CONFIG_MAP, &params, &Patch::Apply(map)).await?;
    Ok(())
}

fn is_allowed(
    context: &Context,
    injector: &FaultInjector,
    requested: &FaultInjection<OperatorFault>,
) -> bool {
    injector.allowed.0.iter().any(|key| {
        let cluster = context.caches.cluster(key);
        cluster.is_some_and(|cluster| cluster.uid().as_ref() == Some(&requested.cluster_uid))
    })
}

/// Describes the first cluster that currently needs the operator. The cluster that requested the
/// fault is exempt, because its game day disrupts it on purpose.
fn fault_blocked_reason(context: &Context, requester_uid: Option<&str>) -> Option<String> {
    let clusters = context.caches.clusters.keys().into_iter().filter(|key| {
        let cluster = context.caches.cluster(key);
        let uid = cluster.and_then(|cluster| cluster.uid());
        requester_uid.is_none() || uid.as_deref() != requester_uid
    });
    let mut reasons = clusters.filter_map(|key| match context.explanations.situation(&key) {
        Some(situation) if tolerates_operator_outage(situation) => None,
        Some(situation) => Some(format!(
            "MySQLCluster {key} is {situation} and needs the operator"
        )),
        None => Some(format!(
            "the operator has not reconciled MySQLCluster {key} yet"
        )),
    });
    reasons.next()
}

/// Whether two minutes without an operator are harmless: no primary change is in progress, no
/// writes are blocked and no user decision is pending.
const fn tolerates_operator_outage(situation: Situation) -> bool {
    match situation {
        Situation::Deleting
        | Situation::StatusBehind
        | Situation::Paused
        | Situation::Offline
        | Situation::Bootstrapping
        | Situation::Degraded
        | Situation::Healthy => true,
        Situation::FailingOver
        | Situation::SwitchingOver
        | Situation::Promoting
        | Situation::Diverged
        | Situation::AckedDataMissing
        | Situation::AckedDataUncertain
        | Situation::ApplierBroken
        | Situation::Blocked
        | Situation::PrimaryUnclear
        | Situation::Resuming
        | Situation::Opening
        | Situation::DiskFull
        | Situation::WritesWaiting
        | Situation::Unprotected => false,
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn field_manager_matches_baseline() {
        compat::assert_lines("kubernetes/fault-field-manager.txt", [super::FIELD_MANAGER]);
    }
}
