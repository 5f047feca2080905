//! `spec.proxy`. Doc comments become CRD descriptions.

use k8s_openapi::api::networking::v1::NetworkPolicyPeer;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::network::ServiceTemplate;
use crate::platform_rules::service_rules;
use crate::rules::{CelRule, SizeLimit, metadata_rules, rule};
use crate::spec::ContainerResources;

/// Proxies that keep client sessions open through a switchover.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProxySpec {
    /// Number of proxy Pods: 1 to 32.
    #[serde(default = "default_replicas")]
    pub replicas: i32,
    /// Client connections that each Pod accepts: 1 to 100000. Each also counts toward max_connections of mysqld. Changes replace the proxy Pods.
    #[serde(default = "default_max_connections")]
    pub max_connections: i32,
    /// CPU and memory of each Pod. By default, it requests 50m and 64Mi, and has CPU and memory limits only if the instances do. Changes replace the proxy Pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ContainerResources>,
    /// Customizes the Service <name>-proxy.
    #[serde(default)]
    pub service: ServiceTemplate,
    /// If not empty, the operator creates NetworkPolicy <name>-proxy, which admits these clients to port 3306 in addition to those that other policies admit. Scraping port 8080 then needs another policy, such as that of the Helm chart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allow_from: Vec<NetworkPolicyPeer>,
    /// Views, routines, triggers and tables that stay correct when a session gets a new connection, such as an audit trigger that only logs CONNECTION_ID(). They no longer cause a switchover to close sessions. Each entry is schema.name, in which * matches any characters; case and backticks are ignored. A wrong entry can give a session the data of another one. Changes restart no Pod.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub harmless_objects: Vec<String>,
}

const fn default_replicas() -> i32 {
    2
}

const fn default_max_connections() -> i32 {
    10_000
}

pub(crate) const SIZE_LIMITS: &[SizeLimit] = &[
    SizeLimit::Items("spec.proxy.harmlessObjects", 256),
    SizeLimit::Length("spec.proxy.harmlessObjects.*", 140),
    SizeLimit::Properties("spec.proxy.resources.requests", 16),
    SizeLimit::Length("spec.proxy.resources.requests.*", 32),
    SizeLimit::Properties("spec.proxy.resources.limits", 16),
    SizeLimit::Length("spec.proxy.resources.limits.*", 32),
    SizeLimit::Properties("spec.proxy.service.labels", 32),
    SizeLimit::Length("spec.proxy.service.labels.*", 63),
    SizeLimit::Properties("spec.proxy.service.annotations", 32),
    SizeLimit::Length("spec.proxy.service.annotations.*", 8192),
    SizeLimit::Items("spec.proxy.service.loadBalancerSourceRanges", 256),
    SizeLimit::Length("spec.proxy.service.loadBalancerSourceRanges.*", 49),
];

/// The API server checks `allowFrom` when the operator applies the NetworkPolicy.
pub(crate) fn rules() -> Vec<CelRule> {
    let mut rules = vec![
        rule(
            "spec.proxy.replicas",
            "self >= 1 && self <= 32",
            "must be between 1 and 32; to disable the proxy, remove spec.proxy",
        ),
        rule(
            "spec.proxy.maxConnections",
            "self >= 1 && self <= 100000",
            "must be between 1 and 100000",
        ),
        rule(
            "spec.proxy.harmlessObjects.*",
            "self.matches('^ *[^.,% ]+[.][^.,% ]+ *$')",
            "must be schema.name, such as app.audit_orders or tenant_*.audit_*. Use one entry for \
             each object, and * in place of a space, dot, comma or % in a name",
        ),
    ];
    rules.extend(metadata_rules(
        "spec.proxy.service.labels",
        "spec.proxy.service.annotations",
    ));
    rules.extend(service_rules([
        "spec.proxy.service",
        "spec.proxy.service.loadBalancerSourceRanges.*",
        "spec.proxy.service.nodePort",
    ]));
    rules
}
