//! Detects that the set of acknowledged transactions can no longer be determined (section 11). Only
//! observed loss counts, because an unreachable member may still return.

use crate::observed::{Agent, Mysqld, Observed, Volume};
use crate::primary::{PrimaryView, adopted_unproven, view};
use crate::reason::{AckerEvidence, DataLossReason, FailoverBlocker, Reason};
use crate::record::Member;
use crate::semisync::fenced_needed;

/// Reports that the primary's data is gone and too few intact members remain for the failover
/// quorum (fo-2).
pub(crate) fn uncertain(observed: &Observed) -> Option<Vec<Reason>> {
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
    let requirement = match needed {
        Some(needed) => DataLossReason::IntactReplicasRequired(needed).into(),
        None => adopted_unproven(observed)
            .unwrap_or(FailoverBlocker::SemiSyncDisabled)
            .into(),
    };
    let mut reasons = vec![DataLossReason::Uncertain(primary.uuid).into(), requirement];
    for member in &record.ackers {
        let evidence = acker_evidence(observed, member);
        let received = observed
            .agent(member.ordinal)
            .and_then(Agent::received)
            .filter(|_| evidence != AckerEvidence::DataLost);
        reasons.push(DataLossReason::Evidence(member.clone(), evidence).into());
        reasons.extend(
            received.map(|gtids| DataLossReason::ReplicaGtids(member.ordinal, gtids).into()),
        );
    }
    Some(reasons)
}

fn acker_evidence(observed: &Observed, member: &Member) -> AckerEvidence {
    match how_lost(observed, member) {
        Some(Lost::Memory(current)) => AckerEvidence::RelayLogsUncertain {
            recorded: member.incarnation.clone(),
            current,
        },
        Some(Lost::Data) => AckerEvidence::DataLost,
        None if observed.agent(member.ordinal).is_none() => AckerEvidence::Unreachable,
        None if observed.record.k == 0 => AckerEvidence::Asynchronous,
        None => AckerEvidence::Intact,
    }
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
