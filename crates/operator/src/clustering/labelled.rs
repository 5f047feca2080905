//! Remembers written role labels until the Pod cache catches up, to avoid redundant patches.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use katazuke_core::Observed;
use katazuke_core::observed::Role;
use katazuke_core::record::Ordinal;
use kube::ResourceExt;

use super::observe::read_role;

/// The role last written to each instance's Pod.
#[derive(Debug, Default)]
pub(crate) struct Labelled(BTreeMap<Ordinal, Written>);

#[derive(Debug)]
struct Written {
    pod: String,
    role: Option<Role>,
    version: u64,
}

impl Labelled {
    /// Records a written role and the resulting resource version.
    pub(crate) fn note(
        &mut self,
        observed: &Observed,
        of: Ordinal,
        role: Option<Role>,
        version: Option<&str>,
    ) {
        let pod = observed.instances.get(&of);
        let pod = pod.and_then(|instance| instance.pod.present());
        let version = version.and_then(|version| version.parse().ok());
        if let (Some(pod), Some(version)) = (pod, version) {
            let pod = pod.uid.clone();
            self.0.insert(of, Written { pod, role, version });
        }
    }

    /// Returns the written role if the cached Pod predates it, otherwise the role in its labels.
    pub(crate) fn role(&self, of: Ordinal, pod: &Pod) -> Option<Role> {
        let version = pod.resource_version();
        let version = version.and_then(|version| version.parse::<u64>().ok());
        let is_newer = |written: &&Written| {
            pod.metadata.uid.as_deref() == Some(written.pod.as_str())
                && version.is_some_and(|version| version < written.version)
        };
        if let Some(written) = self.0.get(&of).filter(is_newer) {
            return written.role;
        }
        read_role(pod)
    }
}
