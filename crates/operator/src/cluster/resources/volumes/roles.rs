//! Copies each Pod's role label to its PVC, so that a retained volume shows its last role.

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::{Api, ResourceExt};
use leader::api_error::ApiStatus;
use manifests::{ConflictPolicy, labels};

use crate::cluster::resources::apply::{ApplyOutcome, kind, report_outcome};
use crate::cluster::resources::error::ReconcileError;
use crate::cluster::resources::owned_objects::OwnedObjects;
use crate::cluster::resources::pass::Pass;
use crate::cluster::role_labels;
use crate::k8s::conflict::{ApplyConflict, ConflictingField};

/// Runs separately from the write of the Pod's label, because a crash between two writes would
/// otherwise leave the PVC's label stale permanently.
pub(crate) async fn reconcile_pvc_roles(
    pass: Pass<'_>,
    objects: &OwnedObjects,
) -> Result<(), ReconcileError> {
    let mut outcome = Ok(());
    for (name, role) in &objects.pvc_roles {
        let Some(pvc) = objects.pvcs.get(name) else {
            continue;
        };
        let in_cluster = pvc
            .labels()
            .get(labels::CLUSTER_UID)
            .is_some_and(|uid| uid == pass.uid);
        if !in_cluster || pvc.labels().get(labels::ROLE) == Some(role) {
            continue;
        }
        let updated = set_pvc_role(pass, pvc, role).await;
        outcome = updated.and(outcome);
    }
    outcome
}

async fn set_pvc_role(
    pass: Pass<'_>,
    pvc: &PersistentVolumeClaim,
    role: &str,
) -> Result<(), ReconcileError> {
    let kind = kind::<PersistentVolumeClaim>();
    let name = pvc.name_any();
    pass.check_write_limit(pvc, &[role_labels::ROLE_LABEL_PATH.to_owned()])?;
    let api: Api<PersistentVolumeClaim> = pass.api();
    let uid = pvc.uid().unwrap_or_default();
    match role_labels::set_role_labels(&api, &name, &uid, &[(labels::ROLE, role)]).await {
        Ok(labelled) => {
            report_role_label_takeover(pass, kind, &name, labelled.previous_managers);
            Ok(())
        }
        Err(error) if error.is_not_found() => Ok(()),
        Err(source) => Err(ReconcileError::api("label", kind, &name, source)),
    }
}

/// Reports that the role label was taken over from other field managers.
fn report_role_label_takeover(pass: Pass<'_>, kind: &'static str, name: &str, others: Vec<String>) {
    if others.is_empty() {
        return;
    }
    let conflicting = others.into_iter().map(|manager| ConflictingField {
        field: role_labels::ROLE_LABEL_PATH.to_owned(),
        manager,
    });
    let conflict = ApplyConflict {
        kind,
        name: name.to_owned(),
        fields: conflicting.collect(),
        decision: ConflictPolicy::Take,
    };
    report_outcome(pass, kind, name, &ApplyOutcome::Conflicts(vec![conflict]));
}
