//! The agent's fault injection API, used by the game day controller. It is separate from the
//! command API: the operator cannot inject faults, and the game day controller cannot send
//! commands.

use serde::{Deserialize, Serialize};

use crate::command::CommandOutcome;

/// `POST` a [`FaultRequest`] to get a [`FaultReply`]. Requires the game day client certificate that
/// is mounted with the agent's own.
pub const PATH_FAULTS: &str = "/v1/faults";

/// Upper limit on the duration of a fault.
pub const FAULT_SECONDS_MAX: u32 = 1800;

/// A request to the fault injection API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub enum FaultRequest {
    /// Report the fault status.
    Look,
    /// Inject a fault. Repeating an ID has no effect and returns [`CommandOutcome::Done`].
    Inject(FaultInjection),
    /// Revert all active faults. Succeeds if there are none.
    Undo,
}

/// A fault and its target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultInjection<F = AgentFault> {
    /// Unique ID, chosen by the caller.
    pub id: String,
    /// UID of the MySQLCluster. Agents of other clusters reject the request.
    pub cluster_uid: String,
    /// The target process, from [`FaultStatus::server`]. This keeps a delayed request from
    /// affecting a restarted process.
    pub server: String,
    /// The fault to inject.
    pub fault: F,
}

/// Faults that an unprivileged agent can inject. The agent reverts them when they expire, and
/// cleans up leftovers at startup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub enum AgentFault {
    /// SIGKILL to mysqld.
    Kill,
    /// SIGTERM to mysqld, as when its node shuts down. The agent then stops the instance.
    Stop,
    /// SIGSTOP to mysqld, SIGCONT later.
    Freeze {
        /// Duration of the fault.
        seconds: u32,
    },
    /// Alternate SIGSTOP and SIGCONT so that mysqld runs 20% of the time.
    Slow {
        /// Duration of the fault.
        seconds: u32,
    },
    /// Temporarily fill the data volume. Rejected if the file system may be shared: it is the
    /// node's own disk, or clearly larger than the PVC request.
    Fill {
        /// Duration of the fault.
        seconds: u32,
        /// Target disk usage.
        percent: u8,
        /// Requested size of the PVC.
        volume_bytes: u64,
    },
    /// Stop responding to the operator and peers. The fault API stays available.
    Silence {
        /// Duration of the fault.
        seconds: u32,
    },
    /// Lock the replication accounts on the primary, without a network partition. Rejected on an
    /// instance that is not a replication source.
    Cut {
        /// Duration of the fault.
        seconds: u32,
    },
    /// Change managed variables that do not affect durability. The fault ends as soon as they are
    /// reverted.
    Change {
        /// Timeout after which the agent reverts them itself.
        seconds: u32,
    },
}

impl AgentFault {
    /// Returns the duration, or 0 for an instantaneous fault.
    pub const fn seconds(self) -> u32 {
        match self {
            Self::Kill | Self::Stop => 0,
            Self::Freeze { seconds }
            | Self::Slow { seconds }
            | Self::Fill { seconds, .. }
            | Self::Silence { seconds }
            | Self::Cut { seconds }
            | Self::Change { seconds } => seconds,
        }
    }
}

/// Active and finished faults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultStatus {
    /// Identifies the current mysqld process; `None` if it is not running.
    #[serde(default)]
    pub server: Option<String>,
    /// IDs of active faults.
    #[serde(default)]
    pub active: Vec<String>,
    /// IDs of the finished faults known to this process.
    #[serde(default, rename = "over")]
    pub finished: Vec<String>,
    /// IDs of finished [`AgentFault::Change`] faults that the agent had to revert itself.
    #[serde(default, rename = "neglected")]
    pub self_reverted: Vec<String>,
    /// Why the operator rejects new faults: another cluster needs it. Agents do not set this.
    #[serde(default, rename = "unwilling", skip_serializing_if = "Option::is_none")]
    pub blocked_reason: Option<String>,
}

/// The response to a [`FaultRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultReply {
    /// Result of the request.
    pub outcome: CommandOutcome,
    /// Fault status after the request.
    pub faults: FaultStatus,
}
