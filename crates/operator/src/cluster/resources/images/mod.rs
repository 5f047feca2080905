//! Changes of `spec.image`. This module observes which image each instance has, and whether mysqld
//! started with it.

pub(super) mod check;
pub(super) mod upgrade_hold;

use std::collections::BTreeSet;
use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::Pod;
use katazuke_core::record::Ordinal;
use kube::ResourceExt;

use super::pass::Pass;
use crate::context::mysqld_states::MysqldStates;
use crate::model::image_history::InstanceImage;
use crate::model::pod_diagnosis::{EventMessages, diagnose_pod};
use crate::model::record::read_ha_record;
use crate::model::start_outcome::StartOutcome;
use crate::model::validated_spec::{ValidatedSpec, instance_identity};

/// Container waiting reasons that another image can resolve.
const IMAGE_FAILURES: [&str; 3] = ["ImagePullBackOff", "ErrImageNeverPull", "CrashLoopBackOff"];

/// The references, such as a digest or mirror, to which admission rewrote the accepted image.
#[derive(Default)]
pub(super) struct ImageAliases {
    requested: String,
    aliases: BTreeSet<String>,
}

impl ImageAliases {
    pub(super) fn observe_images(
        &mut self,
        pass: Pass<'_>,
        accepted: &ValidatedSpec,
        states: &MysqldStates,
        events: &EventMessages,
    ) -> Vec<InstanceImage> {
        let pods = pass.instance_pods();
        let Self { requested, aliases } = self;
        if *requested != accepted.cluster.image {
            requested.clone_from(&accepted.cluster.image);
            aliases.clear();
        }
        // A Pod that matches the spec was created with its image, whichever reference it shows.
        for (ordinal, pod) in &pods {
            if matches_spec(accepted, pass.resource, *ordinal, pod) {
                aliases.extend(mysqld_image(pod).map(str::to_owned));
            }
        }

        let observe = |(ordinal, pod): &(Ordinal, Arc<Pod>)| {
            let other = mysqld_image(pod).filter(|image| !aliases.contains(*image));
            let problem = diagnose_pod(pod, std::iter::empty(), events);
            let outcome = states.get(&pod.uid().unwrap_or_default());
            let is_blocked = match &outcome {
                Some(outcome) => matches!(outcome, StartOutcome::Failed(_)),
                None => problem.is_some(),
            };
            let failure = problem.filter(|found| IMAGE_FAILURES.contains(&found.reason.as_str()));
            InstanceImage {
                ordinal: *ordinal,
                pod: pod.name_any(),
                image: other.unwrap_or(requested).to_owned(),
                outcome: outcome.or(failure.map(|found| StartOutcome::Failed(found.message))),
                is_blocked,
            }
        };
        pods.iter().map(observe).collect()
    }
}

/// Whether the Pod is known to need no restart for this spec.
pub(super) fn matches_spec(
    spec: &ValidatedSpec,
    resource: &MySQLCluster,
    ordinal: Ordinal,
    pod: &Pod,
) -> bool {
    read_ha_record(resource).is_ok_and(|record| {
        let instance = instance_identity(ordinal, record.generation(ordinal));
        manifests::needs_restart(pod, &spec.cluster, instance) == Some(false)
    })
}

pub(super) fn mysqld_image(pod: &Pod) -> Option<&str> {
    let mut containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let mysqld = containers.find(|container| container.name == manifests::MYSQLD_CONTAINER)?;
    mysqld.image.as_deref()
}
