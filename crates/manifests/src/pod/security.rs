//! Security contexts. The defaults meet the restricted Pod Security Standard, and each field that
//! the user sets replaces its default.

use k8s_openapi::api::core::v1::{
    Capabilities, PodSecurityContext, SeccompProfile, SecurityContext,
};

use crate::validate::ValidatedCluster;

pub(super) fn pod_security(cluster: &ValidatedCluster) -> PodSecurityContext {
    let template = &cluster.pod_template;
    let id = |id: i64| (!cluster.platform.assigns_ids).then_some(id);
    let mut context = *template.security_context.clone().unwrap_or_default();
    context.run_as_non_root.get_or_insert(true);
    context.run_as_user = context.run_as_user.or(id(template.run_as_user));
    context.fs_group = context.fs_group.or(id(template.fs_group));
    context.run_as_group = context.run_as_group.or(context.fs_group);
    // Recursively changing ownership is slow on a large volume.
    context
        .fs_group_change_policy
        .get_or_insert_with(|| "OnRootMismatch".to_owned());
    context
        .seccomp_profile
        .get_or_insert_with(|| SeccompProfile {
            type_: "RuntimeDefault".to_owned(),
            localhost_profile: None,
        });
    context
}

/// The security context of Katazuke's own containers in a cluster's Pods.
pub(crate) fn container_security(cluster: &ValidatedCluster) -> SecurityContext {
    let custom = cluster.pod_template.container_security_context.clone();
    with_restricted_defaults(*custom.unwrap_or_default())
}

pub(crate) fn restricted_security_context() -> SecurityContext {
    with_restricted_defaults(SecurityContext::default())
}

fn with_restricted_defaults(mut context: SecurityContext) -> SecurityContext {
    context.allow_privilege_escalation.get_or_insert(false);
    context.read_only_root_filesystem.get_or_insert(true);
    let Capabilities { drop, add: _ } = context.capabilities.get_or_insert_default();
    drop.get_or_insert_with(|| vec!["ALL".to_owned()]);
    context
}
