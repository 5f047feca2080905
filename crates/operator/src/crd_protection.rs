//! Maintains the admission policy that protects the MySQLCluster CRD after an uninstallation.
//!
//! `kubectl delete --filename deploy/` deletes the policies in the manifests, so a second run could
//! delete the CRD and with it every database. This policy is not in the manifests. The CRD owns it,
//! so it is garbage collected when the CRD is deleted deliberately.

use std::time::Duration;

use api::MySQLCluster;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, CustomResourceExt, Resource};
use manifests::CRD_POLICY_NAME;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::context::Context;

const FIELD_MANAGER: &str = "katazuke-protection";
const CHECK_INTERVAL: Duration = Duration::from_mins(1);

/// Maintains the policy until the result is dropped. The task shares nothing with failover.
pub(crate) fn spawn(context: &Context) -> JoinSet<()> {
    let mut task = JoinSet::new();
    task.spawn(maintain(context.client.clone()));
    task
}

async fn maintain(client: Client) {
    let mut last_error = None;
    loop {
        let error = reconcile(&client).await.err().map(|it| it.to_string());
        if let Some(error) = &error
            && last_error.as_ref() != Some(error)
        {
            tracing::warn!(
                %error,
                policy = CRD_POLICY_NAME,
                "failed to maintain the ValidatingAdmissionPolicy that protects the MySQLCluster \
                 CRD after an uninstallation; check the operator's ClusterRole"
            );
        }
        last_error = error;
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

async fn reconcile(client: &Client) -> Result<(), kube::Error> {
    let crds = Api::<CustomResourceDefinition>::all(client.clone());
    let crd = crds.get_metadata(MySQLCluster::crd_name()).await?.metadata;
    let (Some(uid), None) = (crd.uid, crd.deletion_timestamp) else {
        return Ok(());
    };
    let owner = OwnerReference {
        api_version: CustomResourceDefinition::api_version(&()).into_owned(),
        kind: CustomResourceDefinition::kind(&()).into_owned(),
        name: MySQLCluster::crd_name().to_owned(),
        uid,
        ..OwnerReference::default()
    };
    let (policy, binding) = manifests::crd_protection_policy();
    apply_if_changed(client, policy, &owner).await?;
    apply_if_changed(client, binding, &owner).await
}

async fn apply_if_changed<K>(
    client: &Client,
    mut desired: K,
    owner: &OwnerReference,
) -> Result<(), kube::Error>
where
    K: Resource<DynamicType = ()> + Clone + std::fmt::Debug + Serialize + DeserializeOwned,
{
    desired.meta_mut().owner_references = Some(vec![owner.clone()]);
    let api = Api::<K>::all(client.clone());
    let params = PatchParams::apply(FIELD_MANAGER);
    let params = match api.get_opt(CRD_POLICY_NAME).await? {
        Some(live) if includes(&json!(live), &json!(desired)) => return Ok(()),
        Some(_) => params.force(),
        None => params,
    };
    api.patch(CRD_POLICY_NAME, &params, &Patch::Apply(&desired))
        .await?;
    tracing::info!(kind = %K::kind(&()), name = CRD_POLICY_NAME, "applied the CRD protection");
    Ok(())
}

/// Whether `live` has every value of `desired`. The API server adds defaults and metadata.
fn includes(live: &Value, desired: &Value) -> bool {
    match (live, desired) {
        (_, Value::Object(fields)) => fields.iter().all(|(key, it)| includes(&live[key], it)),
        (Value::Array(live), Value::Array(desired)) => {
            let mut pairs = live.iter().zip(desired);
            live.len() == desired.len() && pairs.all(|(live, desired)| includes(live, desired))
        }
        _ => live == desired,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_not_a_change_but_edits_are() {
        let desired = json!({"spec": {"rules": [{"resources": ["namespaces"]}]}});
        let live = |rules: Value| json!({"spec": {"matchPolicy": "Equivalent", "rules": rules}});
        let defaulted = live(json!([{"resources": ["namespaces"], "scope": "*"}]));
        assert!(includes(&defaulted, &desired));
        for rules in [json!([]), json!([{"resources": ["pods"]}]), Value::Null] {
            assert!(!includes(&live(rules), &desired));
        }
    }
}
