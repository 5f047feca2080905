//! Deletes owned objects that are no longer desired. Candidates are found by label, ownership is
//! confirmed with a live read, and the deletion is conditional on the UID and resource version.
//! Pods and PVCs have their own rules and are not pruned.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::NamespaceResourceScope;
use kube::api::{DeleteParams, Preconditions};
use kube::{Api, Resource, ResourceExt};
use manifests::names;
use serde::de::DeserializeOwned;

use super::apply::kind;
use super::error::ReconcileError;
use super::fetch::Fetched;
use super::{Owned, Valid, game_days};
use crate::clustering::belongs;
use crate::context::reference;
use crate::events::{Happening, Reason};

impl Owned {
    /// Prunes each kind independently.
    pub(super) async fn tidy(
        &self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
    ) -> Result<(), ReconcileError> {
        let cluster = &valid.cluster;
        let manifests::Services {
            headless,
            primary,
            replica,
        } = manifests::services(cluster);
        let services = [headless, primary, replica].map(|service| service.name_any());
        let name = &cluster.name;
        let leaves = fetched.ordinals.iter();
        let mut secrets: Vec<String> = leaves.map(|of| names::tls_secret(name, *of)).collect();
        secrets.extend([names::ca_secret(name), names::app_secret(name)]);
        if game_days::are_allowed(valid, self.context.game_days) {
            secrets.push(names::game_day_secret(name));
        }
        let budget = fetched.budget(valid).map(|budget| budget.name_any());
        let config = manifests::config_map(cluster).name_any();
        for result in [
            self.keep_only(resource, &fetched.services, services).await,
            self.keep_only(resource, &fetched.secrets, secrets).await,
            self.keep_only(resource, &fetched.config_maps, [config])
                .await,
            self.keep_only(resource, &fetched.budgets, budget).await,
        ] {
            result?;
        }
        Ok(())
    }

    /// Deletes the owned objects whose names are not in `desired`.
    async fn keep_only<K>(
        &self,
        resource: &MySQLCluster,
        seen: &std::collections::BTreeMap<String, Arc<K>>,
        wanted: impl IntoIterator<Item = String>,
    ) -> Result<(), ReconcileError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + DeserializeOwned
            + Clone
            + Debug,
    {
        let wanted: BTreeSet<String> = wanted.into_iter().collect();
        let mut failed = Ok(());
        for (name, object) in seen.iter().filter(|(name, _)| !wanted.contains(*name)) {
            if !belongs(&**object, &self.uid) {
                continue;
            }
            match self.remove::<K>(name, object.uid()).await {
                Ok(false) => {}
                Ok(true) => {
                    let note = format!(
                        "Deleted {} {name}, which the cluster no longer needs.",
                        kind::<K>()
                    );
                    let happening = Happening::new(Reason::ObjectDeleted, note);
                    self.context.voice.tell(&reference(resource), happening);
                }
                Err(error) => failed = Err(error),
            }
        }
        failed
    }

    /// Deletes the object if it still has this UID and belongs to the cluster.
    async fn remove<K>(&self, name: &str, uid: Option<String>) -> Result<bool, ReconcileError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + DeserializeOwned
            + Clone
            + Debug,
    {
        let failed = |verb: &'static str, source: kube::Error| ReconcileError::Api {
            verb,
            kind: kind::<K>(),
            name: name.to_owned(),
            source: Box::new(source),
        };
        let api: Api<K> = Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let live = api.get_opt(name).await;
        let Some(live) = live.map_err(|error| failed("read", error))? else {
            return Ok(false);
        };
        if !belongs(&live, &self.uid)
            || live.uid() != uid
            || live.meta().deletion_timestamp.is_some()
        {
            return Ok(false);
        }
        let params = DeleteParams::default().preconditions(Preconditions {
            uid,
            resource_version: live.resource_version(),
        });
        match api.delete(name, &params).await {
            Ok(_) => Ok(true),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
            Err(error) => Err(failed("delete", error)),
        }
    }
}
