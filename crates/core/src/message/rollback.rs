//! Messages about the rollback of errant transactions.

use std::fmt;

use super::{NO_ERROR_LOGGED, Render};
use crate::observed::Observed;
use crate::reason::{FailedStarts, RollbackBlocker, TruncationBlocker};

impl Render for RollbackBlocker {
    fn render(&self, observed: &Observed) -> String {
        match self {
            Self::WrittenOnReplica => "They were written directly on a replica.".to_owned(),
            Self::NotFromFormerPrimary(uuid) => {
                format!("They come from server {uuid}, which is not a recorded former primary.")
            }
            Self::FromExternalServer(uuid) => format!(
                "They come from the unknown server {uuid}. If you are migrating from that \
                 server, do not discard them: make the primary replicate from it again, and this \
                 instance rejoins automatically."
            ),
            Self::KeptAtFailover { uuid, gtids } => format!(
                "{gtids} was part of the cluster's data when server {uuid} was replaced as \
                 primary."
            ),
            Self::EpochNotStrict { uuid, epoch } => format!(
                "Server {uuid} may have confirmed commits without replica acknowledgement in \
                 epoch {epoch}."
            ),
            Self::ReportedByOwnAgent { epoch } => format!(
                "Its agent reported possible commits without replica acknowledgement in epoch \
                 {epoch}."
            ),
            Self::ReportedByAgent { instance, epoch } => format!(
                "The agent of {} reported possible commits without replica acknowledgement in \
                 epoch {epoch}.",
                observed.name(*instance)
            ),
            Self::InstanceRemoved { epoch } => format!(
                "An instance was removed before it confirmed that every commit in epoch {epoch} \
                 waited for replicas."
            ),
            Self::AgentUnreachable { instance, epoch } => format!(
                "The unreachable agent of {} must confirm that every commit in epoch {epoch} \
                 waited for replicas.",
                observed.name(*instance)
            ),
            Self::InOlderBinlogs => "They begin before its last two binary log files.".to_owned(),
            Self::CleanShutdown => {
                "They precede a clean shutdown, which may have confirmed them to waiting \
                 clients."
                    .to_owned()
            }
        }
    }
}

impl fmt::Display for TruncationBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoBinlog => f.write_str("the instance has no binary log"),
            Self::OnlyInRelayLogs => f.write_str("the transactions are only in the relay logs"),
            Self::Replicated(gtids) => write!(
                f,
                "{gtids} was replicated from another server and is already committed"
            ),
            Self::OutsideLastBinlog(gtids) => {
                write!(f, "{gtids} is not confined to the last binary log file")
            }
            Self::AlreadyRecovered => f.write_str(
                "the last binary log file is closed, so its transactions are already committed",
            ),
            Self::TaggedGtids => f.write_str("the last binary log file contains tagged GTIDs"),
            Self::OrderUnknown => f.write_str(
                "the agent does not report the transaction order of the last binary log file",
            ),
            Self::NotAtEnd => {
                f.write_str("transactions that must be kept follow them in the binary log")
            }
            Self::RecloneStarted => f.write_str("a rollback by re-cloning has already started"),
            Self::StartFailed(FailedStarts { attempts, error }) => write!(
                f,
                "mysqld failed to start {attempts} times after the truncation ({})",
                error.as_deref().unwrap_or(NO_ERROR_LOGGED)
            ),
            Self::AgentError(error) => write!(f, "{error}"),
        }
    }
}
