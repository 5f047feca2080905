//! RBAC for the operator and aggregated roles for users. Add a permission only together with the
//! code that needs it.

use super::{OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT, in_namespace, named};
use crate::pod::strings;
use k8s_openapi::api::core::v1::ServiceAccount;
use k8s_openapi::api::rbac::v1::{
    ClusterRole, ClusterRoleBinding, PolicyRule, Role, RoleBinding, RoleRef, Subject,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

pub(super) const READ: [&str; 3] = ["get", "list", "watch"];
/// Granted in addition to the read verbs.
pub(super) const EDIT: [&str; 5] = ["create", "delete", "deletecollection", "patch", "update"];
/// Creating an object by server-side apply requires both create and patch.
const KEEP_AND_DELETE: [&str; 6] = ["get", "list", "watch", "create", "patch", "delete"];

pub(super) struct Rights {
    pub(super) service_account: ServiceAccount,
    pub(super) cluster_role: ClusterRole,
    pub(super) cluster_role_binding: ClusterRoleBinding,
    pub(super) role: Role,
    pub(super) role_binding: RoleBinding,
    pub(super) view: ClusterRole,
    pub(super) edit: ClusterRole,
}

pub(super) fn objects() -> Rights {
    Rights {
        service_account: ServiceAccount {
            metadata: in_namespace(OPERATOR_SERVICE_ACCOUNT),
            ..ServiceAccount::default()
        },
        cluster_role: ClusterRole {
            metadata: named(OPERATOR_SERVICE_ACCOUNT),
            rules: Some(everywhere()),
            aggregation_rule: None,
        },
        cluster_role_binding: ClusterRoleBinding {
            metadata: named(OPERATOR_SERVICE_ACCOUNT),
            role_ref: role_ref("ClusterRole"),
            subjects: Some(vec![operator()]),
        },
        role: Role {
            metadata: in_namespace(OPERATOR_SERVICE_ACCOUNT),
            rules: Some(lead(OPERATOR_SERVICE_ACCOUNT).into()),
        },
        role_binding: RoleBinding {
            metadata: in_namespace(OPERATOR_SERVICE_ACCOUNT),
            role_ref: role_ref("Role"),
            subjects: Some(vec![operator()]),
        },
        view: for_users(named("katazuke-view"), &READER, &CLUSTERS, &READ),
        edit: for_users(named("katazuke-edit"), &EDITOR, &CLUSTERS, &EDIT),
    }
}

fn everywhere() -> Vec<PolicyRule> {
    vec![
        rule(api::GROUP, &["mysqlclusters"], &READ),
        rule(api::GROUP, &["mysqlclusters/status"], &["patch"]),
        // The operator deletes obsolete objects of an existing cluster. Garbage collection handles
        // those of a deleted cluster.
        rule("", &["configmaps", "services"], &KEEP_AND_DELETE),
        // PVC deletion implements spec.deletion.onScaleDown and spec.rebuild.keepOldVolumeFor.
        rule(
            "",
            &["persistentvolumeclaims", "pods", "secrets"],
            &KEEP_AND_DELETE,
        ),
        rule("policy", &["poddisruptionbudgets"], &KEEP_AND_DELETE),
        // To observe routing and create a fallback slice when the EndpointSlice controller lags.
        rule("discovery.k8s.io", &["endpointslices"], &KEEP_AND_DELETE),
        // To detect Pods on out-of-service nodes.
        rule("", &["nodes"], &READ),
        rule("events.k8s.io", &["events"], &["create", "patch"]),
        // Only Events explain why volume provisioning or container creation fails.
        rule("", &["events"], &["list"]),
    ]
}

/// Grants access to the named Lease. RBAC cannot restrict create by name.
pub(super) fn lead(name: &str) -> [PolicyRule; 2] {
    let leases = |verbs: &[&str]| rule("coordination.k8s.io", &["leases"], verbs);
    [
        leases(&["create"]),
        named_only(leases(&["get", "update"]), &[name]),
    ]
}

/// Restricts a rule to the named objects.
pub(super) fn named_only(rule: PolicyRule, names: &[&str]) -> PolicyRule {
    let names = names.iter().map(|&name| name.to_owned());
    PolicyRule {
        resource_names: Some(names.collect()),
        ..rule
    }
}

pub(super) fn rule(group: &str, resources: &[&str], verbs: &[&str]) -> PolicyRule {
    let owned = |texts: &[&str]| {
        texts
            .iter()
            .map(|&text| text.to_owned())
            .collect::<Vec<_>>()
    };
    PolicyRule {
        api_groups: Some(strings([group])),
        resources: Some(owned(resources)),
        verbs: owned(verbs),
        ..PolicyRule::default()
    }
}

fn operator() -> Subject {
    Subject {
        kind: "ServiceAccount".to_owned(),
        name: OPERATOR_SERVICE_ACCOUNT.to_owned(),
        namespace: Some(OPERATOR_NAMESPACE.to_owned()),
        api_group: None,
    }
}

fn role_ref(kind: &str) -> RoleRef {
    RoleRef {
        api_group: Some("rbac.authorization.k8s.io".to_owned()),
        kind: kind.to_owned(),
        name: OPERATOR_SERVICE_ACCOUNT.to_owned(),
    }
}

const CLUSTERS: [&str; 2] = ["mysqlclusters", "mysqlclusters/scale"];
/// Built-in roles with read access.
pub(super) const READER: [&str; 3] = ["view", "edit", "admin"];
/// Built-in roles with write access.
pub(super) const EDITOR: [&str; 2] = ["edit", "admin"];

/// Builds a ClusterRole that is aggregated into the given built-in roles.
pub(super) fn for_users(
    mut metadata: ObjectMeta,
    joined: &[&str],
    resources: &[&str],
    verbs: &[&str],
) -> ClusterRole {
    let labels = metadata.labels.get_or_insert_default();
    for name in joined {
        labels.insert(
            format!("rbac.authorization.k8s.io/aggregate-to-{name}"),
            "true".to_owned(),
        );
    }
    ClusterRole {
        metadata,
        rules: Some(vec![rule(api::GROUP, resources, verbs)]),
        aggregation_rule: None,
    }
}
