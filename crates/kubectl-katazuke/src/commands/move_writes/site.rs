//! Where each cluster of a move is, and what was last read from it.

use api::{MySQLCluster, SourcePhase};
use kube::api::Patch;
use kube::{Client, ResourceExt};
use serde_json::{Value, json};

use crate::shared::backend::NamespacedName;
use crate::shared::cluster::ha_record;
use crate::shared::error::PluginError;
use crate::shared::invocation::Invocation;
use crate::shared::objects::{Objects, StepError, patch_params};
use crate::shared::standby::{is_standby, phase, status_message};
use crate::shared::text::context_reminder;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    /// The cluster that gives up the writes.
    From,
    To,
}

pub(super) struct Pair<T> {
    pub from: T,
    pub to: T,
}

impl<T> Pair<T> {
    pub(super) fn get(&self, side: Side) -> &T {
        match side {
            Side::From => &self.from,
            Side::To => &self.to,
        }
    }
}

pub(super) struct Site {
    pub objects: Objects,
    pub name: String,
    /// Includes the context, because both clusters usually have the same name and namespace.
    pub label: String,
    context_option: String,
}

impl Site {
    pub(super) fn new(
        invocation: &Invocation<'_>,
        client: Client,
        context: Option<&str>,
        target: NamespacedName<'_>,
    ) -> Self {
        let NamespacedName { namespace, name } = target;
        let place = context.unwrap_or("the current context");
        Self {
            objects: Objects::new(client, namespace),
            name: name.to_owned(),
            label: format!("{namespace}/{name} in {place}"),
            context_option: invocation.option_for_context(context),
        }
    }

    pub(super) async fn read(&self) -> Result<Observed, StepError> {
        let read = self.objects.get::<MySQLCluster>(&self.name).await;
        let missing =
            || PluginError::not_found(format!("MySQLCluster {} does not exist", self.label));
        Ok(Observed {
            cluster: read
                .map_err(|it| it.about(&self.label))?
                .ok_or_else(missing)?,
            label: self.label.clone(),
            context_option: self.context_option.clone(),
        })
    }

    /// The operator records promotions and demotions under the same precondition, so the patch
    /// applies only to the HA record on which it was decided.
    pub(super) async fn patch(&self, seen: &Observed, source: &Value) -> Result<(), StepError> {
        let metadata = json!({"resourceVersion": seen.cluster.resource_version()});
        let patch = Patch::Merge(json!({"metadata": metadata, "spec": {"source": source}}));
        let params = patch_params().validation_strict();
        let result = self
            .objects
            .patch::<MySQLCluster>(&self.name, &params, &patch)
            .await;
        result.map_err(|it| it.about(&self.label))
    }

    /// Without strict validation, an older CRD would silently drop the request.
    pub(super) async fn dry_run(&self, source: &Value) -> Result<(), StepError> {
        let patch = Patch::Merge(json!({"spec": {"source": source}}));
        let params = patch_params().validation_strict().dry_run();
        let result = self
            .objects
            .patch::<MySQLCluster>(&self.name, &params, &patch)
            .await;
        result.map_err(|it| it.about(&self.label))
    }
}

pub(super) struct Observed {
    pub cluster: MySQLCluster,
    pub label: String,
    pub context_option: String,
}

impl Observed {
    pub(super) fn has_data(&self) -> bool {
        ha_record(&self.cluster).is_some_and(|it| it.primary.is_some())
    }

    /// Whether the cluster is no standby, and any promotion has finished.
    pub(super) fn is_writable(&self) -> bool {
        !is_standby(&self.cluster)
            && matches!(
                phase(&self.cluster),
                None | Some(SourcePhase::Promoted | SourcePhase::DemotionPending)
            )
    }

    pub(super) fn is_status_current(&self) -> bool {
        let status = self.cluster.status.as_ref();
        status.and_then(|it| it.observed_generation) == self.cluster.metadata.generation
    }

    pub(super) fn why(&self) -> String {
        if !self.is_status_current() {
            return format!("{}: Waiting for the operator to read the spec.", self.label);
        }
        let why = format!("{}: {}", self.label, status_message(&self.cluster));
        match context_reminder(&why, &self.context_option) {
            Some(reminder) => format!("{why} {reminder}"),
            None => why,
        }
    }
}
