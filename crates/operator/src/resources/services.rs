//! Reconciles a cluster's headless, primary and replica Services.

use api::MySQLCluster;
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt;
use manifests::FieldManager;

use super::error::ReconcileError;
use super::fetch::Fetched;
use super::taken::has_begun;
use super::{Owned, Valid};

impl Owned {
    /// Checks all Service names first, so that nothing is created for a new cluster with a name
    /// conflict.
    pub(super) async fn services(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
    ) -> Result<(), ReconcileError> {
        let manifests::Services {
            headless,
            primary,
            replica,
        } = manifests::services(&valid.cluster);
        let wanted = [headless, primary, replica];
        let is_there = |one: &Service| fetched.services.contains_key(&one.name_any());
        let context = self.context.clone();
        let _alone = match wanted.iter().all(is_there) {
            true => None,
            false => Some(context.naming.lock().await),
        };
        if !has_begun(resource) {
            self.rival(resource)?;
        }
        let (mut failed, mut free) = (Ok(()), Vec::new());
        for wanted in wanted {
            let cached = fetched.services.get(&wanted.name_any()).cloned();
            match self.present(resource, &wanted, cached).await {
                Ok(live) => free.push((wanted, live)),
                Err(error) if error.forbids_to_begin() => return Err(error),
                Err(error) => failed = Err(error),
            }
        }
        for (wanted, live) in free {
            let put = self.put(resource, FieldManager::Services, &wanted, live);
            failed = put.await.and(failed);
        }
        failed
    }
}
