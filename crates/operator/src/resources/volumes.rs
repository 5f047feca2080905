//! Reconciles the labels, owner reference and size of existing PVCs; the HA task creates and
//! deletes them. PVCs only grow, and only while an instance uses them. A rejected expansion does
//! not delay a change of deletion policy.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::{MySQLCluster, Policy};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use katazuke_core::record::Ordinal;
use kube::{Api, ResourceExt};
use manifests::{FieldManager, OnConflict, ValidatedCluster, labels, quantity};

use super::apply::{Applied, kind};
use super::conflict::{Conflict, Held};
use super::error::ReconcileError;
use super::fetch::Fetched;
use super::{Owned, Valid};
use crate::clustering::{belongs, is_marked, is_of, uses};
use crate::routing;

type Claims = BTreeMap<String, Arc<PersistentVolumeClaim>>;

impl Owned {
    /// Skips the PVCs of an earlier cluster with the same name unless `spec.adopt` references it.
    pub(super) async fn volumes(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
    ) -> Result<(), ReconcileError> {
        let mut failed = Ok(());
        for live in fetched.claims.values() {
            let generation = number(live, labels::GENERATION);
            let place = number(live, labels::ORDINAL).zip(generation);
            let Some((ordinal, generation)) = place.filter(|_| is_of(resource, live)) else {
                continue;
            };
            let mut wanted = valid.claim(Ordinal(ordinal), generation);
            keep_what_is_fixed(&mut wanted, live);
            let name = live.name_any();
            let is_mounted = fetched.pods.values().any(|pod| uses(pod, &name));
            if !is_mounted && !is_used(&valid.cluster, live) {
                keep_size(&mut wanted, live);
            }
            failed = self.volume(resource, wanted, live).await.and(failed);
        }
        failed
    }

    /// Applies one PVC, and retries with its current size if the expansion is rejected.
    async fn volume(
        &mut self,
        resource: &MySQLCluster,
        mut wanted: PersistentVolumeClaim,
        live: &Arc<PersistentVolumeClaim>,
    ) -> Result<(), ReconcileError> {
        let (has, wants) = (text(size(live)), text(size(&wanted)));
        let brought = self.bring(resource, FieldManager::Volumes, &wanted, Some(live.clone()));
        let source = match brought.await {
            Err(ReconcileError::Api { source, .. })
                if has != wants && matches!(*source, kube::Error::Api(_)) =>
            {
                source
            }
            brought => return brought,
        };
        keep_size(&mut wanted, live);
        self.bring(resource, FieldManager::Volumes, &wanted, Some(live.clone()))
            .await?;
        Err(ReconcileError::CannotGrow {
            claim: live.name_any(),
            has,
            wants,
            source,
        })
    }

    /// Copies each Pod's role label to its PVC, so that a retained volume shows its last role. This
    /// is reconciled separately from the Pod's label, because a crash between two writes would
    /// otherwise leave it stale permanently.
    pub(super) async fn roles(
        &mut self,
        resource: &MySQLCluster,
        fetched: &Fetched,
    ) -> Result<(), ReconcileError> {
        let mut failed = Ok(());
        for (name, role) in &fetched.roles {
            let Some(claim) = fetched.claims.get(name) else {
                continue;
            };
            let ours = claim.labels().get(manifests::labels::CLUSTER_UID) == Some(&self.uid);
            if !ours || claim.labels().get(manifests::labels::ROLE) == Some(role) {
                continue;
            }
            let noted = self.note_role(resource, claim, role).await;
            failed = noted.and(failed);
        }
        failed
    }

    async fn note_role(
        &mut self,
        resource: &MySQLCluster,
        claim: &PersistentVolumeClaim,
        role: &str,
    ) -> Result<(), ReconcileError> {
        let (kind, name) = (kind::<PersistentVolumeClaim>(), claim.name_any());
        if let Some(pause) = self.memory.no_room_for(claim) {
            return Err(ReconcileError::TooOften {
                kind,
                name,
                fields: vec![routing::FIELD.to_owned()],
                pause,
            });
        }
        let client = self.context.client.clone();
        let api: Api<PersistentVolumeClaim> = Api::namespaced(client, &self.key.namespace);
        let uid = claim.uid().unwrap_or_default();
        match routing::label(&api, (&name, &uid), &[(manifests::labels::ROLE, role)]).await {
            Ok(labelled) => {
                self.taken(resource, (kind, &name), labelled.taken_from);
                Ok(())
            }
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            Err(source) => Err(ReconcileError::Api {
                verb: "label",
                kind,
                name,
                source: Box::new(source),
            }),
        }
    }

    /// Reports that the role label was taken over from other field managers.
    fn taken(
        &self,
        resource: &MySQLCluster,
        (kind, name): (&'static str, &str),
        others: Vec<String>,
    ) {
        if others.is_empty() {
            return;
        }
        let held = others.into_iter().map(|manager| Held {
            field: routing::FIELD.to_owned(),
            manager,
        });
        let conflict = Conflict {
            kind,
            name: name.to_owned(),
            held: held.collect(),
            decision: OnConflict::Take,
        };
        self.applied(resource, (kind, name), &Applied::Conflicts(vec![conflict]));
    }

    /// Builds `status.onDeletion` from the PVCs' actual owner references, which determine garbage
    /// collection regardless of the policy. The text is stable between passes, and a change emits
    /// no Event.
    pub(super) fn on_deletion(&self, valid: &Valid) -> String {
        let claims = self.context.caches.claims.of(&self.key);
        let data = fate(&claims, &valid.cluster);
        match valid.cluster.protection {
            true => format!(
                "Deletion is blocked by spec.deletion.protection. Without protection: {data}"
            ),
            false => data,
        }
    }

    /// Describes the PVCs that are larger than `spec.storage.size`, if any.
    pub(super) fn larger_volumes(&self, valid: &Valid) -> Option<String> {
        larger(&self.context.caches.claims.of(&self.key), &valid.cluster)
    }
}

/// Raises a new PVC's size to that of `other`. It must hold the same data, and `spec.storage.size`
/// may have been reduced since.
pub(crate) fn grow_to(wanted: &mut PersistentVolumeClaim, other: &PersistentVolumeClaim) {
    if let (Some(has), Some(wants)) = (size(other), size_mut(wanted))
        && quantity::nano(has) > quantity::nano(wants)
    {
        wants.clone_from(has);
    }
}

fn fate(claims: &Claims, cluster: &ValidatedCluster) -> String {
    let (mut stay, mut go, mut gone) = (Vec::new(), Vec::new(), Vec::new());
    for (name, claim) in claims {
        let is_owned = belongs(&**claim, &cluster.uid);
        let is_ours = is_owned || claim.labels().get(labels::CLUSTER_UID) == Some(&cluster.uid);
        let fate = match claim.metadata.deletion_timestamp {
            _ if !is_ours => continue,
            // A terminating PVC is removed with its last Pod regardless of the policy.
            Some(_) => &mut gone,
            None if is_owned => &mut go,
            None => &mut stay,
        };
        fate.push(name.as_str());
    }
    let (stays, goes) = (stay.join(", "), go.join(", "));
    let data = match (cluster.deletion_policy, stay.is_empty(), go.is_empty()) {
        (Policy::Retain, true, true) => "The data will be retained (no PVCs yet).".to_owned(),
        (Policy::Delete, true, true) => "The data will be deleted (no PVCs yet).".to_owned(),
        (Policy::Retain, false, true) => format!("The data will be retained: {stays}."),
        (Policy::Delete, true, false) => format!("The data will be deleted: {goes}."),
        (Policy::Retain, _, false) => format!(
            "The data will be deleted: {goes}. The cluster still owns these PVCs although \
             spec.deletion.policy is Retain. To keep the data, remove their \
             metadata.ownerReferences, or wait for the operator to do so, which requires \
             spec.paused to be false."
        ),
        (Policy::Delete, false, _) => format!(
            "The data will be retained: {stays}. The cluster does not own these PVCs yet \
             although spec.deletion.policy is Delete."
        ),
    };
    match gone.is_empty() {
        true => data,
        false => format!("{data} PVCs already being deleted: {}.", gone.join(", ")),
    }
}

fn larger(claims: &Claims, cluster: &ValidatedCluster) -> Option<String> {
    let asked = &cluster.storage.size;
    let ours = |claim: &PersistentVolumeClaim| {
        claim.labels().get(labels::CLUSTER_UID) == Some(&cluster.uid) && is_used(cluster, claim)
    };
    let all = claims.iter().filter(|(_, claim)| ours(claim));
    let larger = all.filter_map(|(name, claim)| {
        let has = size(claim)?;
        (quantity::nano(has) > quantity::nano(asked)).then(|| format!("{name} has {}", has.0))
    });
    let larger: Vec<String> = larger.collect();
    (!larger.is_empty()).then(|| {
        format!(
            "PVCs cannot shrink to spec.storage.size ({}) and keep their size: {}. Set \
             spec.storage.size to match them.",
            asked.0,
            larger.join(", ")
        )
    })
}

/// Whether an instance uses or will use the PVC. Expanding any other would permanently increase its
/// cost for no benefit.
fn is_used(cluster: &ValidatedCluster, claim: &PersistentVolumeClaim) -> bool {
    let ordinal = number(claim, labels::ORDINAL);
    !is_marked(claim) && ordinal.is_some_and(|ordinal| ordinal < cluster.replicas)
}

fn number(claim: &PersistentVolumeClaim, label: &str) -> Option<u32> {
    claim.labels().get(label)?.parse().ok()
}

/// Copies the immutable fields from the live PVC, and its size unless the desired size is larger.
/// This preserves manual expansions and the notation of an equal quantity.
fn keep_what_is_fixed(wanted: &mut PersistentVolumeClaim, live: &PersistentVolumeClaim) {
    let (Some(spec), Some(there)) = (&mut wanted.spec, &live.spec) else {
        return;
    };
    spec.access_modes.clone_from(&there.access_modes);
    if spec.storage_class_name.is_some() {
        spec.storage_class_name
            .clone_from(&there.storage_class_name);
    }
    if let (Some(has), Some(wants)) = (size(live), size(wanted))
        && quantity::nano(has) >= quantity::nano(wants)
    {
        keep_size(wanted, live);
    }
}

fn keep_size(wanted: &mut PersistentVolumeClaim, live: &PersistentVolumeClaim) {
    if let (Some(has), Some(wants)) = (size(live), size_mut(wanted)) {
        wants.clone_from(has);
    }
}

fn size(claim: &PersistentVolumeClaim) -> Option<&Quantity> {
    let resources = claim.spec.as_ref()?.resources.as_ref()?;
    resources.requests.as_ref()?.get("storage")
}

fn size_mut(claim: &mut PersistentVolumeClaim) -> Option<&mut Quantity> {
    let resources = claim.spec.as_mut()?.resources.as_mut()?;
    resources.requests.as_mut()?.get_mut("storage")
}

fn text(size: Option<&Quantity>) -> String {
    size.map(|size| size.0.clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn claim(size: &str, class: Option<&str>) -> PersistentVolumeClaim {
        serde_json::from_value(json!({"spec": {
            "accessModes": ["ReadWriteOnce"], "storageClassName": class,
            "resources": {"requests": {"storage": size}},
        }}))
        .unwrap()
    }

    #[test]
    fn a_claim_grows_and_is_never_shrunk_or_moved_to_another_class() {
        let kept = |wanted: PersistentVolumeClaim, live| {
            let mut wanted = wanted;
            keep_what_is_fixed(&mut wanted, &live);
            wanted
        };
        assert_eq!(
            kept(claim("2Gi", None), claim("1Gi", Some("fast"))),
            claim("2Gi", None)
        );
        assert_eq!(
            kept(claim("1Gi", None), claim("2Gi", Some("fast"))),
            claim("2Gi", None)
        );
        assert_eq!(
            kept(claim("1Gi", Some("slow")), claim("1Gi", Some("fast"))),
            claim("1Gi", Some("fast"))
        );
        assert_eq!(
            kept(claim("1024Mi", None), claim("1Gi", None)),
            claim("1Gi", None)
        );
    }
}
