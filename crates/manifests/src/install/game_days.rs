//! The optional game day installation: CRDs, controller and RBAC. Installing it does not enable
//! fault injection. The operator, cluster and namespace must each opt in; [`namespace_rbac`] builds
//! the RBAC objects for the namespace.

use k8s_openapi::api::apps::v1::{Deployment, DeploymentSpec};
use k8s_openapi::api::core::v1::{
    Container, EmptyDirVolumeSource, PodSpec, PodTemplateSpec, ResourceRequirements,
    ServiceAccount, Volume, VolumeMount,
};
use k8s_openapi::api::rbac::v1::{
    ClusterRole, ClusterRoleBinding, PolicyRule, Role, RoleBinding, RoleRef, Subject,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Value, to_value};
use wire::{layout, operator_fault};

use super::operator::{architecture_affinity, downward_api_env, non_root_security_context};
use super::rbac::{
    EDIT_VERBS, EDITOR_ROLES, READ_VERBS, READER_ROLES, aggregated_role, leader_election_rules,
    restrict_to_names, role_ref, rule,
};
use super::{
    InstallFile, OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT, UNKNOWN_ARCHITECTURES,
    component_labels,
};
use crate::labels::selector;
use crate::names;
use crate::pod::{port, probe, quantities, restricted_security_context, to_strings};
use crate::service::PORT_PROBES;

/// Name of the controller's Deployment, ServiceAccount and Lease.
pub const SERVICE_ACCOUNT: &str = "katazuke-gameday";
/// ConfigMap in the controller's namespace that can disable all game days.
const KILL_SWITCH_CONFIG_MAP: &str = "katazuke-game-days";
/// ClusterRole for Pod access, bound per namespace.
const POD_ACCESS_ROLE: &str = "katazuke-gameday-pods";
/// Stores the write history. It survives container restarts but not Pod deletion.
const HISTORY_DIR: &str = "/var/lib/katazuke";
pub(super) const COMPONENT: &str = "gameday";
const RESOURCES: [&str; 2] = ["gamedays", "gamedayruns"];

/// The files of `deploy/game-days/`.
pub fn install(image: &str) -> Result<Vec<InstallFile>, serde_json::Error> {
    let [game_day, run] = api::game_day_crds().map(crate::gitops::never_pruned);
    let service_account = ServiceAccount {
        metadata: namespaced_metadata(OPERATOR_NAMESPACE, SERVICE_ACCOUNT),
        ..ServiceAccount::default()
    };
    let cluster_binding = ClusterRoleBinding {
        metadata: cluster_scoped_metadata(SERVICE_ACCOUNT),
        role_ref: role_ref("ClusterRole", SERVICE_ACCOUNT),
        subjects: Some(vec![controller_subject(OPERATOR_NAMESPACE)]),
    };
    let role = Role {
        metadata: namespaced_metadata(OPERATOR_NAMESPACE, SERVICE_ACCOUNT),
        rules: Some(operator_namespace_rules()),
    };
    let view = cluster_scoped_metadata("katazuke-gameday-view");
    let edit = cluster_scoped_metadata("katazuke-gameday-edit");
    let rbac = vec![
        to_value(service_account)?,
        to_value(cluster_role(SERVICE_ACCOUNT, cluster_wide_rules()))?,
        to_value(cluster_binding)?,
        to_value(role)?,
        to_value(role_binding(
            namespaced_metadata(OPERATOR_NAMESPACE, SERVICE_ACCOUNT),
            role_ref("Role", SERVICE_ACCOUNT),
            OPERATOR_NAMESPACE,
        ))?,
        to_value(cluster_role(POD_ACCESS_ROLE, pod_rules()))?,
        to_value(aggregated_role(
            view,
            &READER_ROLES,
            &RESOURCES,
            &READ_VERBS,
        ))?,
        to_value(aggregated_role(
            edit,
            &EDITOR_ROLES,
            &RESOURCES,
            &EDIT_VERBS,
        ))?,
    ];
    Ok(vec![
        InstallFile {
            name: "00-crds.yaml",
            documents: vec![to_value(game_day)?, to_value(run)?],
        },
        InstallFile {
            name: "10-rights.yaml",
            documents: rbac,
        },
        InstallFile {
            name: "20-controller.yaml",
            documents: vec![to_value(deployment(image))?],
        },
    ])
}

/// Builds the RBAC objects that let game days target a cluster: access to the namespace's Pods and
/// two named Secrets, and permission to create reports. Deleting them only revokes that access.
pub fn namespace_rbac(
    namespace: &str,
    cluster: &str,
    controller_namespace: &str,
) -> Result<Vec<Value>, serde_json::Error> {
    let secrets = names::game_day_secret(cluster);
    let pods = format!("{secrets}-pods");
    let role = Role {
        metadata: namespaced_metadata(namespace, &secrets),
        rules: Some(vec![
            restrict_to_names(
                rule("", &["secrets"], &["get"]),
                &[&secrets, &names::app_secret(cluster)],
            ),
            // Reports are create-only, because update access would extend to other ConfigMaps.
            rule("", &["configmaps"], &["create"]),
        ]),
    };
    Ok(vec![
        to_value(role_binding(
            namespaced_metadata(namespace, &pods),
            role_ref("ClusterRole", POD_ACCESS_ROLE),
            controller_namespace,
        ))?,
        to_value(role)?,
        to_value(role_binding(
            namespaced_metadata(namespace, &secrets),
            role_ref("Role", &secrets),
            controller_namespace,
        ))?,
    ])
}

/// Cluster-wide, the controller writes only game day resources and Events.
fn cluster_wide_rules() -> Vec<PolicyRule> {
    vec![
        rule(api::GROUP, &["mysqlclusters"], &["get"]),
        rule("", &["namespaces"], &["get"]),
        rule(api::GROUP, &RESOURCES, &READ_VERBS),
        // The controller creates scheduled runs, sets a finalizer while faults are active and
        // deletes runs beyond the history limit.
        rule(api::GROUP, &["gamedayruns"], &["create", "patch", "delete"]),
        rule(
            api::GROUP,
            &["gamedays/status", "gamedayruns/status"],
            &["update"],
        ),
        rule("events.k8s.io", &["events"], &["create", "patch"]),
    ]
}

fn operator_namespace_rules() -> Vec<PolicyRule> {
    let mut rules = Vec::from(leader_election_rules(SERVICE_ACCOUNT));
    rules.extend([
        // To check that an operator is running and can recover the cluster.
        restrict_to_names(
            rule("coordination.k8s.io", &["leases"], &["get"]),
            &[OPERATOR_SERVICE_ACCOUNT],
        ),
        restrict_to_names(
            rule("", &["configmaps"], &["get"]),
            &[KILL_SWITCH_CONFIG_MAP],
        ),
        // The operator creates this ConfigMap if operator faults are enabled.
        restrict_to_names(
            rule("", &["configmaps"], &["get", "patch"]),
            &[operator_fault::CONFIG_MAP],
        ),
    ]);
    rules
}

/// For discovering agents and injecting Pod faults.
fn pod_rules() -> Vec<PolicyRule> {
    vec![
        rule("", &["pods"], &["list", "delete"]),
        rule("", &["pods/eviction"], &["create"]),
    ]
}

fn deployment(image: &str) -> Deployment {
    let labels = component_labels(COMPONENT);
    Deployment {
        metadata: namespaced_metadata(OPERATOR_NAMESPACE, SERVICE_ACCOUNT),
        spec: Some(DeploymentSpec {
            replicas: Some(1),
            selector: selector(labels.clone()),
            template: PodTemplateSpec {
                metadata: Some(ObjectMeta {
                    labels: Some(labels),
                    ..ObjectMeta::default()
                }),
                spec: Some(pod(image)),
            },
            ..DeploymentSpec::default()
        }),
        status: None,
    }
}

fn pod(image: &str) -> PodSpec {
    PodSpec {
        service_account_name: Some(SERVICE_ACCOUNT.to_owned()),
        enable_service_links: Some(false),
        security_context: Some(non_root_security_context()),
        affinity: Some(architecture_affinity(&UNKNOWN_ARCHITECTURES)),
        containers: vec![container(image)],
        volumes: Some(vec![Volume {
            name: "history".to_owned(),
            empty_dir: Some(EmptyDirVolumeSource {
                medium: None,
                size_limit: Some(Quantity("1Gi".to_owned())),
            }),
            ..Volume::default()
        }]),
        ..PodSpec::default()
    }
}

fn container(image: &str) -> Container {
    Container {
        name: COMPONENT.to_owned(),
        image: Some(image.to_owned()),
        args: Some(to_strings(["gameday", "--history", HISTORY_DIR])),
        env: Some(vec![
            downward_api_env("POD_NAME", "metadata.name"),
            downward_api_env("POD_NAMESPACE", "metadata.namespace"),
        ]),
        ports: Some(vec![port(PORT_PROBES, layout::PROBE_PORT)]),
        resources: Some(ResourceRequirements {
            requests: Some(quantities([("cpu", "100m"), ("memory", "64Mi")])),
            limits: Some(quantities([("memory", "512Mi")])),
            claims: None,
        }),
        security_context: Some(restricted_security_context()),
        liveness_probe: Some(probe("/livez", 10, 3)),
        readiness_probe: Some(probe("/readyz", 5, 2)),
        volume_mounts: Some(vec![VolumeMount {
            name: "history".to_owned(),
            mount_path: HISTORY_DIR.to_owned(),
            ..VolumeMount::default()
        }]),
        ..Container::default()
    }
}

fn cluster_role(name: &str, rules: Vec<PolicyRule>) -> ClusterRole {
    ClusterRole {
        metadata: cluster_scoped_metadata(name),
        rules: Some(rules),
        aggregation_rule: None,
    }
}

/// Binds a role to the controller in one namespace.
fn role_binding(
    metadata: ObjectMeta,
    role_ref: RoleRef,
    controller_namespace: &str,
) -> RoleBinding {
    RoleBinding {
        metadata,
        role_ref,
        subjects: Some(vec![controller_subject(controller_namespace)]),
    }
}

fn controller_subject(namespace: &str) -> Subject {
    Subject {
        kind: "ServiceAccount".to_owned(),
        name: SERVICE_ACCOUNT.to_owned(),
        namespace: Some(namespace.to_owned()),
        api_group: None,
    }
}

fn cluster_scoped_metadata(name: &str) -> ObjectMeta {
    ObjectMeta {
        name: Some(name.to_owned()),
        labels: Some(component_labels(COMPONENT)),
        ..ObjectMeta::default()
    }
}

fn namespaced_metadata(namespace: &str, name: &str) -> ObjectMeta {
    ObjectMeta {
        namespace: Some(namespace.to_owned()),
        ..cluster_scoped_metadata(name)
    }
}
