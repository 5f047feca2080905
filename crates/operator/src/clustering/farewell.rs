//! Annotates the retained PVCs of a deleted cluster with a timestamp and their last known GTIDs.
//!
//! This is best effort and uses no finalizer, so it cannot block the deletion. PVCs that are
//! deleted with the cluster or adopted by another one are skipped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::{Api, ResourceExt};
use manifests::labels;
use serde_json::json;
use time::OffsetDateTime;
use tokio::time::Instant;

use super::addresses::addresses;
use super::observe::received;
use super::ownership::belongs;
use super::pvc_usage::{claims, is_marked, is_of, uses};
use super::volumes::{GTIDS_BYTES_MAX, annotate};
use super::{Clustering, ordinal, report};
use crate::agents::{Agents, Said};
use crate::cache::Key;
use crate::context::{Caches, Context, reference};
use crate::events::{Happening, Reason};

/// How long to wait for Pods to terminate. Pods on an unreachable node never do.
const LISTENS: Duration = Duration::from_mins(3);
const PAUSE: Duration = Duration::from_secs(1);

/// The last reported GTID set of each PVC, by PVC name.
#[derive(Default)]
pub(super) struct LastWords(BTreeMap<String, String>);

impl LastWords {
    /// Records the GTID sets reported by reachable agents.
    pub(super) fn listen(&mut self, agents: &Agents, caches: &Caches, key: &Key, uid: &str) {
        let pods = caches.pods.of(key);
        for (of, said) in agents.snapshot(Instant::now()) {
            let Said::Fresh(fresh) = said else {
                continue;
            };
            let mut of_instance = pods.iter().filter(|(name, pod)| {
                ordinal(&key.name, name) == Some(of) && belongs(&***pod, uid)
            });
            let pod = of_instance.next();
            if let (Some(gtids), Some((_, pod))) = (received(&key.name, &fresh), pod) {
                let words = claims(pod).map(|claim| (claim.to_owned(), gtids.to_string()));
                self.0.extend(words);
            }
        }
    }
}

/// The cleanup that runs after a cluster's last pass.
pub(super) struct Farewell {
    context: Arc<Context>,
    key: Key,
    uid: String,
    agents: Agents,
    last_words: LastWords,
}

impl Clustering {
    /// Hands the agent connections and known GTID sets over to the cleanup.
    pub(super) fn farewell(&mut self) -> Farewell {
        let context = self.context.clone();
        let (wake, term) = (self.shared.wake.clone(), context.term.clone());
        let none = Agents::new(wake, term, context.dialer.clone());
        Farewell {
            context,
            key: self.key.clone(),
            uid: self.uid.clone(),
            agents: std::mem::replace(&mut self.agents, none),
            last_words: std::mem::take(&mut self.last_words),
        }
    }
}

impl Farewell {
    /// Tracks GTID sets until all Pods have terminated, then annotates the retained PVCs.
    pub(super) async fn say(mut self) {
        let begun = Instant::now();
        while self.context.term.check().is_ok() {
            self.hear();
            let late = begun.elapsed() > LISTENS;
            if late || !self.has_pods() {
                match self.mark_all().await {
                    Ok(()) => return,
                    Err(error) if late => {
                        tracing::warn!(
                            %error,
                            "failed to annotate the retained PVCs of a deleted cluster; giving \
                             up"
                        );
                        return;
                    }
                    Err(error) => {
                        tracing::info!(%error, "failed to annotate retained PVCs; retrying");
                    }
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn hear(&mut self) {
        let caches = &self.context.caches;
        let authority = crate::resources::authority(caches, &self.key, &self.uid);
        let wanted = addresses(caches, &self.key, &self.uid);
        let now = OffsetDateTime::now_utc();
        if let Err(error) = self.agents.follow(wanted, authority.as_ref(), now) {
            tracing::info!(%error, "failed to set up TLS for agent connections");
        }
        self.last_words
            .listen(&self.agents, caches, &self.key, &self.uid);
    }

    fn has_pods(&self) -> bool {
        let pods = self.context.caches.pods.of(&self.key);
        pods.values().any(|pod| belongs(&**pod, &self.uid))
    }

    /// Reads each PVC from the API server and annotates it if it is retained and unused.
    async fn mark_all(&self) -> Result<(), kube::Error> {
        let client = &self.context.client;
        let clusters: Api<MySQLCluster> = Api::namespaced(client.clone(), &self.key.namespace);
        let heir = clusters.get_opt(&self.key.name).await?;
        let api: Api<PersistentVolumeClaim> = Api::namespaced(client.clone(), &self.key.namespace);
        for name in self.context.caches.claims.of(&self.key).into_keys() {
            let Some(claim) = api.get_opt(&name).await? else {
                continue;
            };
            let pods = self.context.caches.pods.of(&self.key);
            let is_used = heir.as_ref().is_some_and(|heir| is_of(heir, &claim))
                || pods.values().any(|pod| uses(pod, &name));
            if is_used {
                continue;
            }
            if is_still_protected(&claim, &self.uid) {
                let about = reference(&claim);
                self.context.voice.tell(&about, self.cannot_go(&claim));
            }
            if !is_to_be_marked(&claim, &self.uid) {
                continue;
            }
            let gtids = self.last_words.0.get(&name);
            let marks = json!({
                labels::RETAINED_SINCE: report::now(),
                labels::RETAINED_GTIDS: gtids.filter(|gtids| gtids.len() <= GTIDS_BYTES_MAX),
            });
            annotate(&api, &claim, &marks).await?;
            self.context
                .voice
                .tell(&reference(&claim), self.told(&claim));
        }
        Ok(())
    }

    fn told(&self, claim: &PersistentVolumeClaim) -> Happening {
        let note = format!(
            "MySQLCluster {} was deleted and PVC {} was retained. To reuse it, create a \
             MySQLCluster with the same name and spec.adopt.clusterUid: {}. The operator will \
             not delete it.",
            self.key.name,
            claim.name_any(),
            self.uid
        );
        Happening::new(Reason::VolumeKept, note)
    }

    fn cannot_go(&self, claim: &PersistentVolumeClaim) -> Happening {
        let (cluster, claim, label) = (&self.key.name, claim.name_any(), labels::PROTECTED);
        let note = format!(
            "PVC {claim} was not deleted with MySQLCluster {cluster} because it has the label \
             {label}. Removing the label permanently deletes the PVC and its data: kubectl \
             --namespace {} label pvc {claim} {label}-",
            self.key.namespace
        );
        Happening::new(Reason::VolumeStillProtected, note)
    }
}

/// Whether the cluster created this PVC, retains it, and has not annotated it yet.
fn is_to_be_marked(claim: &PersistentVolumeClaim, uid: &str) -> bool {
    let made_by = claim.labels().get(labels::CLUSTER_UID);
    let goes = claim.metadata.deletion_timestamp.is_some() || belongs(claim, uid);
    made_by.is_some_and(|made_by| made_by == uid) && !goes && !is_marked(claim)
}

/// Whether the protection label blocks garbage collection of the PVC. The operator leaves the label
/// in place, because a protected cluster lost through deletion of its CRD looks the same.
fn is_still_protected(claim: &PersistentVolumeClaim, uid: &str) -> bool {
    let label = claim.labels().get(labels::PROTECTED);
    let is_protected = label.is_some_and(|value| value == "true");
    is_protected && claim.metadata.deletion_timestamp.is_none() && belongs(claim, uid)
}

/// Returns the key and UID of each cluster that was deleted while no operator was leader and left
/// unannotated or still protected PVCs.
pub(crate) fn left_unmarked(caches: &Caches) -> Vec<(Key, String)> {
    let mut left = Vec::new();
    for key in caches.claims.keys() {
        let heir = caches.clusters.get(&key, &key.name);
        for claim in caches.claims.of(&key).values() {
            let Some(uid) = claim.labels().get(labels::CLUSTER_UID) else {
                continue;
            };
            let is_used = heir.as_ref().is_some_and(|heir| is_of(heir, claim));
            let known = left.contains(&(key.clone(), uid.clone()));
            let is_left = is_to_be_marked(claim, uid) || is_still_protected(claim, uid);
            if !is_used && !known && is_left {
                left.push((key.clone(), uid.clone()));
            }
        }
    }
    left
}
