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
use super::fetch::Fetched;
use super::{Owned, Valid};

impl Owned {
    /// Checks an object for a name conflict and applies it.
    pub(super) async fn bring<K>(
        &mut self,
        resource: &MySQLCluster,
        manager: FieldManager,
        wanted: &K,
        cached: Option<Arc<K>>,
    ) -> Result<(), ReconcileError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Serialize
            + DeserializeOwned
            + Clone
            + Debug,
    {
        let live = self.present(resource, wanted, cached).await?;
        self.put(resource, manager, wanted, live).await
    }

    /// Applies an object and reports the outcome.
    pub(super) async fn put<K>(
        &mut self,
        resource: &MySQLCluster,
        manager: FieldManager,
        wanted: &K,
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
        let applied = apply(&client, &mut self.memory, manager, wanted, live).await?;
        self.applied(resource, (kind::<K>(), &wanted.name_any()), &applied);
        Ok(())
    }

    pub(super) async fn budget(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
    ) -> Result<(), ReconcileError> {
        let Some(wanted) = fetched.budget(valid) else {
            return Ok(());
        };
        let live = fetched.budgets.get(&wanted.name_any()).cloned();
        self.bring(resource, FieldManager::Disruption, &wanted, live)
            .await
    }
}
