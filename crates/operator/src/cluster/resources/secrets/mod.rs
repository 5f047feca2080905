//! The CA Secret and the application Secret, which are created once and then only repaired. If
//! creation races with another operator, the stored Secret wins, so both use the same CA. Secrets
//! of other clusters are neither used nor overwritten. Contents must not be logged.

pub(crate) mod application;
pub(crate) mod user_provided;

use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Client, ResourceExt};
use manifests::{
    AppCredentials, FieldManager, KeyPair, ValidatedCluster, app_secret, ca_secret, names,
};
use serde_json::json;
use time::OffsetDateTime;
use wire::layout;

use super::error::ReconcileError;
use super::fetch::OwnedObjects;
use super::repair::SecretData;
use super::{ResourceReconciler, ValidatedSpec};
use crate::cluster::pvc_usage::own_and_adopted_uids;
use crate::context::{Caches, object_reference};
use crate::events::{ClusterEvent, EventReason};
use crate::k8s::cache::ClusterKey;
use crate::k8s::ownership::orphan_cluster_uid;
use crate::pki::{self, CertificateAndKey};

/// Name of the application's account and of the database that it owns.
const DEFAULT_APP_NAME: &str = "app";

/// The last valid contents of both Secrets. Kept only in memory, so keys can be restored only if
/// they are removed while this process is running.
#[derive(Default)]
pub(super) struct LastKnownSecrets {
    ca: Option<CertificateAndKey>,
    application: Option<AppCredentials>,
}

/// Returns the cluster's CA from the Secret cache.
pub(super) fn cached_ca(caches: &Caches, key: &ClusterKey, uid: &str) -> Option<CertificateAndKey> {
    let secret = caches.secrets.get(key, &names::ca_secret(&key.name))?;
    let secret = check_ownership(&secret, &[uid]).ok()?;
    certificate_and_key(secret)
}

impl ResourceReconciler {
    /// Returns the CA. Generates one if it is missing or unrecoverable, because a restarted
    /// operator could not otherwise connect to any agent. A usable CA is returned even if repairing
    /// its Secret's metadata fails.
    pub(super) async fn reconcile_ca(
        &mut self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
        objects: &OwnedObjects,
        now: OffsetDateTime,
    ) -> (Option<CertificateAndKey>, Result<(), ReconcileError>) {
        let cluster = &valid_spec.cluster;
        let name = names::ca_secret(&cluster.name);
        let generated = || {
            pki::generate_ca(&cluster.name, now).map_err(|source| ReconcileError::Certificate {
                secret: name.clone(),
                source,
            })
        };
        let Some(stored) = objects.secret(&name) else {
            let generated = match generated() {
                Ok(generated) => ca_secret(cluster, &key_pair(&generated, &generated.certificate)),
                Err(error) => return (None, Err(error)),
            };
            return match create_or_get(&self.context.client, resource, generated).await {
                Ok(created) => {
                    self.last_known_secrets.ca = certificate_and_key(&created);
                    (certificate_and_key(&created), Ok(()))
                }
                Err(error) => (None, Err(error)),
            };
        };
        if let Err(error) = check_ownership(&stored, &own_and_adopted_uids(resource)) {
            return (None, Err(error));
        }
        if let Some(pair) = certificate_and_key(&stored).filter(pki::can_sign) {
            self.last_known_secrets.ca = Some(pair.clone());
            let no_data = SecretData::new();
            let repaired = self.repair_secret(resource, valid_spec, (&stored, &no_data));
            return (Some(pair), repaired.await);
        }
        let pair = match self
            .last_known_secrets
            .ca
            .clone()
            .map_or_else(generated, Ok)
        {
            Ok(pair) => pair,
            Err(error) => return (None, Err(error)),
        };
        let data = ca_secret(cluster, &key_pair(&pair, &pair.certificate))
            .data
            .unwrap_or_default();
        // A CA must be stored before it signs anything.
        match self
            .repair_secret(resource, valid_spec, (&stored, &data))
            .await
        {
            Ok(()) => (Some(pair), Ok(())),
            Err(error) => (None, Err(error)),
        }
    }

    /// Creates the application Secret unless it exists or the user provided one. The user may edit
    /// every key except `ca.crt`. Missing keys are restored if their values are known.
    pub(super) async fn reconcile_app_secret(
        &mut self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
        objects: &OwnedObjects,
        ca_certificate: &str,
    ) -> Result<(), ReconcileError> {
        let client = self.context.client.clone();
        let cluster = &valid_spec.cluster;
        let name = names::app_secret(&cluster.name);
        // The cache has only labeled objects.
        let stored = match objects.secret(&name) {
            Some(stored) => Some(stored),
            None => fetch_secret(&client, cluster, &name).await?,
        };
        let Some(stored) = stored else {
            let credentials = AppCredentials {
                user: DEFAULT_APP_NAME.to_owned(),
                password: crate::password::generate(),
                database: DEFAULT_APP_NAME.to_owned(),
            };
            let generated = app_secret(cluster, &credentials, ca_certificate);
            let generated = create_or_get(&client, resource, generated).await?;
            self.last_known_secrets.application = application::credentials(&generated);
            return application::validate_secret(&generated);
        };
        if user_provided::is_user_provided(&stored) {
            return user_provided::validate_and_add_ca(&client, stored, ca_certificate).await;
        }
        check_ownership(&stored, &own_and_adopted_uids(resource))?;
        let missing = application::restorable_keys(
            cluster,
            &stored,
            self.last_known_secrets.application.as_ref(),
        );
        self.repair_secret(resource, valid_spec, (&stored, &missing))
            .await?;
        let trusted = secret_value(&stored, layout::TLS_CA);
        if trusted.as_deref() != Some(ca_certificate) {
            patch_ca_certificate(&client, cluster, ca_certificate).await?;
            if trusted.is_some() {
                let note = format!(
                    "Updated ca.crt in Secret {} to the current CAs of cluster {}. Clients that \
                     verify server certificates must reload it.",
                    stored.name_any(),
                    cluster.name
                );
                let event = ClusterEvent::new(EventReason::CertificateRenewed, note);
                self.context
                    .events
                    .publish(&object_reference(resource), event);
            }
        }
        let mut repaired = (*stored).clone();
        repaired.data.get_or_insert_default().extend(missing);
        application::validate_secret(&repaired)?;
        self.last_known_secrets.application = application::credentials(&repaired);
        Ok(())
    }
}

/// Fails if the CA certificate has expired or cannot be parsed.
pub(super) fn check_ca_expiry(
    ca: &CertificateAndKey,
    cluster: &ValidatedCluster,
    now: OffsetDateTime,
) -> Result<(), ReconcileError> {
    let secret = names::ca_secret(&cluster.name);
    match pki::expired_at(&ca.certificate, now) {
        Ok(None) => Ok(()),
        Ok(Some(since)) => Err(ReconcileError::CaExpired {
            secret,
            namespace: cluster.namespace.clone(),
            since,
        }),
        Err(source) => Err(ReconcileError::Certificate { secret, source }),
    }
}

/// Patches only `ca.crt`, because the user may have edited the other keys.
async fn patch_ca_certificate(
    client: &Client,
    cluster: &ValidatedCluster,
    ca_certificate: &str,
) -> Result<(), ReconcileError> {
    let name = names::app_secret(&cluster.name);
    let api: Api<Secret> = Api::namespaced(client.clone(), &cluster.namespace);
    let patch = json!({"data": {layout::TLS_CA: ByteString(ca_certificate.as_bytes().to_vec())}});
    let params = PatchParams {
        field_manager: Some(FieldManager::Secrets.name().to_owned()),
        ..PatchParams::default()
    };
    match api.patch(&name, &params, &Patch::Merge(patch)).await {
        Ok(_) => Ok(()),
        Err(source) => Err(ReconcileError::Api {
            verb: "update",
            kind: "Secret",
            name,
            source: Box::new(source),
        }),
    }
}

/// Reads a Secret from the API server.
pub(super) async fn fetch_secret(
    client: &Client,
    cluster: &ValidatedCluster,
    name: &str,
) -> Result<Option<Arc<Secret>>, ReconcileError> {
    let api: Api<Secret> = Api::namespaced(client.clone(), &cluster.namespace);
    let read = api.get_opt(name).await;
    read.map(|secret| secret.map(Arc::new))
        .map_err(|source| ReconcileError::Api {
            verb: "read",
            kind: "Secret",
            name: name.to_owned(),
            source: Box::new(source),
        })
}

/// Accepts a Secret only if this cluster or the adopted one created it. Any other Secret has a key
/// known to a third party, or serves another purpose. A Secret without a controller is identified
/// by its cluster UID label.
pub(super) fn check_ownership<'a>(
    secret: &'a Secret,
    uids: &[&str],
) -> Result<&'a Secret, ReconcileError> {
    let name = secret.name_any();
    let mut owners = secret.owner_references().iter();
    if let Some(owner) = owners.find(|owner| owner.controller == Some(true)) {
        return if uids.first() == Some(&owner.uid.as_str()) {
            Ok(secret)
        } else {
            Err(ReconcileError::ForeignOwner {
                kind: "Secret",
                name,
                owner: format!("{} {} ({})", owner.kind, owner.name, owner.uid),
            })
        };
    }
    match orphan_cluster_uid(secret) {
        Some(creator_uid) if uids.contains(&creator_uid) => Ok(secret),
        creator_uid => Err(ReconcileError::UnownedSecret {
            name,
            namespace: secret.namespace().unwrap_or_default(),
            creator_uid: creator_uid.map(str::to_owned),
        }),
    }
}

/// Creates a Secret, or returns the existing one.
async fn create_or_get(
    client: &Client,
    resource: &MySQLCluster,
    desired: Secret,
) -> Result<Secret, ReconcileError> {
    let name = desired.name_any();
    let api: Api<Secret> =
        Api::namespaced(client.clone(), &desired.namespace().unwrap_or_default());
    let to_error = |verb: &'static str, source: kube::Error| ReconcileError::Api {
        verb,
        kind: "Secret",
        name: name.clone(),
        source: Box::new(source),
    };
    let params = PostParams {
        field_manager: Some(FieldManager::Secrets.name().to_owned()),
        ..PostParams::default()
    };
    match api.create(&params, &desired).await {
        Ok(created) => Ok(created),
        Err(kube::Error::Api(status)) if status.reason == "AlreadyExists" => {
            let existing = api
                .get(&name)
                .await
                .map_err(|source| to_error("read", source))?;
            check_ownership(&existing, &own_and_adopted_uids(resource))?;
            Ok(existing)
        }
        Err(source) => Err(to_error("create", source)),
    }
}

pub(super) fn key_pair(pair: &CertificateAndKey, ca_certificate: &str) -> KeyPair {
    KeyPair {
        certificate: pair.certificate.clone(),
        key: pair.key.clone(),
        trust_bundle: ca_certificate.to_owned(),
    }
}

pub(super) fn certificate_and_key(secret: &Secret) -> Option<CertificateAndKey> {
    Some(CertificateAndKey {
        certificate: secret_value(secret, layout::TLS_CERT)?,
        key: secret_value(secret, layout::TLS_KEY)?,
    })
}

pub(super) fn secret_value(secret: &Secret, key: &str) -> Option<String> {
    let bytes = secret.data.as_ref()?.get(key)?;
    String::from_utf8(bytes.0.clone())
        .ok()
        .filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(creator_uid: Option<&str>, owners: &serde_json::Value) -> Secret {
        let label =
            creator_uid.map(|creator_uid| json!({manifests::labels::CLUSTER_UID: creator_uid}));
        serde_json::from_value(json!({"metadata": {
            "name": "shop-ca", "namespace": "db", "ownerReferences": owners, "labels": label,
        }}))
        .unwrap()
    }

    #[test]
    fn accepts_only_secrets_of_this_or_adopted_cluster() {
        let owner = |uid: &str, controller: bool| json!({"apiVersion": "v1", "kind": "MySQLCluster", "name": "shop", "uid": uid, "controller": controller});
        let uids = ["mine", "adopted"];
        for (creator_uid, owners) in [
            (None, json!([owner("mine", true)])),
            (Some("mine"), json!([])),
            (Some("adopted"), json!([owner("else", false)])),
        ] {
            assert!(
                check_ownership(&secret(creator_uid, &owners), &uids).is_ok(),
                "{owners}"
            );
        }
        let refused = |creator_uid, owners| {
            check_ownership(&secret(creator_uid, &owners), &uids).unwrap_err()
        };
        let foreign = refused(Some("mine"), json!([owner("adopted", true)]));
        assert_eq!(
            foreign.to_string(),
            "Secret shop-ca is owned by MySQLCluster shop (adopted), so this cluster cannot use \
             it. Use a different name for the object or the cluster"
        );
        let orphaned = refused(Some("old"), json!([]));
        assert_eq!(
            orphaned.to_string(),
            "Secret shop-ca belongs to an earlier MySQLCluster (UID old). To reuse it with that \
             cluster's volumes, run kubectl katazuke adopt. To start empty, use another cluster name"
        );
        let unmanaged = refused(None, json!([]));
        assert_eq!(
            unmanaged.to_string(),
            "Secret shop-ca already exists and was not created by Katazuke, so this cluster \
             cannot use it. Deleting it permanently discards its contents. If it is no longer \
             needed, run: kubectl -n db delete secret shop-ca"
        );
        assert_eq!(unmanaged.reason(), "NameTaken");
    }
}
