//! The Pod template shared by the archiver, the Jobs and the proxy.
//!
//! These Pods lack the cluster label. Instance selectors, anti-affinity rules and the operator's
//! instance caches therefore do not see them.

use k8s_openapi::api::core::v1::{
    Affinity, Container, PodSpec, PodTemplateSpec, Toleration, Volume, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use wire::layout;

use crate::labels::{self, Component, Labels};
use crate::pod::{self, InstanceGeneration, mount, read_only};
use crate::service::PORT_PROBES;
use crate::validate::ValidatedCluster;
use crate::{backup, image_check, proxy};

/// How long a Deployment's Pod stays on a failed node. Kubernetes' default is five minutes.
const NODE_FAILURE_TOLERATION_SECONDS: i64 = 30;
const NODE_FAILURE_TAINTS: [&str; 2] = [
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
];
const FIRST_INSTANCE: InstanceGeneration = InstanceGeneration {
    ordinal: 0,
    generation: 0,
};
/// A restored copy of an archiver or Job would write to the original cluster's backups.
const VELERO_EXCLUDE: &str = "velero.io/exclude-from-backup";
/// The instances' longer period is for the shutdown of their mysqld.
const TERMINATION_GRACE_SECONDS: i64 = 60;

/// A Pod with one container that runs `katazuke`.
pub(crate) struct AuxiliaryPod {
    pub(crate) spec: PodSpec,
    pub(crate) container: Container,
    pub(crate) labels: Labels,
    pub(crate) annotations: Labels,
    /// The volumes of the first instance that are not mounted yet.
    instance_volumes: Vec<Volume>,
}

impl AuxiliaryPod {
    /// Starts from the first instance's Pod, with its user and scheduling constraints.
    pub(crate) fn new(cluster: &ValidatedCluster, component: Component, agent_image: &str) -> Self {
        let init_container = pod::agent_init_container(cluster, agent_image, None);
        let mut spec = pod::pod_spec(cluster, FIRST_INSTANCE, init_container);
        let instance_volumes = spec.volumes.take().unwrap_or_default();
        spec.hostname = None;
        spec.subdomain = None;
        spec.termination_grace_period_seconds = Some(TERMINATION_GRACE_SECONDS);
        let mut labels = image_check::labels_without_anti_affinity(cluster);
        labels.extend(auxiliary_labels(cluster, component));
        let container = Container {
            name: backup::CONTAINER.to_owned(),
            ports: Some(vec![pod::port(PORT_PROBES, layout::PROBE_PORT)]),
            security_context: Some(pod::container_security(cluster)),
            termination_message_policy: Some("FallbackToLogsOnError".to_owned()),
            ..Container::default()
        };
        Self {
            spec,
            container,
            labels,
            annotations: cluster.pod_template.annotations.clone(),
            instance_volumes,
        }
    }

    /// Drops the rules that spread instances. This Pod may share a node with one.
    pub(crate) fn keep_only_node_constraints(&mut self) {
        let node_affinity = self.spec.affinity.take().and_then(|all| all.node_affinity);
        self.spec.affinity = node_affinity.map(|node_affinity| Affinity {
            node_affinity: Some(node_affinity),
            ..Affinity::default()
        });
        self.spec.topology_spread_constraints = None;
    }

    pub(crate) fn add_args(&mut self, args: impl IntoIterator<Item = String>) {
        self.container.args.get_or_insert_default().extend(args);
    }

    /// Mounts `source` under the name in `mount`.
    pub(crate) fn add_volume(&mut self, mount: VolumeMount, source: Volume) {
        let name = mount.name.clone();
        let volumes = self.spec.volumes.get_or_insert_default();
        volumes.push(Volume { name, ..source });
        let mounts = self.container.volume_mounts.get_or_insert_default();
        mounts.push(mount);
    }

    /// Mounts the first instance's volume with the name in `mount`.
    pub(crate) fn add_instance_volume(&mut self, mount: VolumeMount) {
        let mut volumes = self.instance_volumes.iter();
        if let Some(source) = volumes.find(|volume| volume.name == mount.name).cloned() {
            self.add_volume(mount, source);
        }
    }

    pub(crate) fn add_tls_secret(&mut self, name: String) {
        self.add_volume(
            read_only(mount("tls", layout::TLS_DIR)),
            secret_source(name),
        );
    }

    pub(crate) fn shorten_node_failure_tolerations(&mut self) {
        shorten_node_failure_tolerations(&mut self.spec);
    }

    pub(crate) fn into_template(mut self) -> PodTemplateSpec {
        for init_container in self.spec.init_containers.iter_mut().flatten() {
            init_container.resources = self.container.resources.as_ref().map(pod::init_resources);
        }
        self.spec.containers = vec![self.container];
        PodTemplateSpec {
            metadata: Some(ObjectMeta {
                labels: Some(self.labels),
                annotations: (!self.annotations.is_empty()).then_some(self.annotations),
                ..ObjectMeta::default()
            }),
            spec: Some(self.spec),
        }
    }
}

/// The operator's labels on these Pods and on a scratch PVC.
pub(crate) fn auxiliary_labels(cluster: &ValidatedCluster, component: Component) -> Labels {
    let mut labels = selector_labels(&cluster.name, component);
    labels.insert(labels::MANAGED_BY.to_owned(), labels::KATAZUKE.to_owned());
    labels.insert(labels::CLUSTER_UID.to_owned(), cluster.uid.clone());
    labels.insert(VELERO_EXCLUDE.to_owned(), "true".to_owned());
    labels
}

/// The labels of a Deployment or Job.
pub(crate) fn workload_labels(cluster: &ValidatedCluster, component: Component) -> Labels {
    let mut labels = labels::common_labels(cluster, component);
    labels.insert(VELERO_EXCLUDE.to_owned(), "true".to_owned());
    labels
}

/// Selects a cluster's Pods of one component.
pub(crate) fn selector_labels(cluster: &str, component: Component) -> Labels {
    let cluster_label = if component == Component::Proxy {
        proxy::POD_LABEL
    } else {
        backup::POD_LABEL
    };
    [
        (cluster_label, cluster),
        (labels::COMPONENT, component.as_str()),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .into()
}

pub(crate) fn secret_source(name: String) -> Volume {
    Volume {
        secret: Some(pod::secret_volume(name, None)),
        ..Volume::default()
    }
}

/// Lets a Deployment replace its Pod soon after the node fails. Existing tolerations take precedence.
pub(crate) fn shorten_node_failure_tolerations(spec: &mut PodSpec) {
    let tolerations = spec.tolerations.get_or_insert_default();
    for taint in NODE_FAILURE_TAINTS {
        if tolerations
            .iter()
            .all(|it| it.key.as_deref() != Some(taint))
        {
            tolerations.push(Toleration {
                key: Some(taint.to_owned()),
                operator: Some("Exists".to_owned()),
                effect: Some("NoExecute".to_owned()),
                toleration_seconds: Some(NODE_FAILURE_TOLERATION_SECONDS),
                value: None,
            });
        }
    }
}
