//! The MySQLDatabase resource. Doc comments become CRD descriptions.

use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::sql_object::{KeyRef, SqlObjectStatus};

/// The desired state of a database.
#[derive(CustomResource, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "mysql.katazuke.dev",
    version = "v1alpha1",
    kind = "MySQLDatabase",
    plural = "mysqldatabases",
    singular = "mysqldatabase",
    shortname = "mydb",
    namespaced,
    status = "SqlObjectStatus",
    derive = "PartialEq",
    doc = "A database in a MySQLCluster. By default, deleting the resource retains the database.",
    printcolumn = r#"{"name": "Cluster", "type": "string", "jsonPath": ".spec.cluster", "description": "The cluster that holds the database"}"#,
    printcolumn = r#"{"name": "Database", "type": "string", "jsonPath": ".spec.name", "description": "Name in MySQL"}"#,
    printcolumn = r#"{"name": "Ready", "type": "string", "jsonPath": ".status.conditions[?(@.type==\"Ready\")].status", "description": "Whether MySQL matches the spec"}"#,
    printcolumn = r#"{"name": "Reason", "type": "string", "jsonPath": ".status.conditions[?(@.type==\"Ready\")].reason", "description": "Reason of the Ready condition"}"#,
    printcolumn = r#"{"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"}"#,
    printcolumn = r#"{"name": "Message", "type": "string", "jsonPath": ".status.conditions[?(@.type==\"Ready\")].message", "description": "Message of the Ready condition", "priority": 1}"#
)]
#[serde(rename_all = "camelCase")]
pub struct MySQLDatabaseSpec {
    /// MySQLCluster in this namespace. Immutable.
    pub cluster: String,
    /// Name of the database in MySQL. Immutable.
    pub name: String,
    /// Default character set for new tables, such as utf8mb4. If unset, a new database gets the server's default and an existing one is unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub character_set: Option<String>,
    /// Default collation for new tables, such as utf8mb4_bin. Requires characterSet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collation: Option<String>,
    /// Manage a database of this name that no MySQLDatabase created.
    #[serde(default)]
    pub adopt: bool,
    /// Retain: the database outlives this resource. Delete: deleting this resource drops the database and all its data.
    #[serde(default)]
    pub deletion_policy: DatabaseDeletionPolicy,
    /// A script that runs once, with privileges on this database only.
    #[serde(default, rename = "initSQL", skip_serializing_if = "Option::is_none")]
    pub init_sql: Option<InitSqlSpec>,
}

/// What happens to a database when its resource is deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DatabaseDeletionPolicy {
    /// The database is retained.
    #[default]
    Retain,
    /// The database is dropped.
    Delete,
}

/// The source of a database's init SQL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InitSqlSpec {
    /// ConfigMap key with the script: at most 256 KiB of UTF-8, without mysql client commands such as DELIMITER.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config_map_key_ref: Option<KeyRef>,
    /// Secret key with the script. If it fails, the status shows only MySQL's error number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_key_ref: Option<KeyRef>,
    /// Increase this number to run the script again from its first statement.
    #[serde(default = "first_attempt")]
    #[schemars(range(min = 1))]
    pub attempt: u32,
}

const fn first_attempt() -> u32 {
    1
}
