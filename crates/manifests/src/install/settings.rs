//! The ValidatingAdmissionPolicies that reject invalid mysqld settings, requests and limits.

use super::protection::{PolicyWithBinding, bind_policy};
use crate::pod::to_strings;
use k8s_openapi::api::admissionregistration::v1::{
    MatchCondition, MatchResources, NamedRuleWithOperations, ValidatingAdmissionPolicySpec,
    Validation, Variable,
};

pub(super) fn objects() -> [PolicyWithBinding; 2] {
    [
        cluster_policy("katazuke-mysql-settings", api::settings_policy()),
        cluster_policy("katazuke-mysql-resources", api::resources_policy()),
    ]
}

fn cluster_policy(name: &str, policy: api::AdmissionPolicy) -> PolicyWithBinding {
    let clusters = NamedRuleWithOperations {
        api_groups: Some(to_strings([api::GROUP])),
        api_versions: Some(to_strings(["*"])),
        operations: Some(to_strings(["CREATE", "UPDATE"])),
        resources: Some(to_strings(["mysqlclusters"])),
        ..NamedRuleWithOperations::default()
    };
    let variables = policy
        .variables
        .into_iter()
        .map(|(name, expression)| Variable {
            name: name.to_owned(),
            expression,
        });
    let validations = policy.rules.into_iter().map(|rule| Validation {
        expression: rule.expression,
        message: Some(rule.message),
        message_expression: Some(rule.message_expression),
        reason: None,
    });
    let spec = ValidatingAdmissionPolicySpec {
        failure_policy: Some("Fail".to_owned()),
        match_constraints: Some(MatchResources {
            resource_rules: Some(vec![clusters]),
            ..MatchResources::default()
        }),
        match_conditions: Some(vec![MatchCondition {
            name: "settings-changed".to_owned(),
            expression: policy.match_condition.to_owned(),
        }]),
        variables: Some(variables.collect()),
        validations: Some(validations.collect()),
        ..ValidatingAdmissionPolicySpec::default()
    };
    bind_policy(name, spec)
}
