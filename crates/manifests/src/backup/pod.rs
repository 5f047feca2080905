//! The Pod template shared by the archiver and the Jobs, including access to the store.

use api::StoreSpec;
use k8s_openapi::api::core::v1::{
    Affinity, Container, PersistentVolumeClaimVolumeSource, PodAffinityTerm, PodSpec,
    PodTemplateSpec, Volume, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use wire::backup::{STORE_SECRET_DIR, STORE_VOLUME_DIR};
use wire::layout;

use super::{CONTAINER, POD_LABEL};
use crate::labels::{self, Component, Labels};
use crate::pod::{self, InstanceGeneration, mount, read_only};
use crate::service::PORT_PROBES;
use crate::validate::ValidatedCluster;
use crate::{image_check, names};

const FIRST_INSTANCE: InstanceGeneration = InstanceGeneration {
    ordinal: 0,
    generation: 0,
};
/// A restored copy of an archiver or Job would write to the original cluster's backups.
const VELERO_EXCLUDE: &str = "velero.io/exclude-from-backup";
/// Makes Azure's webhook project the ServiceAccount's token into the Pod.
const AZURE_WORKLOAD_IDENTITY: &str = "azure.workload.identity/use";

/// A Pod with one container that runs `katazuke backup`.
pub(super) struct BackupPod {
    pub(super) spec: PodSpec,
    pub(super) container: Container,
    labels: Labels,
    pub(super) annotations: Labels,
    /// The volumes of the first instance that are not mounted yet.
    instance_volumes: Vec<Volume>,
}

impl BackupPod {
    /// Starts from the first instance's Pod, with its user and scheduling constraints.
    pub(super) fn new(cluster: &ValidatedCluster, component: Component, agent_image: &str) -> Self {
        let init_container = pod::agent_init_container(cluster, agent_image, None);
        let mut spec = pod::pod_spec(cluster, FIRST_INSTANCE, init_container);
        let instance_volumes = spec.volumes.take().unwrap_or_default();
        spec.hostname = None;
        spec.subdomain = None;
        // The instances' longer period is for the shutdown of their mysqld.
        spec.termination_grace_period_seconds = Some(pod::TERMINATION_GRACE_SECONDS);
        let mut labels = image_check::labels_without_anti_affinity(cluster);
        labels.extend(selector_labels(&cluster.name, component));
        labels.insert(labels::MANAGED_BY.to_owned(), labels::KATAZUKE.to_owned());
        labels.insert(labels::CLUSTER_UID.to_owned(), cluster.uid.clone());
        labels.insert(VELERO_EXCLUDE.to_owned(), "true".to_owned());
        let container = Container {
            name: CONTAINER.to_owned(),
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
    pub(super) fn keep_only_node_constraints(&mut self) {
        let node_affinity = self.spec.affinity.take().and_then(|all| all.node_affinity);
        self.spec.affinity = node_affinity.map(|node_affinity| Affinity {
            node_affinity: Some(node_affinity),
            ..Affinity::default()
        });
        self.spec.topology_spread_constraints = None;
    }

    pub(super) fn add_args(&mut self, args: impl IntoIterator<Item = String>) {
        self.container.args.get_or_insert_default().extend(args);
    }

    /// Mounts `source` under the name in `mount`.
    pub(super) fn add_volume(&mut self, mount: VolumeMount, source: Volume) {
        let name = mount.name.clone();
        let volumes = self.spec.volumes.get_or_insert_default();
        volumes.push(Volume { name, ..source });
        let mounts = self.container.volume_mounts.get_or_insert_default();
        mounts.push(mount);
    }

    /// Mounts the first instance's volume with the name in `mount`.
    pub(super) fn add_instance_volume(&mut self, mount: VolumeMount) {
        let mut volumes = self.instance_volumes.iter();
        if let Some(source) = volumes.find(|volume| volume.name == mount.name).cloned() {
            self.add_volume(mount, source);
        }
    }

    pub(super) fn add_client_certificate(&mut self, cluster: &ValidatedCluster) {
        let source = secret_source(names::backup_tls_secret(&cluster.name));
        self.add_volume(read_only(mount("tls", layout::TLS_DIR)), source);
    }

    /// Adds the store's arguments, volumes and identity.
    pub(super) fn add_store(&mut self, store: &StoreSpec, access: StoreAccess) {
        self.add_args(store_args(store));
        if let Some((claim, _)) = claim_and_prefix(store) {
            let source = Volume {
                persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource {
                    claim_name: claim.to_owned(),
                    read_only: None,
                }),
                ..Volume::default()
            };
            let mount = mount("store", STORE_VOLUME_DIR);
            match access {
                StoreAccess::Read => self.add_volume(read_only(mount), source),
                StoreAccess::Write => self.add_volume(mount, source),
            }
        }
        if let Some(secret) = &store.secret_name {
            let mount = read_only(mount("store-secret", STORE_SECRET_DIR));
            self.add_volume(mount, secret_source(secret.clone()));
        }
        let account = &store.service_account_name;
        self.spec.service_account_name.clone_from(account);
        if account.is_some() && store.url.starts_with("az://") {
            let label = AZURE_WORKLOAD_IDENTITY.to_owned();
            self.labels.insert(label, "true".to_owned());
        }
    }

    pub(super) fn into_template(mut self) -> PodTemplateSpec {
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

#[derive(Clone, Copy)]
pub(super) enum StoreAccess {
    Read,
    Write,
}

/// The labels of a Deployment or Job.
pub(super) fn workload_labels(cluster: &ValidatedCluster, component: Component) -> Labels {
    let mut labels = labels::common_labels(cluster, component);
    labels.insert(VELERO_EXCLUDE.to_owned(), "true".to_owned());
    labels
}

/// Selects a cluster's Pods of one component.
pub(super) fn selector_labels(cluster: &str, component: Component) -> Labels {
    [
        (POD_LABEL, cluster),
        (labels::COMPONENT, component.as_str()),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .into()
}

/// The node of a cluster's archiver, if the store is a PVC that may attach to only one node.
pub(super) fn store_node(store: &StoreSpec, cluster: &str) -> Option<PodAffinityTerm> {
    claim_and_prefix(store)?;
    let archiver = selector_labels(cluster, Component::Archiver);
    Some(PodAffinityTerm {
        label_selector: Some(labels::selector(archiver)),
        topology_key: "kubernetes.io/hostname".to_owned(),
        ..PodAffinityTerm::default()
    })
}

/// Splits a `pvc://` URL. The prefix is empty or starts with a slash.
fn claim_and_prefix(store: &StoreSpec) -> Option<(&str, &str)> {
    let path = store.url.strip_prefix("pvc://")?;
    Some(path.split_at(path.find('/').unwrap_or(path.len())))
}

fn store_args(store: &StoreSpec) -> Vec<String> {
    let StoreSpec {
        url,
        secret_name,
        service_account_name,
        endpoint,
        region,
        encryption,
    } = store.clone();
    let volume = claim_and_prefix(store);
    let url = volume.map_or(url, |(_, prefix)| {
        format!("file://{STORE_VOLUME_DIR}{prefix}")
    });
    let encryption_type = encryption.as_ref().map(|it| it.encryption_type.to_string());
    let mut args = named_args([
        ("store-url", Some(url)),
        (
            "store-secret-dir",
            secret_name.map(|_| STORE_SECRET_DIR.to_owned()),
        ),
        ("store-endpoint", endpoint),
        ("store-region", region),
        ("store-encryption", encryption_type),
        ("store-kms-key-id", encryption.and_then(|it| it.kms_key_id)),
    ]);
    if service_account_name.is_some() && volume.is_none() {
        args.push("--workload-identity".to_owned());
    }
    args
}

/// Formats the arguments that have a value. Kubernetes expands `$(NAME)` and unescapes `$$`.
pub(super) fn named_args<'a>(
    args: impl IntoIterator<Item = (&'a str, Option<String>)>,
) -> Vec<String> {
    let format = |(name, value): (&str, Option<String>)| {
        Some(format!("--{name}={}", value?.replace('$', "$$")))
    };
    args.into_iter().filter_map(format).collect()
}

fn secret_source(name: String) -> Volume {
    Volume {
        secret: Some(pod::secret_volume(name, None)),
        ..Volume::default()
    }
}
