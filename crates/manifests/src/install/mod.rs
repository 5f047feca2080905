//! The installation manifests. Katazuke needs no webhooks or node privileges.

pub mod game_days;
pub mod monitoring;
mod operator;
mod protection;
mod rbac;
mod settings;

use crate::gitops::never_pruned;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Value, to_value};

pub use protection::{CRD_POLICY_NAME, crd_protection_policy};
pub use rbac::watch_namespace_rbac;

use crate::labels::{COMPONENT, KATAZUKE, Labels, PROTECTED};

pub const OPERATOR_NAMESPACE: &str = "katazuke-system";
/// Name of the operator's Deployment, ServiceAccount and Lease.
pub const OPERATOR_SERVICE_ACCOUNT: &str = "katazuke-operator";
/// Environment variable. If `true`, the operator enables fault injection for clusters that allow
/// game days.
pub const GAME_DAYS_VARIABLE: &str = "KATAZUKE_GAME_DAYS";
/// Environment variable. If `true`, the operator maintains [`crd_protection_policy`].
pub const PROTECT_CRD_VARIABLE: &str = "KATAZUKE_PROTECT_CRD";
/// Users build the image for `deploy/` themselves, on amd64 or arm64.
const UNKNOWN_ARCHITECTURES: [&str; 0] = [];

/// A manifest file under `deploy/`. Files are applied in name order.
#[derive(Clone, Debug, PartialEq)]
pub struct InstallFile {
    pub name: &'static str,
    /// The objects in it, one document each.
    pub documents: Vec<Value>,
}

/// Builds the installation manifests for an image of unknown architecture. Fails only on a
/// serialization error.
pub fn install(image: &str) -> Result<Vec<InstallFile>, serde_json::Error> {
    install_for_architectures(image, &UNKNOWN_ARCHITECTURES)
}

/// Like [`install`], for an image with the given values of the Node label `kubernetes.io/arch`.
pub fn install_for_architectures(
    image: &str,
    architectures: &[&str],
) -> Result<Vec<InstallFile>, serde_json::Error> {
    let operator = operator::objects(image, architectures);
    let rbac = rbac::objects();
    let crd = vec![
        to_value(never_pruned(protection::protected_crd()))?,
        to_value(never_pruned(api::backup_crd()))?,
        to_value(never_pruned(api::database_crd()))?,
        to_value(never_pruned(api::user_crd()))?,
    ];
    let namespace = vec![to_value(namespace())?];
    let rbac = vec![
        to_value(rbac.service_account)?,
        to_value(rbac.cluster_role)?,
        to_value(rbac.cluster_role_binding)?,
        to_value(rbac.role)?,
        to_value(rbac.role_binding)?,
        to_value(rbac.view)?,
        to_value(rbac.edit)?,
    ];
    let mut protection = Vec::new();
    for (policy, binding) in protection::objects() {
        protection.extend([to_value(policy)?, to_value(binding)?]);
    }
    let mut settings = Vec::new();
    for (policy, binding) in settings::objects() {
        settings.extend([to_value(policy)?, to_value(binding)?]);
    }
    let operator = vec![
        to_value(operator.deployment)?,
        to_value(operator.disruption_budget)?,
    ];
    Ok(vec![
        InstallFile {
            name: "00-crd.yaml",
            documents: crd,
        },
        InstallFile {
            name: "10-namespace.yaml",
            documents: namespace,
        },
        InstallFile {
            name: "20-rights.yaml",
            documents: rbac,
        },
        InstallFile {
            name: "25-protection.yaml",
            documents: protection,
        },
        InstallFile {
            name: "26-settings.yaml",
            documents: settings,
        },
        InstallFile {
            name: "30-operator.yaml",
            documents: operator,
        },
    ])
}

fn namespace() -> Namespace {
    let mut labels = operator_labels();
    labels.insert(
        "pod-security.kubernetes.io/enforce".to_owned(),
        "restricted".to_owned(),
    );
    // The namespace may also hold databases.
    labels.insert(PROTECTED.to_owned(), "true".to_owned());
    Namespace {
        metadata: ObjectMeta {
            name: Some(OPERATOR_NAMESPACE.to_owned()),
            labels: Some(labels),
            ..ObjectMeta::default()
        },
        ..Namespace::default()
    }
}

fn operator_labels() -> Labels {
    component_labels("operator")
}

fn component_labels(component: &str) -> Labels {
    [("app.kubernetes.io/name", KATAZUKE), (COMPONENT, component)]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

fn cluster_scoped_metadata(name: &str) -> ObjectMeta {
    ObjectMeta {
        name: Some(name.to_owned()),
        labels: Some(operator_labels()),
        ..ObjectMeta::default()
    }
}

fn namespaced_metadata(name: &str) -> ObjectMeta {
    ObjectMeta {
        namespace: Some(OPERATOR_NAMESPACE.to_owned()),
        ..cluster_scoped_metadata(name)
    }
}
