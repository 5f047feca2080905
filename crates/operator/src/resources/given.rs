//! An application Secret provided by the user, for example through GitOps or a secrets operator.
//! Pods mount it by name, so it is used as is. The operator does not own, relabel or delete it, and
//! at most adds `ca.crt`.

use std::sync::Arc;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use manifests::{FieldManager, labels};
use serde_json::json;
use wire::layout;

use super::application;
use super::error::ReconcileError;
use super::secrets::text;

/// Whether the Secret was not created for any MySQLCluster.
pub(super) fn is_given(secret: &Secret) -> bool {
    match controller(secret) {
        Some(kind) => kind != api::KIND,
        None => {
            secret.labels().get(labels::MANAGED_BY).map(String::as_str) != Some(labels::KATAZUKE)
        }
    }
}

/// Validates the Secret and sets `ca.crt`, unless the user set that key or the Secret is immutable
/// or has a controller.
pub(super) async fn take(
    client: &Client,
    secret: Arc<Secret>,
    trust: &str,
) -> Result<(), ReconcileError> {
    match application::check(&secret) {
        Err(ReconcileError::Lacks { secret, keys, .. }) => {
            return Err(ReconcileError::GivenLacks { secret, keys });
        }
        checked => checked?,
    }
    let there = text(&secret, layout::TLS_CA);
    let ours = FieldManager::Secrets.name();
    let mut managers = secret.managed_fields().iter();
    let is_ours = managers.any(|entry| entry.manager.as_deref() == Some(ours));
    let is_theirs = (there.is_some() && !is_ours)
        || controller(&secret).is_some()
        || secret.immutable == Some(true);
    if is_theirs || there.as_deref() == Some(trust) {
        return Ok(());
    }
    let name = secret.name_any();
    let api: Api<Secret> = Api::namespaced(client.clone(), &secret.namespace().unwrap_or_default());
    let wanted = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": name, "uid": secret.uid()},
        "data": {layout::TLS_CA: ByteString(trust.as_bytes().to_vec())},
    });
    let params = PatchParams::apply(ours);
    match api.patch(&name, &params, &Patch::Apply(&wanted)).await {
        Ok(_) => Ok(()),
        Err(source) => Err(ReconcileError::Api {
            verb: "add ca.crt to",
            kind: "Secret",
            name,
            source: Box::new(source),
        }),
    }
}

/// Returns the kind of the Secret's controller.
fn controller(secret: &Secret) -> Option<&str> {
    let mut owners = secret.owner_references().iter();
    let owner = owners.find(|owner| owner.controller == Some(true))?;
    Some(owner.kind.as_str())
}
