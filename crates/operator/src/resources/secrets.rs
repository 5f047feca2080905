//! The CA Secret and the application Secret, which are created once and then only repaired. If
//! creation races with another operator, the stored Secret wins, so both use the same CA. Secrets
//! of other clusters are neither used nor overwritten. Contents must not be logged.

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
use super::fetch::Fetched;
use super::mend::Data;
use super::{Owned, Valid, application, given};
use crate::cache::Key;
use crate::clustering::{maker_of_ownerless, uids};
use crate::context::{Caches, reference};
use crate::events::{Happening, Reason};
use crate::pki::{self, Pair};

/// Name of the application's account and of the database that it owns.
const APP: &str = "app";

/// The last valid contents of both Secrets. Kept only in memory, so keys can be restored only if
/// they are removed while this process is running.
#[derive(Default)]
pub(super) struct Known {
    authority: Option<Pair>,
    application: Option<AppCredentials>,
}

/// Returns the cluster's CA from the Secret cache.
pub(super) fn cached_authority(caches: &Caches, key: &Key, uid: &str) -> Option<Pair> {
    let secret = caches.secrets.get(key, &names::ca_secret(&key.name))?;
    let secret = owned(&secret, &[uid]).ok()?;
    pair(secret)
}

impl Owned {
    /// Returns the CA. Generates one if it is missing or unrecoverable, because a restarted
    /// operator could not otherwise connect to any agent. A usable CA is returned even if repairing
    /// its Secret's metadata fails.
    pub(super) async fn authority(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
        now: OffsetDateTime,
    ) -> (Option<Pair>, Result<(), ReconcileError>) {
        let cluster = &valid.cluster;
        let name = names::ca_secret(&cluster.name);
        let made = || {
            pki::authority(&cluster.name, now).map_err(|source| ReconcileError::Certificate {
                secret: name.clone(),
                source,
            })
        };
        let Some(stored) = fetched.secret(&name) else {
            let made = match made() {
                Ok(made) => ca_secret(cluster, &key_pair(&made, &made.certificate)),
                Err(error) => return (None, Err(error)),
            };
            return match create_once(&self.context.client, resource, made).await {
                Ok(created) => {
                    self.known.authority = pair(&created);
                    (pair(&created), Ok(()))
                }
                Err(error) => (None, Err(error)),
            };
        };
        if let Err(error) = owned(&stored, &uids(resource)) {
            return (None, Err(error));
        }
        if let Some(pair) = pair(&stored).filter(pki::can_sign) {
            self.known.authority = Some(pair.clone());
            let nothing = Data::new();
            let mended = self.mend_secret(resource, valid, (&stored, &nothing));
            return (Some(pair), mended.await);
        }
        let pair = match self.known.authority.clone().map_or_else(made, Ok) {
            Ok(pair) => pair,
            Err(error) => return (None, Err(error)),
        };
        let data = ca_secret(cluster, &key_pair(&pair, &pair.certificate)).data;
        let data = data.unwrap_or_default();
        // A CA must be stored before it signs anything.
        match self.mend_secret(resource, valid, (&stored, &data)).await {
            Ok(()) => (Some(pair), Ok(())),
            Err(error) => (None, Err(error)),
        }
    }

    /// Creates the application Secret unless it exists or the user provided one. The user may edit
    /// every key except `ca.crt`. Missing keys are restored if their values are known.
    pub(super) async fn application(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
        trust: &str,
    ) -> Result<(), ReconcileError> {
        let (client, cluster) = (self.context.client.clone(), &valid.cluster);
        let name = names::app_secret(&cluster.name);
        // The cache has only labeled objects.
        let stored = match fetched.secret(&name) {
            Some(stored) => Some(stored),
            None => present(&client, cluster, &name).await?,
        };
        let Some(stored) = stored else {
            let credentials = AppCredentials {
                user: APP.to_owned(),
                password: uuid::Uuid::new_v4().simple().to_string(),
                database: APP.to_owned(),
            };
            let made = app_secret(cluster, &credentials, trust);
            let made = create_once(&client, resource, made).await?;
            self.known.application = application::credentials(&made);
            return application::check(&made);
        };
        if given::is_given(&stored) {
            return given::take(&client, stored, trust).await;
        }
        owned(&stored, &uids(resource))?;
        let missing = application::missing(cluster, &stored, self.known.application.as_ref());
        self.mend_secret(resource, valid, (&stored, &missing))
            .await?;
        let trusted = text(&stored, layout::TLS_CA);
        if trusted.as_deref() != Some(trust) {
            set_trust(&client, cluster, trust).await?;
            if trusted.is_some() {
                let note = format!(
                    "Updated ca.crt in Secret {} to the current CA of cluster {}. Clients that \
                     verify server certificates must reload it.",
                    stored.name_any(),
                    cluster.name
                );
                let happening = Happening::new(Reason::CertificateRenewed, note);
                self.context.voice.tell(&reference(resource), happening);
            }
        }
        let mut mended = (*stored).clone();
        mended.data.get_or_insert_default().extend(missing);
        application::check(&mended)?;
        self.known.application = application::credentials(&mended);
        Ok(())
    }
}

/// Fails if the CA certificate has expired or cannot be parsed.
pub(super) fn lasts(
    authority: &Pair,
    cluster: &ValidatedCluster,
    now: OffsetDateTime,
) -> Result<(), ReconcileError> {
    let secret = names::ca_secret(&cluster.name);
    match pki::expired(&authority.certificate, now) {
        Ok(None) => Ok(()),
        Ok(Some(since)) => Err(ReconcileError::Expired {
            secret,
            namespace: cluster.namespace.clone(),
            since,
        }),
        Err(source) => Err(ReconcileError::Certificate { secret, source }),
    }
}

/// Patches only `ca.crt`, because the user may have edited the other keys.
async fn set_trust(
    client: &Client,
    cluster: &ValidatedCluster,
    trust: &str,
) -> Result<(), ReconcileError> {
    let name = names::app_secret(&cluster.name);
    let api: Api<Secret> = Api::namespaced(client.clone(), &cluster.namespace);
    let patch = json!({"data": {layout::TLS_CA: ByteString(trust.as_bytes().to_vec())}});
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
pub(super) async fn present(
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
pub(super) fn owned<'a>(secret: &'a Secret, uids: &[&str]) -> Result<&'a Secret, ReconcileError> {
    let name = secret.name_any();
    let mut owners = secret.owner_references().iter();
    if let Some(owner) = owners.find(|owner| owner.controller == Some(true)) {
        return match uids.first() == Some(&owner.uid.as_str()) {
            true => Ok(secret),
            false => Err(ReconcileError::Foreign {
                kind: "Secret",
                name,
                owner: format!("{} {} ({})", owner.kind, owner.name, owner.uid),
            }),
        };
    }
    match maker_of_ownerless(secret) {
        Some(maker) if uids.contains(&maker) => Ok(secret),
        maker => Err(ReconcileError::Left {
            name,
            namespace: secret.namespace().unwrap_or_default(),
            maker: maker.map(str::to_owned),
        }),
    }
}

/// Creates a Secret, or returns the existing one.
async fn create_once(
    client: &Client,
    resource: &MySQLCluster,
    wanted: Secret,
) -> Result<Secret, ReconcileError> {
    let name = wanted.name_any();
    let api: Api<Secret> = Api::namespaced(client.clone(), &wanted.namespace().unwrap_or_default());
    let failed = |verb: &'static str, source: kube::Error| ReconcileError::Api {
        verb,
        kind: "Secret",
        name: name.clone(),
        source: Box::new(source),
    };
    let params = PostParams {
        field_manager: Some(FieldManager::Secrets.name().to_owned()),
        ..PostParams::default()
    };
    match api.create(&params, &wanted).await {
        Ok(created) => Ok(created),
        Err(kube::Error::Api(status)) if status.reason == "AlreadyExists" => {
            let present = api.get(&name).await;
            let present = present.map_err(|source| failed("read", source))?;
            owned(&present, &uids(resource))?;
            Ok(present)
        }
        Err(source) => Err(failed("create", source)),
    }
}

pub(super) fn key_pair(pair: &Pair, trust: &str) -> KeyPair {
    KeyPair {
        certificate: pair.certificate.clone(),
        key: pair.key.clone(),
        trust: trust.to_owned(),
    }
}

pub(super) fn pair(secret: &Secret) -> Option<Pair> {
    Some(Pair {
        certificate: text(secret, layout::TLS_CERT)?,
        key: text(secret, layout::TLS_KEY)?,
    })
}

pub(super) fn text(secret: &Secret, key: &str) -> Option<String> {
    let bytes = secret.data.as_ref()?.get(key)?;
    String::from_utf8(bytes.0.clone())
        .ok()
        .filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(maker: Option<&str>, owners: &serde_json::Value) -> Secret {
        let label = maker.map(|maker| json!({manifests::labels::CLUSTER_UID: maker}));
        serde_json::from_value(json!({"metadata": {
            "name": "shop-ca", "namespace": "db", "ownerReferences": owners, "labels": label,
        }}))
        .unwrap()
    }

    #[test]
    fn a_secret_is_used_if_its_owner_or_without_one_its_label_is_this_cluster_or_the_adopted() {
        let owner = |uid: &str, controller: bool| json!({"apiVersion": "v1", "kind": "MySQLCluster", "name": "shop", "uid": uid, "controller": controller});
        let uids = ["mine", "adopted"];
        for (maker, owners) in [
            (None, json!([owner("mine", true)])),
            (Some("mine"), json!([])),
            (Some("adopted"), json!([owner("else", false)])),
        ] {
            assert!(owned(&secret(maker, &owners), &uids).is_ok(), "{owners}");
        }
        let refused = |maker, owners| owned(&secret(maker, &owners), &uids).unwrap_err();
        let others = refused(Some("mine"), json!([owner("adopted", true)]));
        assert_eq!(
            others.to_string(),
            "Secret shop-ca is owned by MySQLCluster shop (adopted), so this cluster cannot use \
             it. Use a different name for the object or the cluster"
        );
        let left = refused(Some("old"), json!([]));
        assert_eq!(
            left.to_string(),
            "Secret shop-ca belongs to a deleted MySQLCluster (UID old) that spec.adopt does \
             not reference, so this cluster cannot use it. Deleting it permanently discards its \
             contents. If it is no longer needed, run: kubectl -n db delete secret shop-ca"
        );
        let nobodys = refused(None, json!([]));
        assert_eq!(
            nobodys.to_string(),
            "Secret shop-ca already exists and was not created by Katazuke, so this cluster \
             cannot use it. Deleting it permanently discards its contents. If it is no longer \
             needed, run: kubectl -n db delete secret shop-ca"
        );
        assert_eq!(nobodys.reason(), "NameTaken");
    }
}
