//! PVC actions: retain, reuse and delete.
//!
//! Each reads the PVC from the API server and writes with UID and resource version preconditions.
//! PVCs of other clusters are not modified, and mounted PVCs are not deleted.

use gtid::GtidSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use katazuke_core::Deletable;
use katazuke_core::observed::KeptBecause;
use katazuke_core::record::Ordinal;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, Preconditions};
use kube::{Api, ResourceExt};
use manifests::{FieldManager, labels, names};
use serde_json::{Value, json};

use super::act::{Effect, Stage, namespaced};
use super::error::ActError;
use super::pvc_usage::{ends_with, is_marked, is_of, uses};
use super::report;
use crate::resources::grow_to;

/// Longer GTID sets are omitted, because Kubernetes limits an object's annotations to 256 KiB.
pub(crate) const GTIDS_BYTES_MAX: usize = 128 * 1024;

/// Identifies a PVC by ordinal, volume generation and observed UID.
pub(crate) struct Which<'a> {
    pub ordinal: Ordinal,
    pub generation: u32,
    pub uid: &'a str,
}

/// Makes a new PVC at least as large as the primary's, even if the spec now requests less.
pub(crate) async fn with_room(
    stage: &Stage<'_>,
    mut claim: PersistentVolumeClaim,
) -> Result<PersistentVolumeClaim, kube::Error> {
    let record = &stage.observed.record;
    if let Some(primary) = record.primary_ordinal() {
        let generation = record.generation(primary);
        let name = names::volume_claim(&stage.observed.cluster, primary.0, generation);
        let api: Api<PersistentVolumeClaim> = namespaced(stage);
        if let Some(of_primary) = api.get_opt(&name).await? {
            grow_to(&mut claim, &of_primary);
        }
    }
    Ok(claim)
}

/// Annotates an unused PVC as retained.
pub(crate) async fn keep(
    stage: &Stage<'_>,
    which: &Which<'_>,
    gtids: Option<&GtidSet>,
    why: &str,
) -> Result<Effect, ActError> {
    let Some(claim) = live(stage, which).await? else {
        return Ok(Effect::AsWanted);
    };
    if claim.annotations().contains_key(labels::KEPT_SINCE) {
        return Ok(Effect::AsWanted);
    }
    let gtids = gtids
        .map(ToString::to_string)
        .filter(|gtids| gtids.len() <= GTIDS_BYTES_MAX);
    let marks = json!({
        labels::KEPT_SINCE: report::now(),
        labels::KEPT_BECAUSE: why,
        labels::KEPT_GTIDS: gtids,
    });
    patch(stage, &claim, &marks).await
}

/// Removes the retention annotations.
pub(crate) async fn use_again(stage: &Stage<'_>, which: &Which<'_>) -> Result<Effect, ActError> {
    let Some(claim) = live(stage, which).await? else {
        return Ok(Effect::AsWanted);
    };
    if !is_marked(&claim) {
        return Ok(Effect::AsWanted);
    }
    let marks = json!({
        labels::KEPT_SINCE: null,
        labels::KEPT_BECAUSE: null,
        labels::KEPT_GTIDS: null,
        labels::RETAINED_SINCE: null,
        labels::RETAINED_GTIDS: null,
    });
    patch(stage, &claim, &marks).await
}

/// Deletes a PVC that is pending deletion in the HA record, unless a Pod mounts it.
pub(crate) async fn delete(stage: &Stage<'_>, deletable: &Deletable) -> Result<Effect, ActError> {
    let which = Which {
        ordinal: deletable.ordinal(),
        generation: deletable.generation(),
        uid: deletable.uid(),
    };
    let Some(claim) = live(stage, &which).await? else {
        return Ok(Effect::AsWanted);
    };
    if claim.metadata.deletion_timestamp.is_some() {
        return Ok(Effect::AsWanted);
    }
    let reason = claim.annotations().get(labels::KEPT_BECAUSE);
    let reason = reason.map(|reason| KeptBecause::parse(reason));
    if matches!(reason, Some(KeptBecause::Other(_))) {
        return Ok(Effect::AsWanted); // A user edited the annotation to keep the PVC.
    }
    // Check every Pod in the namespace: a user may have mounted the PVC to inspect it.
    let pods: Api<Pod> = namespaced(stage);
    let pods = pods.list(&ListParams::default()).await;
    let pods = pods.map_err(ActError::Volume)?;
    if pods.iter().any(|pod| uses(pod, &claim.name_any())) {
        return Err(ActError::VolumeInUse);
    }
    let params = DeleteParams::default().preconditions(Preconditions {
        uid: claim.uid(),
        resource_version: claim.resource_version(),
    });
    let api: Api<PersistentVolumeClaim> = namespaced(stage);
    match api.delete(&claim.name_any(), &params).await {
        Ok(_) => Ok(Effect::Applied),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(Effect::AsWanted),
        Err(error) => Err(ActError::Volume(error)),
    }
}

/// Fails if the Pod's PVC is terminating but the snapshot did not show that. Deleting the Pod would
/// then destroy data that the plan expects to survive.
pub(crate) async fn none_ends_unseen(
    stage: &Stage<'_>,
    ordinal: Ordinal,
    pod: &Pod,
) -> Result<(), ActError> {
    let seen = stage.observed.instances.get(&ordinal);
    let seen = seen.and_then(|instance| instance.claim.present());
    if seen.is_some_and(|claim| claim.deleting) {
        return Ok(());
    }
    let ends = ends_with(&namespaced(stage), pod).await;
    match ends.map_err(ActError::Volume)? {
        Some(name) => Err(ActError::ClaimEndsUnseen { name }),
        None => Ok(()),
    }
}

/// Reads the PVC from the API server, or returns `None` if it does not exist. Fails if it was
/// recreated or belongs to another cluster.
async fn live(
    stage: &Stage<'_>,
    which: &Which<'_>,
) -> Result<Option<PersistentVolumeClaim>, ActError> {
    let name = names::volume_claim(&stage.observed.cluster, which.ordinal.0, which.generation);
    let api: Api<PersistentVolumeClaim> = namespaced(stage);
    let Some(claim) = api.get_opt(&name).await.map_err(ActError::Volume)? else {
        return Ok(None);
    };
    match is_of(stage.live, &claim) && claim.uid().as_deref() == Some(which.uid) {
        true => Ok(Some(claim)),
        false => Err(ActError::AnotherClaim { name }),
    }
}

async fn patch(
    stage: &Stage<'_>,
    claim: &PersistentVolumeClaim,
    annotations: &Value,
) -> Result<Effect, ActError> {
    let written = annotate(&namespaced(stage), claim, annotations).await;
    written.map_err(ActError::Volume)
}

/// Patches the annotations if the PVC is unchanged since it was read. A missing PVC is ignored.
pub(crate) async fn annotate(
    api: &Api<PersistentVolumeClaim>,
    claim: &PersistentVolumeClaim,
    annotations: &Value,
) -> Result<Effect, kube::Error> {
    let patch = json!({"metadata": {
        "uid": claim.uid(),
        "resourceVersion": claim.resource_version(),
        "annotations": annotations,
    }});
    let params = PatchParams {
        field_manager: Some(FieldManager::Retention.name().to_owned()),
        ..PatchParams::default()
    };
    match api
        .patch(&claim.name_any(), &params, &Patch::Merge(patch))
        .await
    {
        Ok(_) => Ok(Effect::Applied),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(Effect::AsWanted),
        Err(error) => Err(error),
    }
}
