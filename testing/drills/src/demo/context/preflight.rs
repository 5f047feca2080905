//! Checks the cluster before anything is created.

use api::MySQLCluster;
use k8s_openapi::api::authorization::v1::{
    ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec,
};
use k8s_openapi::api::storage::v1::StorageClass;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{ListParams, PostParams};
use kube::{Api, CustomResourceExt, ResourceExt};

use super::{ContextError, Run, cleanup};
use crate::demo::DemoError;

const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
const RBAC: &str = "rbac.authorization.k8s.io";
const EXTENSIONS: &str = "apiextensions.k8s.io";

/// API group, resource and verbs. The namespace is new, so they are needed cluster-wide.
type Permission = (&'static str, &'static str, &'static [&'static str]);

const TO_RUN: &[Permission] = &[
    ("", "namespaces", &["create", "list", "delete"]),
    ("", "serviceaccounts", &["get"]),
    ("", "pods", &["create", "get", "list", "patch", "delete"]),
    ("", "pods/log", &["get"]),
    ("", "pods/exec", &["get", "create"]),
    ("", "events", &["list"]),
    ("", "persistentvolumes", &["list"]),
    ("storage.k8s.io", "storageclasses", &["list"]),
    (EXTENSIONS, "customresourcedefinitions", &["get"]),
    (
        api::GROUP,
        "mysqlclusters",
        &["create", "get", "list", "patch"],
    ),
];

const TO_INSTALL: &[Permission] = &[
    ("", "serviceaccounts", &["create"]),
    ("apps", "deployments", &["create", "get"]),
    (
        EXTENSIONS,
        "customresourcedefinitions",
        &["create", "list", "delete"],
    ),
    (RBAC, "roles", &["create", "escalate", "bind"]),
    (RBAC, "rolebindings", &["create"]),
    (
        RBAC,
        "clusterroles",
        &["create", "escalate", "bind", "list", "delete"],
    ),
    (RBAC, "clusterrolebindings", &["create", "list", "delete"]),
];

/// Which operator manages the demo's MySQLCluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Installation {
    /// The demo installs the CRD and an operator, and removes both.
    Temporary,
    /// Katazuke is installed. A second operator would compete with it.
    Existing,
}

pub(super) fn check(run: &Run<'_>) -> Result<Installation, DemoError> {
    let harness = &run.harness;
    let connecting = format!("cannot connect to context {}", run.options.context);
    harness.api_request(connecting, harness.client().apiserver_version())?;
    require(run, TO_RUN)?;
    let classes = Api::<StorageClass>::all(harness.client());
    let classes =
        harness.api_request("list StorageClasses", classes.list(&ListParams::default()))?;
    let mut defaults = classes
        .iter()
        .filter_map(|class| class.annotations().get(DEFAULT_CLASS));
    if !defaults.any(|value| value == "true") {
        return Err(ContextError::NoStorageClass.into());
    }
    let crds = Api::<CustomResourceDefinition>::all(harness.client());
    let Some(crd) = harness.api_request(
        "read the CRD",
        crds.get_metadata_opt(MySQLCluster::crd_name()),
    )?
    else {
        require(run, TO_INSTALL)?;
        return Ok(Installation::Temporary);
    };
    match cleanup::owner(&crd.metadata) {
        None => Ok(Installation::Existing),
        Some(namespace) => Err(ContextError::OtherDemo {
            namespace: namespace.to_owned(),
            command: cleanup::command(&run.options.context, namespace),
        }
        .into()),
    }
}

fn require(run: &Run<'_>, permissions: &[Permission]) -> Result<(), DemoError> {
    let reviews = Api::all(run.harness.client());
    let parameters = PostParams::default();
    let mut missing = Vec::new();
    for &(group, path, verbs) in permissions {
        let (resource, subresource) = path.split_once('/').unwrap_or((path, ""));
        for &verb in verbs {
            let review = SelfSubjectAccessReview {
                spec: SelfSubjectAccessReviewSpec {
                    resource_attributes: Some(ResourceAttributes {
                        group: Some(group.to_owned()),
                        resource: Some(resource.to_owned()),
                        subresource: Some(subresource.to_owned()),
                        verb: Some(verb.to_owned()),
                        ..ResourceAttributes::default()
                    }),
                    non_resource_attributes: None,
                },
                ..SelfSubjectAccessReview::default()
            };
            let review = run
                .harness
                .api_request("check permissions", reviews.create(&parameters, &review))?;
            if !review.status.is_some_and(|status| status.allowed) {
                missing.push(format!("{verb} {path}"));
            }
        }
    }
    if missing.is_empty() {
        Ok(())
    } else {
        Err(ContextError::Forbidden(missing).into())
    }
}
