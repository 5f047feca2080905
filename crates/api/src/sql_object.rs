//! The types and CEL validation rules that MySQLDatabase and MySQLUser share. The agent repeats the
//! checks of names and privileges before it writes any SQL.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::rules::{CelRule, SizeLimit, rule};

/// The values of `spec.globalPrivileges`.
pub const GLOBAL_PRIVILEGES: [&str; 4] = [
    "PROCESS",
    "REPLICATION CLIENT",
    "REPLICATION SLAVE",
    "SHOW DATABASES",
];
/// The values of `spec.grants[].privileges`, in addition to `ALL`.
pub const DATABASE_PRIVILEGES: [&str; 18] = [
    "ALTER",
    "ALTER ROUTINE",
    "CREATE",
    "CREATE ROUTINE",
    "CREATE TEMPORARY TABLES",
    "CREATE VIEW",
    "DELETE",
    "DROP",
    "EVENT",
    "EXECUTE",
    "INDEX",
    "INSERT",
    "LOCK TABLES",
    "REFERENCES",
    "SELECT",
    "SHOW VIEW",
    "TRIGGER",
    "UPDATE",
];

/// A key of a ConfigMap or Secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeyRef {
    /// Name of the object, in the same namespace.
    #[schemars(length(max = 253), pattern(r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$"))]
    pub name: String,
    /// Key that holds the value.
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// The observed state of a MySQLDatabase or MySQLUser.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SqlObjectStatus {
    /// Spec generation that this status reflects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Ready is True if MySQL matches the spec. Otherwise its message has the cause, including MySQL's error.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// This resource holds spec.name in its cluster. Others with the same name report a conflict.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub claimed: bool,
}

pub(crate) const DATABASE_SIZE_LIMITS: &[SizeLimit] = &[
    SizeLimit::Length("spec.cluster", 40),
    SizeLimit::Length("spec.name", 64),
    SizeLimit::Length("spec.characterSet", 64),
    SizeLimit::Length("spec.collation", 64),
];

pub(crate) const USER_SIZE_LIMITS: &[SizeLimit] = &[
    SizeLimit::Length("spec.cluster", 40),
    SizeLimit::Length("spec.name", 32),
    SizeLimit::Items("spec.grants", 64),
    SizeLimit::Length("spec.grants.*.database", 64),
    SizeLimit::Length("spec.grants.*.table", 64),
    SizeLimit::Items("spec.grants.*.privileges", 20),
    SizeLimit::Length("spec.grants.*.privileges.*", 32),
    SizeLimit::Items("spec.globalPrivileges", 8),
    SizeLimit::Length("spec.globalPrivileges.*", 32),
    SizeLimit::Length("spec.password.gracePeriod", 16),
];

fn identity_rules() -> Vec<CelRule> {
    let immutable = "cannot be changed; create another resource";
    vec![
        rule(
            "spec.cluster",
            "self.matches(r'^[a-z]([a-z0-9-]*[a-z0-9])?$')",
            "must be the name of a MySQLCluster in the same namespace",
        ),
        rule("spec.cluster", "self == oldSelf", immutable),
        rule("spec.name", "self == oldSelf", immutable),
        name_rule("spec.name"),
    ]
}

/// MySQL stores names as utf8mb3 and removes spaces at their ends.
fn name_rule(path: &'static str) -> CelRule {
    rule(
        path,
        r"self.matches(r'^[\x{20}-\x{7E}\x{A0}-\x{FFFF}]+$') && !self.startsWith(' ') && !self.endsWith(' ')",
        "must not be empty, begin or end with a space, or contain control characters or emoji",
    )
}

fn system_database_rule(path: &'static str) -> CelRule {
    rule(
        path,
        "!self.matches(r'^(?i)(mysql|sys|information_schema|performance_schema)$')",
        "must not be a MySQL system database",
    )
}

fn privilege_rule(path: &'static str, allowed: &[&str]) -> CelRule {
    CelRule {
        path,
        cel: format!("self in ['{}']", allowed.join("', '")),
        message: format!("must be one of {}", allowed.join(", ")),
    }
}

pub(crate) fn database_rules() -> Vec<CelRule> {
    let mut rules = identity_rules();
    rules.extend([
        system_database_rule("spec.name"),
        rule(
            "spec",
            "!has(self.collation) || has(self.characterSet)",
            "collation requires characterSet",
        ),
        rule(
            "spec.initSQL",
            "has(self.configMapKeyRef) != has(self.secretKeyRef)",
            "set either configMapKeyRef or secretKeyRef",
        ),
    ]);
    rules
}

pub(crate) fn user_rules() -> Vec<CelRule> {
    let mut rules = identity_rules();
    rules.extend([
        rule(
            "",
            "size(self.metadata.name) <= 200",
            "metadata.name must have at most 200 characters, because Secrets are named after it",
        ),
        rule(
            "spec.name",
            "!self.matches(r'^(root$|mysql[.]|katazuke_|kz_)')",
            "is reserved: root and names that begin with mysql., katazuke_ or kz_ are system accounts",
        ),
        name_rule("spec.grants.*.database"),
        system_database_rule("spec.grants.*.database"),
        name_rule("spec.grants.*.table"),
        privilege_rule(
            "spec.grants.*.privileges.*",
            &[["ALL"].as_slice(), &DATABASE_PRIVILEGES].concat(),
        ),
        privilege_rule("spec.globalPrivileges.*", &GLOBAL_PRIVILEGES),
        rule(
            "spec.password.gracePeriod",
            "self.matches(r'^[0-9]{1,5}[smhd]$')",
            "must be a duration in s, m, h or d, such as 1h",
        ),
    ]);
    rules
}
