//! Remembers written role labels until the Pod cache catches up, to avoid redundant patches.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use katazuke_core::Observed;
use katazuke_core::observed::Role;
use katazuke_core::record::Ordinal;
use kube::ResourceExt;

use super::role_from_labels;

#[derive(Debug, Default)]
pub(crate) struct RoleLabelCache(BTreeMap<Ordinal, WrittenRoleLabel>);

#[derive(Debug)]
struct WrittenRoleLabel {
    pod_uid: String,
    role: Option<Role>,
    version: u64,
}

impl RoleLabelCache {
    pub(crate) fn record_write(
        &mut self,
        observed: &Observed,
        ordinal: Ordinal,
        role: Option<Role>,
        version: Option<&str>,
    ) {
        if let Some(instance) = observed.instances.get(&ordinal)
            && let Some(pod) = instance.pod.present()
            && let Some(version) = version.and_then(|version| version.parse().ok())
        {
            let written = WrittenRoleLabel {
                pod_uid: pod.uid.clone(),
                role,
                version,
            };
            self.0.insert(ordinal, written);
        }
    }

    /// Returns the written role if the cached Pod predates it, otherwise the role in its labels.
    pub(crate) fn current_role(&self, ordinal: Ordinal, pod: &Pod) -> Option<Role> {
        let version = pod
            .resource_version()
            .and_then(|version| version.parse::<u64>().ok());
        let is_newer = |written: &&WrittenRoleLabel| {
            pod.metadata.uid.as_deref() == Some(written.pod_uid.as_str())
                && version.is_some_and(|version| version < written.version)
        };
        if let Some(written) = self.0.get(&ordinal).filter(is_newer) {
            return written.role;
        }
        role_from_labels(pod)
    }
}
