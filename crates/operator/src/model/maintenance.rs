//! The progress of planned work in a cluster with a maintenance window, and its messages.

use api::{ContainerResources, MaintenanceStatus, MaintenanceWork, PodTemplate};
use serde::{Deserialize, Serialize};

/// Work that continues outside the window. It is stored, so the field names must not change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct StartedWork {
    pub is_restarting: bool,
    /// The class and size of a volume replacement that the user started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requested_volumes: Option<String>,
}

/// What a new leader needs, besides the image and settings, to recreate a Pod without the pending
/// or refused changes. The template includes the pull Secrets of the accepted image.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct StoredMaintenance {
    pub resources: ContainerResources,
    pub pod_template: PodTemplate,
    /// `None` unless a maintenance window applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started: Option<StartedWork>,
}

/// The text for `status.why` and the Event.
pub(crate) fn pending_message(
    status: &MaintenanceStatus,
    namespace: &str,
    cluster: &str,
) -> String {
    let work = MaintenanceWork::describe(&status.pending);
    let when = match &status.starts_at {
        Some(time) => format!("in the maintenance window at {}", time.0),
        None => "in the maintenance window, once all instances are serving".to_owned(),
    };
    format!(
        "The pending {work} will start {when}. To start now, run `kubectl katazuke maintenance \
         start {cluster} --namespace {namespace}`."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn annotation_matches_baseline() {
        compat::assert_round_trip::<StoredMaintenance>("stored/maintenance-state.yaml");
    }
}
