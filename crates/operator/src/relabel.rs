//! Restores the identity labels that watches and Service selectors depend on.
//!
//! An object that loses one appears deleted to a watch. It is read from the API server and
//! relabeled before the HA task can treat it as missing. Patches are conditional on the object's
//! UID and change no other labels.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use api::MySQLCluster;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, Resource, ResourceExt};
use leader::CurrentTerm;
use manifests::field_manager::{IDENTITY, main_manager};
use manifests::labels;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::time::Instant;
use tracing::Instrument;

use crate::cache::{Cache, Key, Sight, by_label};
use crate::events::{Happening, Reason, Voice};
use crate::pass::{self, Passes};
use crate::resources::conflict::{last_other, last_written_by};
use crate::writes::{Object, Writes};

/// The longest that one lookup may block a watch. Lookups run concurrently.
const PATIENCE: Duration = Duration::from_secs(1);

type Labels = BTreeMap<String, String>;

/// Restores identity labels when a watch sees them change. Cheap to clone.
#[derive(Clone)]
pub struct Relabel {
    /// The Kubernetes client.
    pub client: Client,
    /// Only the leader writes.
    pub term: CurrentTerm,
    /// Publishes an Event for each repair.
    pub voice: Voice,
    /// The per-object write rate limiter.
    pub writes: Writes,
    /// The MySQLCluster cache.
    pub clusters: Arc<Cache<MySQLCluster>>,
    /// Assigns pass ids to lookups, which run outside any other pass.
    pub passes: Arc<Passes>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MayWrite {
    Yes,
    No,
}

impl Relabel {
    /// Looks up an object that a watch reports as deleted or relabeled, and restores the labels of
    /// its cached version `before`. A standby only reads; its watch will deliver the leader's
    /// repair.
    pub async fn look<K>(&self, before: Arc<K>) -> Sight
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + DeserializeOwned,
    {
        let key = by_label(before.as_ref()).unwrap_or_else(|| Key {
            namespace: before.namespace().unwrap_or_default(),
            name: String::new(),
        });
        let span = self.passes.span(&key, "labels");
        let cluster = self.clusters.get(&key, &key.name);
        if let Some(cluster) = &cluster {
            span.in_scope(|| pass::found_by_status(cluster));
        }
        // While a cluster is paused, only its Secrets are reconciled.
        let may_write = match cluster {
            Some(cluster) if cluster.spec.paused && K::kind(&()) != "Secret" => MayWrite::No,
            Some(_) | None => MayWrite::Yes,
        };
        let looked = tokio::time::timeout(PATIENCE, self.live(before.as_ref(), may_write));
        looked.instrument(span).await.unwrap_or(Sight::Unknown)
    }

    async fn live<K>(&self, before: &K, may_write: MayWrite) -> Sight
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + DeserializeOwned,
    {
        let (name, namespace) = (before.name_any(), before.namespace().unwrap_or_default());
        let api: Api<K> = Api::namespaced(self.client.clone(), &namespace);
        let live = match api.get_opt(&name).await {
            Ok(Some(live)) => live,
            Ok(None) => return Sight::Gone,
            Err(error) => {
                tracing::warn!(name, %error, "failed to check whether the object was deleted");
                return Sight::Unknown;
            }
        };
        if live.uid() != before.uid() || live.meta().deletion_timestamp.is_some() {
            return Sight::Gone;
        }
        if lost(before.labels(), live.labels()).is_empty() {
            return Sight::There;
        }
        let room = self.writes.no_room_for(&Object::of(&live), Instant::now());
        if may_write == MayWrite::No || self.term.check().is_err() || room.is_some() {
            return Sight::Unknown;
        }
        match put_back(&api, &live, before.labels()).await {
            Ok(happening) => {
                let cluster = cluster_of(before, namespace);
                if let Some(happening) = happening {
                    self.voice.tell(&cluster, happening);
                }
                Sight::There
            }
            Err(error) => {
                tracing::warn!(name, %error, "failed to restore identity labels");
                Sight::Unknown
            }
        }
    }
}

/// Returns the desired values of the identity labels that are missing or modified.
pub(crate) fn lost(wanted: &Labels, live: &Labels) -> Labels {
    let ours = wanted
        .iter()
        .filter(|(key, _)| IDENTITY.contains(&key.as_str()));
    let lost = ours.filter(|(key, value)| live.get(*key) != Some(*value));
    lost.map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

/// Restores drifted identity labels and returns the Event to publish. Uses a merge patch, because
/// server-side apply would drop all other fields that the manager owns.
pub(crate) async fn put_back<K>(
    api: &Api<K>,
    live: &K,
    wanted: &Labels,
) -> Result<Option<Happening>, kube::Error>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned,
{
    let lost = lost(wanted, live.labels());
    if lost.is_empty() {
        return Ok(None);
    }
    let patch = json!({"metadata": {
        "uid": live.uid(), "resourceVersion": live.resource_version(), "labels": lost,
    }});
    let kind = K::kind(&());
    let params = PatchParams {
        field_manager: main_manager(&kind).map(|manager| manager.name().to_owned()),
        ..PatchParams::default()
    };
    let name = live.name_any();
    api.patch(&name, &params, &Patch::Merge(patch)).await?;
    let by = last_written_by(last_other(live.managed_fields()));
    let keys: Vec<&str> = lost.keys().map(String::as_str).collect();
    let keys = keys.join(", ");
    let note = format!(
        "Restored the labels {keys} on {kind} {name}, which the operator needs to find the \
         object.{by}"
    );
    Ok(Some(Happening::new(Reason::FieldPutBack, note)))
}

/// Identifies the object's cluster by label, because retained PVCs have no owner reference.
fn cluster_of<K: ResourceExt>(object: &K, namespace: String) -> ObjectReference {
    let label = |key: &str| object.labels().get(key).cloned();
    ObjectReference {
        api_version: Some(format!("{}/{}", api::GROUP, api::VERSION)),
        kind: Some(api::KIND.to_owned()),
        name: label(labels::CLUSTER),
        namespace: Some(namespace),
        uid: label(labels::CLUSTER_UID),
        ..ObjectReference::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_labels_are_put_back() {
        let map = |pairs: &[(&str, &str)]| -> Labels {
            let owned = pairs
                .iter()
                .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
            owned.collect()
        };
        let wanted = map(&[
            (labels::CLUSTER, "shop"),
            (labels::ORDINAL, "1"),
            (labels::ROLE, "primary"),
            ("team", "a"),
        ]);
        let live = map(&[(labels::CLUSTER, "other"), (labels::ORDINAL, "1")]);
        assert_eq!(lost(&wanted, &live), map(&[(labels::CLUSTER, "shop")]));
    }
}
