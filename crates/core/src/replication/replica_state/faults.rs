//! Detects faulty members. They still count until they are removed from K (R5).

use super::ReplicaState;
use crate::observed::{ReplicationErrorKind, Server};
use crate::reason::CandidateDefect;

/// Detects a server that has less data than its GTIDs indicate.
pub(super) fn classify_missing_data(server: &Server) -> Option<ReplicaState> {
    let filtered = server.filtered.clone().map(ReplicaState::LacksRows);
    let damage = server
        .applier_error()
        .filter(|error| error.kind == ReplicationErrorKind::RelayLogUnreadable)
        .map(|error| ReplicaState::RelayLogsDamaged(error.text.clone()));
    filtered.or(damage)
}

impl ReplicaState {
    /// The data fault that disqualifies a member, if any. An errant member must leave K while the
    /// primary is alive, because an election cannot distinguish errant transactions from
    /// application writes with explicit GTIDs.
    pub(crate) fn data_fault(&self) -> Option<CandidateDefect> {
        match self {
            Self::RelayLogsDamaged(_) => Some(CandidateDefect::RelayLogsDamaged),
            Self::LacksRows(_) => Some(CandidateDefect::MissingRows),
            Self::ErrantUnproven { .. } | Self::ErrantInRelayLogs(_) => {
                Some(CandidateDefect::ErrantTransactions)
            }
            Self::NoPod
            | Self::PodTrouble(_)
            | Self::Unreachable(_)
            | Self::ApplierStopped(_)
            | Self::Busy(_)
            | Self::VolumeUnreadable(_)
            | Self::NeedsClone
            | Self::NeedsStart
            | Self::StartFails(_)
            | Self::NeedsStop
            | Self::Fenced(_)
            | Self::NeedsKill
            | Self::TakesWrites(_)
            | Self::NeedsDetach
            | Self::NeedsAttach
            | Self::BeyondBinlogs(_)
            | Self::NeedsTruncation { .. }
            | Self::NeedsReclone { .. }
            | Self::DiskFull(_)
            | Self::CatchingUp
            | Self::Admissible
            | Self::Reincarnated
            | Self::NeedsAcksEnabled
            | Self::Draining
            | Self::NeedsReadsEnabled
            | Self::Acker => None,
        }
    }
}
