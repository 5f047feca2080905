//! Polls the ConfigMap in which game days request operator faults, and reports the fault status
//! there. Only the leader does this, and only for clusters on the allowlist.

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use katazuke_core::Situation;
use kube::api::{DeleteParams, Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::json;
use wire::operator_fault::{ALLOWED, ASKED, CONFIG_MAP, TOLD};
use wire::{Injection, OperatorFault};

use super::Breaker;
use crate::context::Context;

const LOOK: Duration = Duration::from_secs(1);
const MANAGER: &str = "katazuke/game-days";

/// Polls until the process exits. If fault injection is disabled, deletes any ConfigMap left by an
/// earlier operator and returns.
pub(crate) async fn listen(context: Arc<Context>, namespace: String, breaker: Option<Breaker>) {
    let maps: Api<ConfigMap> = Api::namespaced(context.client.clone(), &namespace);
    loop {
        tokio::time::sleep(LOOK).await;
        let is_broken = breaker.as_ref().is_some_and(|it| it.present().is_some());
        context.metrics.broken_on_purpose.set(is_broken.into());
        if context.term.check().is_err() {
            continue;
        }
        let heard = match &breaker {
            Some(breaker) => hear(&context, &maps, breaker).await,
            None => match withdraw(&maps).await {
                Ok(()) => return,
                withdrawn => withdrawn,
            },
        };
        if let Err(error) = heard {
            tracing::warn!(%error, "failed to sync the game day fault ConfigMap");
        }
    }
}

async fn withdraw(maps: &Api<ConfigMap>) -> Result<(), kube::Error> {
    if maps.get_opt(CONFIG_MAP).await?.is_some() {
        maps.delete(CONFIG_MAP, &DeleteParams::default()).await?;
    }
    Ok(())
}

async fn hear(
    context: &Context,
    maps: &Api<ConfigMap>,
    breaker: &Breaker,
) -> Result<(), kube::Error> {
    let map = maps.get_opt(CONFIG_MAP).await?;
    let data = map.and_then(|map| map.data).unwrap_or_default();
    let asked = data.get(ASKED);
    let asked: Option<Injection<OperatorFault>> =
        asked.and_then(|asked| serde_json::from_str(asked).ok());
    let whose = asked.as_ref().map(|asked| asked.cluster_uid.clone());
    let asked = asked.filter(|asked| is_allowed(context, breaker, asked));
    breaker.heed(asked, needed(context, whose.as_deref()));

    let allowed = breaker.allowed.0.iter().map(|key| format!("{key}\n"));
    let (allowed, told): (String, _) = (allowed.collect(), json!(breaker.tell()).to_string());
    if data.get(ALLOWED) == Some(&allowed) && data.get(TOLD) == Some(&told) {
        return Ok(());
    }
    let map = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": CONFIG_MAP},
        "data": {ALLOWED: allowed, TOLD: told},
    });
    let by_us = PatchParams::apply(MANAGER);
    maps.patch(CONFIG_MAP, &by_us, &Patch::Apply(map)).await?;
    Ok(())
}

fn is_allowed(context: &Context, breaker: &Breaker, asked: &Injection<OperatorFault>) -> bool {
    breaker.allowed.0.iter().any(|key| {
        let cluster = context.caches.clusters.get(key, &key.name);
        cluster.is_some_and(|cluster| cluster.uid().as_ref() == Some(&asked.cluster_uid))
    })
}

/// Describes the first cluster that currently needs the operator. The cluster that requested the
/// fault is exempt, because its game day disrupts it on purpose.
fn needed(context: &Context, whose: Option<&str>) -> Option<String> {
    let clusters = context.caches.clusters.keys().into_iter().filter(|key| {
        let cluster = context.caches.clusters.get(key, &key.name);
        let uid = cluster.and_then(|cluster| cluster.uid());
        whose.is_none() || uid.as_deref() != whose
    });
    let mut needs = clusters.filter_map(|key| match context.explanations.situation(&key) {
        Some(situation) if is_at_rest(situation) => None,
        Some(situation) => Some(format!(
            "MySQLCluster {key} is {situation} and needs the operator"
        )),
        None => Some(format!(
            "the operator has not reconciled MySQLCluster {key} yet"
        )),
    });
    needs.next()
}

/// Whether two minutes without an operator are harmless: no primary change is in progress, no
/// writes are blocked and no user decision is pending.
const fn is_at_rest(situation: Situation) -> bool {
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
        compat::assert_lines("kubernetes/fault-field-manager.txt", [super::MANAGER]);
    }
}
