//! The apply steps shared by all kinds, and the PodDisruptionBudget, which needs no others.

use std::fmt::Debug;
use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::NamespaceResourceScope;
use kube::{Resource, ResourceExt};
use manifests::FieldManager;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::apply::{apply, kind};
use super::error::ReconcileError;
use super::fetch::OwnedObjects;
use super::{ResourceReconciler, ValidatedSpec, is_bootstrapped};

impl ResourceReconciler {
    /// Checks an object for a name conflict and applies it.
    pub(super) async fn reconcile_object<K>(
        &mut self,
        resource: &MySQLCluster,
        manager: FieldManager,
        desired: &K,
        cached: Option<Arc<K>>,
    ) -> Result<(), ReconcileError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Serialize
            + DeserializeOwned
            + Clone
            + Debug,
    {
        let live = self
            .get_checking_name_conflict(resource, desired, cached)
            .await?;
        self.apply_and_report(resource, manager, desired, live)
            .await
    }

    /// Applies an object and reports the outcome.
    pub(super) async fn apply_and_report<K>(
        &mut self,
        resource: &MySQLCluster,
        manager: FieldManager,
        desired: &K,
        live: Option<Arc<K>>,
    ) -> Result<(), ReconcileError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Serialize
            + DeserializeOwned
            + Clone
            + Debug,
    {
        let client = self.context.client.clone();
        let applied = apply(&client, &mut self.apply_history, manager, desired, live).await?;
        self.report_apply_outcome(resource, (kind::<K>(), &desired.name_any()), &applied);
        Ok(())
    }

    pub(super) async fn reconcile_pdb(
        &mut self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
        objects: &OwnedObjects,
    ) -> Result<(), ReconcileError> {
        let Some(mut desired) = objects.desired_pdb(valid_spec) else {
            return Ok(());
        };
        if !is_bootstrapped(resource) {
            manifests::allow_unready_evictions(&mut desired);
        }
        let live = objects.pdbs.get(&desired.name_any()).cloned();
        self.reconcile_object(resource, FieldManager::Disruption, &desired, live)
            .await
    }
}
