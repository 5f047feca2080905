//! The operator's two-replica Deployment and its PodDisruptionBudget.

use super::{OPERATOR_SERVICE_ACCOUNT, PROTECT_CRD_VARIABLE, namespaced_metadata, operator_labels};
use crate::labels::selector;
use crate::pod::auxiliary::shorten_node_failure_tolerations;
use crate::pod::{port, probe, quantities, restricted_security_context, to_strings};
use crate::service::PORT_PROBES;
use k8s_openapi::api::apps::v1::{Deployment, DeploymentSpec};
use k8s_openapi::api::core::v1::{
    Affinity, Container, EnvVar, EnvVarSource, NodeAffinity, NodeSelector, NodeSelectorRequirement,
    NodeSelectorTerm, ObjectFieldSelector, PodAffinityTerm, PodAntiAffinity, PodSecurityContext,
    PodSpec, PodTemplateSpec, PreferredSchedulingTerm, ResourceRequirements, SeccompProfile,
    WeightedPodAffinityTerm,
};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use wire::layout;

/// An unprivileged user that owns no files.
const NON_ROOT_UID: i64 = 65_532;

pub(super) struct OperatorObjects {
    pub(super) deployment: Deployment,
    pub(super) disruption_budget: PodDisruptionBudget,
}

pub(super) fn objects(image: &str, architectures: &[&str]) -> OperatorObjects {
    OperatorObjects {
        deployment: Deployment {
            metadata: namespaced_metadata(OPERATOR_SERVICE_ACCOUNT),
            spec: Some(DeploymentSpec {
                replicas: Some(2),
                selector: selector(operator_labels()),
                template: PodTemplateSpec {
                    metadata: Some(ObjectMeta {
                        labels: Some(operator_labels()),
                        ..ObjectMeta::default()
                    }),
                    spec: Some(pod(image, architectures)),
                },
                ..DeploymentSpec::default()
            }),
            status: None,
        },
        disruption_budget: PodDisruptionBudget {
            metadata: namespaced_metadata(OPERATOR_SERVICE_ACCOUNT),
            spec: Some(PodDisruptionBudgetSpec {
                max_unavailable: Some(IntOrString::Int(1)),
                selector: Some(selector(operator_labels())),
                ..PodDisruptionBudgetSpec::default()
            }),
            status: None,
        },
    }
}

fn pod(image: &str, architectures: &[&str]) -> PodSpec {
    let mut pod = PodSpec {
        service_account_name: Some(OPERATOR_SERVICE_ACCOUNT.to_owned()),
        // The leader releases its Lease immediately on SIGTERM.
        termination_grace_period_seconds: Some(10),
        enable_service_links: Some(false),
        security_context: Some(non_root_security_context()),
        affinity: Some(Affinity {
            pod_anti_affinity: Some(anti_affinity()),
            ..architecture_affinity(architectures)
        }),
        containers: vec![container(image, architectures)],
        ..PodSpec::default()
    };
    shorten_node_failure_tolerations(&mut pod);
    pod
}

/// Meets the restricted Pod Security Standard.
pub(super) fn non_root_security_context() -> PodSecurityContext {
    PodSecurityContext {
        run_as_non_root: Some(true),
        run_as_user: Some(NON_ROOT_UID),
        run_as_group: Some(NON_ROOT_UID),
        seccomp_profile: Some(SeccompProfile {
            type_: "RuntimeDefault".to_owned(),
            localhost_profile: None,
        }),
        ..PodSecurityContext::default()
    }
}

fn container(image: &str, architectures: &[&str]) -> Container {
    let mut variables = vec![
        downward_api_env("POD_NAME", "metadata.name"),
        downward_api_env("POD_NAMESPACE", "metadata.namespace"),
        // The init container of every instance copies the agent from it.
        env("KATAZUKE_IMAGE", image),
    ];
    // Without this variable, the operator places Pods on the architecture that it runs on.
    if !architectures.is_empty() {
        variables.push(env(
            "KATAZUKE_IMAGE_ARCHITECTURES",
            &architectures.join(","),
        ));
    }
    variables.push(env(PROTECT_CRD_VARIABLE, "true"));
    Container {
        name: "operator".to_owned(),
        image: Some(image.to_owned()),
        args: Some(to_strings(["operator"])),
        env: Some(variables),
        ports: Some(vec![port(PORT_PROBES, layout::PROBE_PORT)]),
        resources: Some(ResourceRequirements {
            requests: Some(quantities([("cpu", "100m"), ("memory", "64Mi")])),
            limits: Some(quantities([("memory", "1Gi")])),
            claims: None,
        }),
        security_context: Some(restricted_security_context()),
        liveness_probe: Some(probe("/livez", 10, 3)),
        readiness_probe: Some(probe("/readyz", 5, 2)),
        ..Container::default()
    }
}

fn env(name: &str, value: &str) -> EnvVar {
    EnvVar {
        name: name.to_owned(),
        value: Some(value.to_owned()),
        value_from: None,
    }
}

pub(super) fn downward_api_env(name: &str, path: &str) -> EnvVar {
    EnvVar {
        name: name.to_owned(),
        value: None,
        value_from: Some(EnvVarSource {
            field_ref: Some(ObjectFieldSelector {
                field_path: path.to_owned(),
                api_version: None,
            }),
            ..EnvVarSource::default()
        }),
    }
}

/// Requires a node that can run the image. If its architectures are unknown, admits both and
/// prefers amd64, which is the more likely one on a cluster that has both kinds of node.
pub(super) fn architecture_affinity(architectures: &[&str]) -> Affinity {
    let (required, preferred) = if architectures.is_empty() {
        let amd64 = PreferredSchedulingTerm {
            weight: 100,
            preference: architecture_term(&["amd64"]),
        };
        (architecture_term(&["amd64", "arm64"]), Some(vec![amd64]))
    } else {
        (architecture_term(architectures), None)
    };
    Affinity {
        node_affinity: Some(NodeAffinity {
            required_during_scheduling_ignored_during_execution: Some(NodeSelector {
                node_selector_terms: vec![required],
            }),
            preferred_during_scheduling_ignored_during_execution: preferred,
        }),
        ..Affinity::default()
    }
}

fn architecture_term(architectures: &[&str]) -> NodeSelectorTerm {
    let requirement = NodeSelectorRequirement {
        key: "kubernetes.io/arch".to_owned(),
        operator: "In".to_owned(),
        values: Some(architectures.iter().map(|&name| name.to_owned()).collect()),
    };
    NodeSelectorTerm {
        match_expressions: Some(vec![requirement]),
        match_fields: None,
    }
}

/// Prefers separate nodes and zones, so that a standby survives the loss of the leader's.
fn anti_affinity() -> PodAntiAffinity {
    let term = |topology_key: &str| WeightedPodAffinityTerm {
        weight: 100,
        pod_affinity_term: PodAffinityTerm {
            label_selector: Some(selector(operator_labels())),
            topology_key: topology_key.to_owned(),
            ..PodAffinityTerm::default()
        },
    };
    PodAntiAffinity {
        preferred_during_scheduling_ignored_during_execution: Some(vec![
            term("kubernetes.io/hostname"),
            term("topology.kubernetes.io/zone"),
        ]),
        required_during_scheduling_ignored_during_execution: None,
    }
}
