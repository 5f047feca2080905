//! Action outcomes and their log format.

use api::MySQLCluster;
use kube::ResourceExt;
use wire::RejectionReason;

pub(crate) enum ActionOutcome {
    /// The HA record was written. Holds the updated MySQLCluster.
    RecordWritten(Box<MySQLCluster>),
    Done,
    /// The agent started the command in the background.
    Started,
    Refused {
        precondition: RejectionReason,
        message: String,
    },
    Failed(String),
    Applied,
    RoleLabelSet {
        /// The Pod's resource version after the update.
        version: Option<String>,
        /// The field managers that previously owned the label, if any.
        previous_managers: String,
    },
    /// Nothing was changed, usually because the cache was stale.
    Unchanged,
}

impl std::fmt::Display for ActionOutcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::RecordWritten(cluster) => {
                let version = cluster.resource_version().unwrap_or_default();
                write!(f, "HA record written (resourceVersion {version})")
            }
            Self::Done => f.write_str("done"),
            Self::Started => f.write_str("started"),
            Self::Refused {
                precondition,
                message,
            } => write!(f, "rejected ({precondition}): {message}"),
            Self::Failed(message) => write!(f, "failed: {message}"),
            Self::Applied => f.write_str("applied"),
            Self::RoleLabelSet {
                version,
                previous_managers,
            } => {
                let version = version.as_deref().unwrap_or_default();
                write!(f, "role label set (resourceVersion {version})")?;
                if !previous_managers.is_empty() {
                    write!(f, ", previously managed by {previous_managers}")?;
                }
                Ok(())
            }
            Self::Unchanged => f.write_str("unchanged"),
        }
    }
}
