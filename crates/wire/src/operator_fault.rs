//! Fault injection into the operator. Requests and status are exchanged through a ConfigMap in its
//! namespace, which needs no port or certificate, only RBAC access to that object.

use serde::{Deserialize, Serialize};

/// Environment variable that lists the clusters whose game days may inject operator faults.
pub const ENV_VAR: &str = "KATAZUKE_OPERATOR_FAULTS";
/// Name of the ConfigMap, which exists only while operator faults are enabled.
pub const CONFIG_MAP: &str = "katazuke-operator-faults";
/// Key for the allowed clusters, one `namespace/name` per line. Written by the operator.
pub const ALLOWED_KEY: &str = "allowed";
/// Key for the JSON [`FaultStatus`](crate::FaultStatus). Written by the operator.
pub const STATUS_KEY: &str = "told";
/// Key for a JSON [`FaultInjection`](crate::FaultInjection). Written by the game day controller.
/// The fault ends when it expires or the key is removed.
pub const REQUEST_KEY: &str = "asked";

/// Upper limit on the duration of an operator fault, which affects every cluster.
pub const OPERATOR_FAULT_SECONDS_MAX: u32 = 120;

/// A fault in the operator's Kubernetes client. It does not outlive the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub enum OperatorFault {
    /// Every request fails.
    FailApi {
        /// Duration of the fault.
        seconds: u32,
    },
    /// Every response is delayed.
    SlowApi {
        /// Duration of the fault.
        seconds: u32,
    },
    /// Every write fails with a conflict.
    ConflictApi {
        /// Duration of the fault.
        seconds: u32,
    },
    /// The process exits before its next write.
    CrashBeforeWrite,
    /// The process exits after its next write, before handling the response.
    CrashAfterWrite,
    /// Lease renewal fails until another process acquires the Lease.
    LoseLease,
}

impl OperatorFault {
    /// Returns how long the fault lasts, or waits for its trigger.
    pub const fn seconds(self) -> u32 {
        match self {
            Self::FailApi { seconds }
            | Self::SlowApi { seconds }
            | Self::ConflictApi { seconds } => seconds,
            Self::CrashBeforeWrite | Self::CrashAfterWrite => 60,
            // The Lease expires after 6 s, and the standby notices within another 3 s.
            Self::LoseLease => 12,
        }
    }
}
