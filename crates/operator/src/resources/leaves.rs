//! Issues and renews the instance certificates and the game day client certificate. An existing
//! Secret is overwritten only if it belongs to this cluster.

use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use manifests::{FieldManager, ValidatedCluster, game_day_secret, names, tls_secret};
use serde_json::json;
use time::OffsetDateTime;
use wire::layout;

use super::apply::{Applied, Memory, PutBack, apply, is_applied};
use super::conflict::{last_other, last_written_by};
use super::error::ReconcileError;
use super::fetch::Fetched;
use super::secrets::{key_pair, owned, pair, present, text};
use super::{Owned, Valid, game_days};
use crate::clustering::uids;
use crate::context::reference;
use crate::events::{Happening, Reason};
use crate::pki::{self, InstanceName, Pair, PkiError, Renewal};

/// The inputs for signing a certificate.
#[derive(Clone, Copy)]
pub(super) struct Signs<'a> {
    /// The cluster's CA.
    pub authority: &'a Pair,
    /// The time of issue.
    pub now: OffsetDateTime,
}

/// The subject of a certificate.
#[derive(Clone, Copy)]
enum Holder<'a> {
    /// An instance. Its Secret also holds the game day client certificate that it accepts.
    Instance {
        ordinal: u32,
        let_in: Option<&'a str>,
    },
    /// The game day controller.
    GameDays,
}

impl Holder<'_> {
    fn secret(self, cluster: &str) -> String {
        match self {
            Self::Instance { ordinal, let_in: _ } => names::tls_secret(cluster, ordinal),
            Self::GameDays => names::game_day_secret(cluster),
        }
    }

    fn name(self, cluster: &str) -> String {
        match self {
            Self::Instance { ordinal, let_in: _ } => names::instance(cluster, ordinal),
            Self::GameDays => "the game day controller".to_owned(),
        }
    }

    fn names(self, cluster: &ValidatedCluster) -> Vec<String> {
        match self {
            Self::Instance { ordinal, let_in: _ } => {
                names::certificate(&cluster.namespace, &cluster.name, ordinal)
            }
            Self::GameDays => Vec::new(),
        }
    }

    fn sign(self, cluster: &ValidatedCluster, signs: Signs<'_>) -> Result<Pair, PkiError> {
        let Signs { authority, now } = signs;
        match self {
            Self::Instance { ordinal, let_in: _ } => {
                let name = InstanceName {
                    instance: &names::instance(&cluster.name, ordinal),
                    cluster: &cluster.name,
                    namespace: &cluster.namespace,
                };
                pki::instance_leaf(authority, ordinal, name, now)
            }
            Self::GameDays => pki::game_day_client(authority, now),
        }
    }
}

impl Owned {
    /// Reconciles each certificate independently. A game day certificate issued in this pass is
    /// copied to the instance Secrets in the next one.
    pub(super) async fn leaves(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
        signs: Signs<'_>,
    ) -> Result<(), ReconcileError> {
        let armed = self.context.game_days;
        let let_in = game_days::certificate(valid, armed, fetched);
        let let_in = let_in.as_deref();
        let instances = fetched.ordinals.iter();
        let instances = instances.map(|&ordinal| Holder::Instance { ordinal, let_in });
        let of_game_days = game_days::are_allowed(valid, armed).then_some(Holder::GameDays);
        let mut failed = Ok(());
        for holder in instances.chain(of_game_days) {
            let made = self.leaf(resource, valid, fetched, (holder, signs)).await;
            failed = made.and(failed);
        }
        failed
    }

    /// Reconciles one certificate and publishes the resulting Events.
    async fn leaf(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
        (holder, signs): (Holder<'_>, Signs<'_>),
    ) -> Result<(), ReconcileError> {
        let (client, cluster) = (self.context.client.clone(), &valid.cluster);
        let secret = holder.secret(&cluster.name);
        let cached = fetched.secret(&secret);
        let of = (resource, cluster);
        let brought = bring(&client, &mut self.memory, of, (holder, signs), cached);
        let (applied, renewal) = brought.await?;
        // Other fields of the Secret may have drifted even if the certificate was kept.
        if renewal.is_none() || matches!(applied, Applied::Conflicts(_)) {
            self.applied(resource, ("Secret", &secret), &applied);
        }
        let happening = match renewal {
            None => return Ok(()),
            Some(Renewal::Missing) => {
                Happening::new(Reason::ObjectCreated, format!("Created Secret {secret}."))
            }
            Some(Renewal::Due | Renewal::OtherAuthority | Renewal::OtherNames) => {
                let whose = holder.name(&cluster.name);
                let note = format!("Renewed the TLS certificate of {whose}.");
                Happening::new(Reason::CertificateRenewed, note)
            }
            Some(Renewal::Unreadable) => {
                let by = last_written_by(applied.by());
                let note = format!(
                    "Issued a new TLS certificate because Secret {secret} had no usable \
                     one.{by}"
                );
                Happening::new(Reason::CertificateRenewed, note)
            }
        };
        self.context.voice.tell(&reference(resource), happening);
        Ok(())
    }
}

/// Returns the apply outcome and, if the certificate was reissued, the reason.
async fn bring(
    client: &Client,
    memory: &mut Memory,
    (resource, cluster): (&MySQLCluster, &ValidatedCluster),
    (holder, signs): (Holder<'_>, Signs<'_>),
    cached: Option<Arc<Secret>>,
) -> Result<(Applied, Option<Renewal>), ReconcileError> {
    let secret = holder.secret(&cluster.name);
    // The cache has only labeled objects, so an unlabeled Secret may still have this name.
    let cached = match cached {
        Some(secret) => Some(secret),
        None => present(client, cluster, &secret).await?,
    };
    if let Some(secret) = &cached {
        owned(secret, &uids(resource))?;
    }
    let stored = cached
        .as_deref()
        .and_then(|secret| Some((pair(secret)?, text(secret, layout::TLS_CA)?)));
    let stored = stored.as_ref().map(|(leaf, trust)| (leaf, trust.as_str()));
    let trust = &signs.authority.certificate;
    let renewal = pki::renewal(stored, trust, &holder.names(cluster), signs.now);
    let renewal = match renewal {
        Some(Renewal::Missing) if cached.is_some() => Some(Renewal::Unreadable),
        renewal => renewal,
    };
    let made = match (&renewal, stored) {
        (None, Some((leaf, _))) => leaf.clone(),
        (Some(_), _) | (None, None) => holder
            .sign(cluster, signs)
            .map_err(|source| ReconcileError::Certificate { secret, source })?,
    };
    let made = key_pair(&made, trust);
    let wanted = match holder {
        Holder::Instance { ordinal, let_in } => tls_secret(cluster, ordinal, &made, let_in),
        Holder::GameDays => game_day_secret(cluster, &made),
    };
    let applied = match cached {
        Some(stored) if lets_in_too_many(&stored, &wanted) => {
            shut_out(client, memory, &stored).await?
        }
        cached => apply(client, memory, FieldManager::Secrets, &wanted, cached).await?,
    };
    Ok((applied, renewal))
}

/// Server-side apply does not remove a key that another manager also owns. That is acceptable for
/// every key except this one, which grants access.
fn lets_in_too_many(stored: &Secret, wanted: &Secret) -> bool {
    let has = |secret: &Secret| {
        let data = secret.data.as_ref();
        data.is_some_and(|data| data.contains_key(layout::TLS_GAMEDAY))
    };
    has(stored) && !has(wanted) && is_applied(stored, wanted)
}

/// Removes the game day certificate regardless of its field manager.
async fn shut_out(
    client: &Client,
    memory: &Memory,
    stored: &Secret,
) -> Result<Applied, ReconcileError> {
    let name = stored.name_any();
    let fields = vec![format!(".data.{}", layout::TLS_GAMEDAY)];
    if let Some(pause) = memory.no_room_for(stored) {
        return Err(ReconcileError::TooOften {
            kind: "Secret",
            name,
            fields,
            pause,
        });
    }
    let api: Api<Secret> = Api::namespaced(client.clone(), &stored.namespace().unwrap_or_default());
    let patch = json!({
        "metadata": {"uid": stored.uid()},
        "data": {layout::TLS_GAMEDAY: null},
    });
    let params = PatchParams {
        field_manager: Some(FieldManager::Secrets.name().to_owned()),
        ..PatchParams::default()
    };
    match api.patch(&name, &params, &Patch::Merge(patch)).await {
        Ok(left) => {
            let by = last_other(left.managed_fields()).map(str::to_owned);
            Ok(Applied::PutBack(PutBack { fields, by }))
        }
        Err(source) => Err(ReconcileError::Api {
            verb: "update",
            kind: "Secret",
            name,
            source: Box::new(source),
        }),
    }
}
