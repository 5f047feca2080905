//! Deletion protection through ValidatingAdmissionPolicies, which also work while the operator is
//! down. Clusters opt in through their spec; PVCs, namespaces and CRDs through a label.

use super::{OPERATOR_SERVICE_ACCOUNT, cluster_scoped_metadata};
use crate::labels;
use crate::pod::to_strings;
use k8s_openapi::api::admissionregistration::v1::{
    MatchCondition, MatchResources, NamedRuleWithOperations, ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding, ValidatingAdmissionPolicyBindingSpec,
    ValidatingAdmissionPolicySpec, Validation,
};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use std::collections::BTreeMap;

pub(super) type PolicyWithBinding = (ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding);

pub(super) fn objects() -> [PolicyWithBinding; 2] {
    [cluster_protection_policy(), label_protection_policy()]
}

/// Returns the CRD with the protection label. Deleting a CRD deletes all its resources without
/// admission checks (`crd_finalizer.go`).
pub(super) fn protected_crd() -> CustomResourceDefinition {
    let mut definition = api::crd();
    let label = (labels::PROTECTED.to_owned(), "true".to_owned());
    definition.metadata.labels = Some(BTreeMap::from([label]));
    definition
}

const CLUSTER_POLICY_NAME: &str = "katazuke-protected-clusters";
const LABEL_POLICY_NAME: &str = "katazuke-protected-objects";
/// Name of the policy and binding from [`crd_protection_policy`].
pub const CRD_POLICY_NAME: &str = "katazuke-protected-crd";

/// DELETE requests have only `oldObject` (Kubernetes documentation, "Validating Admission Policy").
/// Deleting a collection evaluates the policy for each object.
fn cluster_protection_policy() -> PolicyWithBinding {
    let protected = "has(oldObject.spec.deletion) && has(oldObject.spec.deletion.protection) \
                     && oldObject.spec.deletion.protection";
    let message = r#"'MySQLCluster ' + oldObject.metadata.name + ' is protected: spec.deletion.protection is true. Deleting it stops the database and can delete its data. To allow deletion, run: kubectl --namespace ' + oldObject.metadata.namespace + ' patch mysqlclusters.mysql.katazuke.dev ' + oldObject.metadata.name + ' --type merge --patch \'{"spec":{"deletion":{"protection":false}}}\''"#;
    let matched = MatchResources {
        resource_rules: Some(vec![delete_rule(api::GROUP, "mysqlclusters")]),
        ..MatchResources::default()
    };
    let validation = Validation {
        expression: format!("!({protected})"),
        message_expression: Some(message.to_owned()),
        reason: Some("Forbidden".to_owned()),
        ..Validation::default()
    };
    policy_with_binding(CLUSTER_POLICY_NAME, matched, Vec::new(), validation)
}

/// Exempts the operator, which deletes PVCs according to the spec even if they are protected. One
/// policy serves the operators of all namespaces.
fn label_protection_policy() -> PolicyWithBinding {
    let rules = vec![
        delete_rule("", "namespaces"),
        delete_rule("", "persistentvolumeclaims"),
        delete_rule("apiextensions.k8s.io", "customresourcedefinitions"),
    ];
    let operator = format!("^system:serviceaccount:[^:]+:{OPERATOR_SERVICE_ACCOUNT}$");
    let not_operator = MatchCondition {
        name: "not-the-operator".to_owned(),
        expression: format!(
            "request.resource.resource != 'persistentvolumeclaims' \
             || !request.userInfo.username.matches('{operator}')"
        ),
    };
    deny_deleting_labeled(LABEL_POLICY_NAME, rules, vec![not_operator])
}

/// Protects the labeled CRD and namespaces after an uninstallation. The operator creates this
/// policy. It is not in the manifests, so deleting them repeatedly cannot delete a database.
pub fn crd_protection_policy() -> (ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding) {
    let rules = vec![
        delete_rule("", "namespaces"),
        delete_rule("apiextensions.k8s.io", "customresourcedefinitions"),
    ];
    deny_deleting_labeled(CRD_POLICY_NAME, rules, Vec::new())
}

fn deny_deleting_labeled(
    name: &str,
    rules: Vec<NamedRuleWithOperations>,
    conditions: Vec<MatchCondition>,
) -> PolicyWithBinding {
    let label = labels::PROTECTED;
    let message = format!(
        "request.resource.resource == 'namespaces' \
         ? 'Namespace ' + oldObject.metadata.name + ' is protected by its label {label}. Deleting it deletes everything in it. To allow deletion, run: kubectl label namespace ' + oldObject.metadata.name + ' {label}-' \
         : request.resource.resource == 'customresourcedefinitions' \
         ? 'CustomResourceDefinition ' + oldObject.metadata.name + ' is protected by its label {label}. Deleting it deletes every MySQLCluster, including protected ones. To allow deletion, run: kubectl label crd ' + oldObject.metadata.name + ' {label}-' \
         : 'PVC ' + oldObject.metadata.name + ' holds data of a protected MySQLCluster. Deleting it can permanently lose that data. To allow deletion, set spec.deletion.protection to false or, if the cluster no longer exists, run: kubectl --namespace ' + oldObject.metadata.namespace + ' label pvc ' + oldObject.metadata.name + ' {label}-'"
    );
    let matched = MatchResources {
        object_selector: Some(LabelSelector {
            match_labels: Some(BTreeMap::from([(label.to_owned(), "true".to_owned())])),
            match_expressions: None,
        }),
        resource_rules: Some(rules),
        ..MatchResources::default()
    };
    let validation = Validation {
        expression: "false".to_owned(),
        message_expression: Some(message),
        reason: Some("Forbidden".to_owned()),
        ..Validation::default()
    };
    policy_with_binding(name, matched, conditions, validation)
}

fn delete_rule(group: &str, resource: &str) -> NamedRuleWithOperations {
    NamedRuleWithOperations {
        api_groups: Some(to_strings([group])),
        api_versions: Some(to_strings(["*"])),
        operations: Some(to_strings(["DELETE"])),
        resources: Some(to_strings([resource])),
        ..NamedRuleWithOperations::default()
    }
}

/// Fails closed: an evaluation error denies the deletion.
fn policy_with_binding(
    name: &str,
    matched: MatchResources,
    conditions: Vec<MatchCondition>,
    validation: Validation,
) -> PolicyWithBinding {
    let spec = ValidatingAdmissionPolicySpec {
        failure_policy: Some("Fail".to_owned()),
        match_constraints: Some(matched),
        match_conditions: (!conditions.is_empty()).then_some(conditions),
        validations: Some(vec![validation]),
        ..ValidatingAdmissionPolicySpec::default()
    };
    bind_policy(name, spec)
}

/// Builds a policy and the binding that enforces it in all namespaces.
pub(super) fn bind_policy(name: &str, spec: ValidatingAdmissionPolicySpec) -> PolicyWithBinding {
    let policy = ValidatingAdmissionPolicy {
        metadata: cluster_scoped_metadata(name),
        spec: Some(spec),
        status: None,
    };
    let binding = ValidatingAdmissionPolicyBinding {
        metadata: cluster_scoped_metadata(name),
        spec: ValidatingAdmissionPolicyBindingSpec {
            policy_name: name.to_owned(),
            validation_actions: to_strings(["Deny"]),
            ..ValidatingAdmissionPolicyBindingSpec::default()
        },
    };
    (policy, binding)
}
