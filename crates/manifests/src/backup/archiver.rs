//! Builds the binlog archiver's Deployment, and the Service through which agents reach it.

use k8s_openapi::api::apps::v1::{
    Deployment, DeploymentSpec, DeploymentStrategy, RollingUpdateDeployment,
};
use k8s_openapi::api::core::v1::{PodTemplateSpec, Service, ServiceSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use wire::layout;

use super::pod::{StoreAccess, store_node};
use super::{
    ValidatedBackup, cluster_argument, differences, ignore_arguments, mysql_address, resources,
};
use crate::labels::{self, Component};
use crate::pod::auxiliary::{AuxiliaryPod, selector_labels, workload_labels};
use crate::pod::{environment, mount, probe, resource_requirements, to_strings};
use crate::replacement::SUPPORTS_REPLACE;
use crate::service::{self, PORT_PROBES};
use crate::validate::ValidatedCluster;
use crate::{names, owner};

/// Whether the archiver has a Pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArchiverMode {
    /// It has one.
    Running,
    /// The cluster is offline.
    Stopped,
}

/// Builds the archiver's Deployment; `agent_image` is the operator's own image.
pub fn archiver_deployment(
    cluster: &ValidatedCluster,
    backup: &ValidatedBackup,
    mode: ArchiverMode,
    agent_image: &str,
) -> Deployment {
    let labels = workload_labels(cluster, Component::Archiver);
    let selector = selector_labels(&cluster.name, Component::Archiver);
    let mut metadata = owner::owned_metadata(cluster, names::archiver(&cluster.name), labels);
    metadata.annotations = Some([(SUPPORTS_REPLACE.to_owned(), "true".to_owned())].into());
    Deployment {
        metadata,
        spec: Some(DeploymentSpec {
            replicas: Some(i32::from(mode == ArchiverMode::Running)),
            revision_history_limit: Some(0),
            selector: labels::selector(selector),
            // Unlike Recreate, this does not wait for a Pod that is terminating on a failed node.
            // Two archivers are safe, because only one can create the next segment.
            strategy: Some(DeploymentStrategy {
                type_: Some("RollingUpdate".to_owned()),
                rolling_update: Some(RollingUpdateDeployment {
                    max_surge: Some(IntOrString::Int(0)),
                    max_unavailable: Some(IntOrString::Int(1)),
                }),
            }),
            template: pod_template(cluster, backup, agent_image),
            ..DeploymentSpec::default()
        }),
        status: None,
    }
}

fn pod_template(
    cluster: &ValidatedCluster,
    backup: &ValidatedBackup,
    agent_image: &str,
) -> PodTemplateSpec {
    let namespace = &cluster.namespace;
    let name = &cluster.name;
    let mut pod = AuxiliaryPod::new(cluster, Component::Archiver, agent_image);
    pod.keep_only_node_constraints();
    // Backup Jobs then run on the archiver's node.
    if store_node(&backup.spec.store, name).is_some() {
        crate::architecture::constrain(&mut pod.spec, cluster, None);
    }
    pod.spec.init_containers = None;
    let safe_to_evict = pod.annotations.entry(labels::SAFE_TO_EVICT.to_owned());
    safe_to_evict.or_insert_with(|| "true".to_owned());
    pod.shorten_node_failure_tolerations();
    pod.container.image = Some(agent_image.to_owned());
    // For HTTPS_PROXY and NO_PROXY, which may come from `envFrom` or refer to other variables.
    environment::inherit_variables(&mut pod.container, &cluster.pod_template);
    let amounts = backup
        .spec
        .archiver_resources
        .clone()
        .unwrap_or_else(|| resources::archiver(&cluster.resources));
    pod.container.resources = Some(resource_requirements(&amounts));
    pod.container.liveness_probe = Some(probe("/livez", 10, 6));
    pod.container.readiness_probe = Some(probe("/readyz", 5, 3));
    pod.add_args(to_strings(["backup", "archive"]));
    pod.add_store(&backup.spec.store, StoreAccess::Write);
    let primary = mysql_address(&names::primary_host(namespace, name));
    pod.add_args([cluster_argument(cluster), format!("--primary={primary}")]);
    pod.add_args((0..cluster.replicas).map(|ordinal| {
        let host = names::instance_host(namespace, name, ordinal);
        format!("--instance={}", mysql_address(&host))
    }));
    pod.add_args([format!(
        "--interval-seconds={}",
        backup.archive_every_seconds
    )]);
    pod.add_args(ignore_arguments(backup));
    pod.add_args(differences::arguments(&backup.differences));
    pod.add_client_certificate(cluster);
    pod.add_instance_volume(mount("tmp", layout::TMP_DIR));
    pod.into_template()
}

/// Builds the archiver's Service. An unready archiver still reports what has been archived.
pub fn archiver_service(cluster: &ValidatedCluster) -> Service {
    let labels = labels::common_labels(cluster, Component::Archiver);
    Service {
        metadata: owner::owned_metadata(cluster, names::archiver(&cluster.name), labels),
        spec: Some(ServiceSpec {
            ports: Some(vec![service::port(PORT_PROBES, layout::PROBE_PORT)]),
            publish_not_ready_addresses: Some(true),
            selector: Some(selector_labels(&cluster.name, Component::Archiver)),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}
