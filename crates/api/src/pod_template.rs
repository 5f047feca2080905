//! Pod customization. A field added here must be skipped while it is unset, because the serialized
//! template is part of the Pod spec hash.

use k8s_openapi::api::core::v1::{
    Affinity, Container, EnvFromSource, EnvVar, LocalObjectReference, PodSecurityContext,
    SecurityContext, Toleration, TopologySpreadConstraint, Volume, VolumeMount,
};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;

/// Fields that embed large Kubernetes types. The CRD and its reference page omit the descriptions
/// of their subfields, which would exceed the size limit of a client-side `kubectl apply`.
pub const EMBEDDED_POD_FIELDS: [&str; 8] = [
    "containerSecurityContext",
    "env",
    "envFrom",
    "initContainers",
    "securityContext",
    "sidecars",
    "volumeMounts",
    "volumes",
];

/// Pod customization. Changes trigger a rolling restart.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodTemplate {
    /// Additional Pod labels. Katazuke and app.kubernetes.io keys are reserved.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Additional Pod annotations. Katazuke keys are reserved.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// Required node labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: BTreeMap<String, String>,
    /// Pod affinity. Instances also require separate nodes and prefer separate zones, unless podAntiAffinity is an empty object. If its list of required terms is empty, or Katazuke 0.5.0 or earlier created the cluster, they only prefer separate nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,
    /// Pod tolerations.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
    /// Pod topology spread constraints.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub topology_spread_constraints: Vec<TopologySpreadConstraint>,
    /// Secrets for pulling images.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub image_pull_secrets: Vec<LocalObjectReference>,
    /// Pod PriorityClass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority_class_name: Option<String>,
    /// Pod RuntimeClass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runtime_class_name: Option<String>,
    /// Non-root user ID for mysqld.
    #[serde(default = "default_mysql_id")]
    pub run_as_user: i64,
    /// Non-root group ID for mysqld and its volume.
    #[serde(default = "default_mysql_id")]
    pub fs_group: i64,
    /// Containers that run beside mysqld. Without a securityContext, they get one that meets the restricted Pod Security Standard.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sidecars: Vec<Container>,
    /// Init containers, which run after the one that installs the agent. Set restartPolicy: Always for a sidecar that must outlive mysqld, such as a network proxy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub init_containers: Vec<Container>,
    /// Additional volumes. An emptyDir or ephemeral volume named tmp replaces mysqld's temporary directory, by default an emptyDir limited to twice storage.size, or twice autoExpand.maxSize if that is set, and at least 10Gi.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<Volume>,
    /// Additional volume mounts of the mysqld container.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volume_mounts: Vec<VolumeMount>,
    /// Environment variables of the mysqld container, and of backup, restore, archiver and image check Pods.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub env: Vec<EnvVar>,
    /// Sources of environment variables, for the same containers as env.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub env_from: Vec<EnvFromSource>,
    /// ServiceAccount of the instances. Katazuke needs no permissions in it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_account_name: Option<String>,
    /// Whether the ServiceAccount's token is mounted. Defaults to false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub automount_service_account_token: Option<bool>,
    /// Pod security context. Each field that is set replaces Katazuke's value, including runAsUser and fsGroup above.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security_context: Option<Box<PodSecurityContext>>,
    /// Security context of Katazuke's containers. Each field that is set replaces Katazuke's value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container_security_context: Option<Box<SecurityContext>>,
    /// Time for a switchover and a clean shutdown: 40 to 86400 seconds, 300 by default. mysqld is killed if its shutdown takes longer than this minus 30 seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub termination_grace_period_seconds: Option<i64>,
    /// Why the stored template could not be deserialized. The other fields are then meaningless.
    #[serde(skip)]
    pub parse_error: Option<String>,
}

impl PodTemplate {
    /// Records an error instead of failing. An API server may have stored a value that overflows
    /// its Kubernetes type, and the cluster still needs failover.
    pub(crate) fn deserialize_leniently<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Self, D::Error> {
        let value = serde_json::Value::deserialize(deserializer)?;
        let parsed = serde_path_to_error::deserialize(value);
        Ok(parsed.unwrap_or_else(|error| Self {
            parse_error: Some(error.to_string()),
            ..Self::default()
        }))
    }
}

/// The ID of the `mysql` user and group in common images.
const fn default_mysql_id() -> i64 {
    999
}

impl Default for PodTemplate {
    fn default() -> Self {
        Self {
            labels: BTreeMap::new(),
            annotations: BTreeMap::new(),
            node_selector: BTreeMap::new(),
            affinity: None,
            tolerations: Vec::new(),
            topology_spread_constraints: Vec::new(),
            image_pull_secrets: Vec::new(),
            priority_class_name: None,
            runtime_class_name: None,
            run_as_user: default_mysql_id(),
            fs_group: default_mysql_id(),
            sidecars: Vec::new(),
            init_containers: Vec::new(),
            volumes: Vec::new(),
            volume_mounts: Vec::new(),
            env: Vec::new(),
            env_from: Vec::new(),
            service_account_name: None,
            automount_service_account_token: None,
            security_context: None,
            container_security_context: None,
            termination_grace_period_seconds: None,
            parse_error: None,
        }
    }
}
