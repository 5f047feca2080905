//! The application account of a MySQLCluster. Doc comments become CRD descriptions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::parse_duration_seconds;

/// The condition type that tells whether the application account can start new sessions.
pub const LOGINS_SUCCEED: &str = "LoginsSucceed";

/// Changes of the application's password.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppPasswordSpec {
    /// How long the old password stays valid after MySQL has the new one. A change also applies to a grace period that has begun.
    #[serde(
        default = "default_grace_period",
        deserialize_with = "crate::formats::duration::deserialize"
    )]
    #[schemars(with = "k8s_openapi::apimachinery::pkg::util::intstr::IntOrString")]
    pub grace_period: String,
}

impl Default for AppPasswordSpec {
    fn default() -> Self {
        Self {
            grace_period: default_grace_period(),
        }
    }
}

impl AppPasswordSpec {
    /// Returns `None` if the value is not a duration.
    pub fn grace_period_seconds(&self) -> Option<u64> {
        parse_duration_seconds(&self.grace_period)
    }
}

fn default_grace_period() -> String {
    "0s".to_owned()
}
