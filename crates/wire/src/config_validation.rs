//! Validation of a new my.cnf by mysqld before any instance is restarted with it.

use serde::{Deserialize, Serialize};

/// A request to validate a configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigValidationRequest {
    /// The complete my.cnf.
    pub my_cnf: String,
}

/// The result of validating a configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigValidationResponse {
    /// The error from mysqld; `None` if the configuration is valid.
    #[serde(default, rename = "refused")]
    pub error: Option<String>,
}

/// The termination message of `katazuke agent check-image`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageCheckResult {
    /// The version of mysqld; `None` if it cannot run.
    #[serde(default)]
    pub version: Option<String>,
    /// Why mysqld cannot start with the my.cnf.
    #[serde(default)]
    pub error: Option<String>,
}
