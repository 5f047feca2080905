//! Detects faulty members. They still count until they are removed from K (R5).

use super::Standing;
use super::errors::damaged_relay_logs;
use crate::observed::Server;
use crate::reason::CandidateDefect;

/// Detects a server that has less data than its GTIDs indicate.
pub(super) fn holds_less(server: &Server) -> Option<Standing> {
    let filtered = server.filtered.clone().map(Standing::LacksRows);
    let damage = || damaged_relay_logs(server).map(Standing::RelayLogsDamaged);
    filtered.or_else(damage)
}

impl Standing {
    /// The data fault that disqualifies a member, if any. An errant member must leave K while the
    /// primary is alive, because an election cannot distinguish errant transactions from
    /// application writes with explicit GTIDs.
    pub(crate) fn unfit(&self) -> Option<CandidateDefect> {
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
            | Self::ToClone
            | Self::ToBoot
            | Self::StartFails(_)
            | Self::ToStop
            | Self::Fenced(_)
            | Self::ToKill
            | Self::TakesWrites(_)
            | Self::ToDetach
            | Self::ToFollow
            | Self::BeyondBinlogs(_)
            | Self::ToTrim { .. }
            | Self::ToDiscard { .. }
            | Self::Full(_)
            | Self::CatchingUp
            | Self::Admissible
            | Self::Reincarnated
            | Self::ToAdmit
            | Self::StillReached
            | Self::ToServe
            | Self::Acker => None,
        }
    }
}
