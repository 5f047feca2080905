//! Detects that the set of acknowledged transactions can no longer be determined (section 11). Only
//! observed loss counts, because an unreachable member may still return.

use crate::observed::{Agent, Mysqld, Observed, Volume};
use crate::primary::{PrimaryView, adopted_unproven, view};
use crate::record::{Acknowledge, Member};
use crate::semisync::fenced_needed;

/// Reports that the primary's data is gone and too few intact members remain for the failover
/// quorum (fo-2).
pub(crate) fn uncertain(observed: &Observed) -> Option<String> {
    let record = &observed.record;
    let primary = record.primary.as_ref()?;
    if view(observed, primary) != PrimaryView::DataGone {
        return None;
    }
    let lost = record
        .ackers
        .iter()
        .filter(|member| how_lost(observed, member).is_some())
        .count();
    let needed = fenced_needed(record);
    if needed.is_some_and(|needed| record.ackers.len() - lost >= needed) {
        return None;
    }
    let name = observed.name(primary.ordinal);
    let needed = match needed {
        Some(needed) => format!(
            "of {} recorded ackers {needed} would have to prove it",
            record.ackers.len()
        ),
        None => adopted_unproven(observed)
            .unwrap_or_else(|| format!("k was 0 in epoch {}", record.epoch)),
    };
    let members: Vec<String> = record
        .ackers
        .iter()
        .map(|member| told(observed, member))
        .collect();
    Some(format!(
        "the volume of {name} does not hold server {} any more, and nobody can prove what was acknowledged: {needed}{}",
        primary.uuid,
        members.concat()
    ))
}

/// Describes a member's GTIDs and what it has lost.
fn told(observed: &Observed, member: &Member) -> String {
    let name = observed.name(member.ordinal);
    let lost = how_lost(observed, member);
    let holds = observed
        .agent(member.ordinal)
        .and_then(Agent::received)
        .filter(|_| !matches!(lost, Some(Lost::Data)))
        .map_or_else(String::new, |received| format!(", holds {received}"));
    let fate = match lost {
        Some(Lost::Memory(now)) => {
            let what = match observed.record.acknowledge {
                Acknowledge::Received => "memory",
                Acknowledge::Fsynced => "relay logs",
            };
            format!(
                "lost its {what} (recorded incarnation {}, now {now}), which with `{}` proves nothing",
                member.incarnation,
                observed.record.acknowledge.name()
            )
        }
        Some(Lost::Data) => "lost its data".to_owned(),
        None if observed.agent(member.ordinal).is_none() => "does not answer".to_owned(),
        None if observed.record.k == 0 => "was not asked to acknowledge".to_owned(),
        None => "would prove its part".to_owned(),
    };
    format!("; {name} (server {}) {fate}{holds}", member.uuid)
}

enum Lost {
    /// The member has this new incarnation and may have lost acknowledged transactions.
    Memory(String),
    /// The volume is empty or has another server's data.
    Data,
}

/// The member's observed loss; `None` if it is intact or unreachable.
fn how_lost(observed: &Observed, member: &Member) -> Option<Lost> {
    let agent = observed.agent(member.ordinal)?;
    let data_is_gone = match (&agent.mysqld, &agent.volume) {
        (Mysqld::Running(server), _) => server.uuid != member.uuid,
        (Mysqld::Gated { .. }, Volume::Data(data)) => data.uuid != Some(member.uuid),
        (
            Mysqld::Gated { .. },
            Volume::Empty | Volume::PartialInitialise | Volume::PartialClone,
        ) => true,
        (Mysqld::Starting, _) | (Mysqld::Gated { .. }, Volume::Locked | Volume::Unreadable(_)) => {
            false
        }
    };
    if data_is_gone {
        return Some(Lost::Data);
    }
    let still_proves = member.is_as_good_in(&agent.incarnation, observed.record.acknowledge);
    (!still_proves).then(|| Lost::Memory(agent.incarnation.clone()))
}
