//! Builds the one-shot Pod that reports an image's MySQL version and validates my.cnf with it. The
//! Pod has the instances' environment, but no data and none of Katazuke's Secrets.

use k8s_openapi::api::core::v1::{
    Affinity, Container, DownwardAPIVolumeFile, DownwardAPIVolumeSource, ObjectFieldSelector, Pod,
    PodReadinessGate, PodSpec, ResourceRequirements, Volume,
};
use wire::layout;

use crate::hash::{self, SPEC_HASH};
use crate::labels::{self, Labels};
use crate::pod::{self, InstanceGeneration, environment, mount, quantities, read_only, to_strings};
use crate::validate::ValidatedCluster;
use crate::{my_cnf, owner, quantity};

/// Label with the cluster's name. The Pod lacks the usual labels, because an anti-affinity rule
/// that selects them would keep it off every node that has an instance.
pub const LABEL: &str = "mysql.katazuke.dev/image-check";
/// Annotation with the my.cnf to validate, which the ConfigMap must not contain yet.
pub const MY_CNF: &str = "mysql.katazuke.dev/my-cnf";

const INSTANCE: InstanceGeneration = InstanceGeneration {
    ordinal: 0,
    generation: 0,
};

/// The name of a cluster's image check Pod.
pub fn name(cluster: &str) -> String {
    format!("{cluster}-image-check")
}

/// The spec hash of the Pod, which identifies what it checks.
pub fn spec_hash(cluster: &ValidatedCluster) -> Option<String> {
    hash::compute_spec_hash(cluster, INSTANCE)
}

/// The Pod. Its termination message is a [`wire::ImageCheckResult`].
pub fn pod(cluster: &ValidatedCluster, agent_image: &str) -> Pod {
    let mut annotations = cluster.pod_template.annotations.clone();
    annotations.extend(spec_hash(cluster).map(|hash| (SPEC_HASH.to_owned(), hash)));
    annotations.insert(MY_CNF.to_owned(), my_cnf(cluster));
    let mut metadata = owner::owned_metadata(cluster, name(&cluster.name), pod_labels(cluster));
    metadata.annotations = Some(annotations);
    let init_container = Container {
        resources: Some(resources(cluster)),
        ..pod::agent_init_container(cluster, agent_image, None)
    };
    let instance = pod::pod_spec(cluster, INSTANCE, init_container);
    let mut volumes = instance.volumes.unwrap_or_default();
    volumes.retain(|volume| volume.empty_dir.is_some());
    volumes.push(config_volume());
    let mut spec = PodSpec {
        hostname: None,
        subdomain: None,
        restart_policy: Some("Never".to_owned()),
        termination_grace_period_seconds: Some(1),
        // Never satisfied, so that no Service routes to this Pod.
        readiness_gates: Some(vec![PodReadinessGate {
            condition_type: LABEL.to_owned(),
        }]),
        containers: Vec::new(),
        volumes: Some(volumes),
        affinity: instance.affinity.map(|affinity| Affinity {
            node_affinity: affinity.node_affinity,
            ..Affinity::default()
        }),
        topology_spread_constraints: None,
        ..instance
    };
    let mut container = container(cluster);
    environment::inherit(&mut spec, &mut container, &cluster.pod_template);
    spec.containers.push(container);
    Pod {
        metadata,
        spec: Some(spec),
        status: None,
    }
}

fn pod_labels(cluster: &ValidatedCluster) -> Labels {
    let mut all = labels_without_anti_affinity(cluster);
    all.insert(labels::MANAGED_BY.to_owned(), labels::KATAZUKE.to_owned());
    all.insert(LABEL.to_owned(), cluster.name.clone());
    all
}

/// Keeps the user's labels, which admission policies may require, unless anti-affinity uses them.
pub(crate) fn labels_without_anti_affinity(cluster: &ValidatedCluster) -> Labels {
    let mut all = cluster.pod_template.labels.clone();
    let affinity = cluster.pod_template.affinity.iter();
    let selectors = affinity
        .flat_map(|affinity| &affinity.pod_anti_affinity)
        .flat_map(|rules| &rules.required_during_scheduling_ignored_during_execution)
        .flatten()
        .flat_map(|term| &term.label_selector);
    for key in selectors.flat_map(labels::selector_keys) {
        all.remove(key);
    }
    all
}

fn container(cluster: &ValidatedCluster) -> Container {
    Container {
        name: pod::MYSQLD_CONTAINER.to_owned(),
        image: Some(cluster.image.clone()),
        command: Some(to_strings([layout::AGENT_BIN])),
        args: Some(pod::agent_args("check-image", cluster, INSTANCE)),
        resources: Some(resources(cluster)),
        security_context: Some(pod::container_security(cluster)),
        volume_mounts: Some(vec![
            mount("run", layout::RUN_DIR),
            mount("tmp", layout::TMP_DIR),
            read_only(mount("bin", layout::BIN_DIR)),
            read_only(mount("config", layout::CONFIG_DIR)),
        ]),
        ..Container::default()
    }
}

/// An instance's amounts, capped at what the check needs. They fit most LimitRanges that admit the
/// instances. Without amounts, the LimitRange's defaults apply as they do to the instances.
fn resources(cluster: &ValidatedCluster) -> ResourceRequirements {
    capped_resources(cluster, "500m", "512Mi")
}

pub(crate) fn capped_resources(
    cluster: &ValidatedCluster,
    cpu: &str,
    memory: &str,
) -> ResourceRequirements {
    let mut resources = pod::init_resources(&pod::resource_requirements(&cluster.resources));
    for amounts in resources.requests.iter_mut().chain(&mut resources.limits) {
        for (name, cap) in quantities([
            ("cpu", cpu),
            ("memory", memory),
            ("ephemeral-storage", "1Gi"),
        ]) {
            if let Some(amount) = amounts.get_mut(&name)
                && quantity::to_nano_units(amount) > quantity::to_nano_units(&cap)
            {
                *amount = cap;
            }
        }
    }
    resources
}

fn config_volume() -> Volume {
    let file = DownwardAPIVolumeFile {
        path: layout::MY_CNF_FILE.to_owned(),
        field_ref: Some(ObjectFieldSelector {
            api_version: None,
            field_path: format!("metadata.annotations['{MY_CNF}']"),
        }),
        ..DownwardAPIVolumeFile::default()
    };
    Volume {
        name: "config".to_owned(),
        downward_api: Some(DownwardAPIVolumeSource {
            default_mode: None,
            items: Some(vec![file]),
        }),
        ..Volume::default()
    }
}
