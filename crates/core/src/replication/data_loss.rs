//! Detects that the set of acknowledged transactions can no longer be determined (section 11). Only
//! observed loss counts, because an unreachable member may still return.

use crate::observed::{Agent, Mysqld, Observed, Volume};
use crate::reason::{AckerEvidence, DataLossReason, FailoverBlocker, Reason};
use crate::record::Member;
use crate::replication::primary_health::{
    PrimaryState, classify_primary, unverified_adoption_reason,
};
use crate::replication::semisync::fencing_quorum;

/// Reports that the primary's data is gone and too few intact members remain for the failover
/// quorum (fo-2).
pub(crate) fn acked_data_uncertain(observed: &Observed) -> Option<Vec<Reason>> {
    let record = &observed.record;
    let primary = record.primary.as_ref()?;
    if classify_primary(observed, primary) != PrimaryState::DataGone {
        return None;
    }
    let lost = record
        .ackers
        .iter()
        .filter(|member| member_loss(observed, member).is_some())
        .count();
    let needed = fencing_quorum(record);
    if needed.is_some_and(|needed| record.ackers.len() - lost >= needed) {
        return None;
    }
    let requirement = match needed {
        Some(needed) => DataLossReason::IntactReplicasRequired(needed).into(),
        None => unverified_adoption_reason(observed)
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
    match member_loss(observed, member) {
        Some(MemberLoss::Incarnation(current)) => AckerEvidence::RelayLogsUncertain {
            recorded: member.incarnation.clone(),
            current,
        },
        Some(MemberLoss::Data) => AckerEvidence::DataLost,
        None if observed.agent(member.ordinal).is_none() => AckerEvidence::Unreachable,
        None if observed.record.k == 0 => AckerEvidence::Asynchronous,
        None => AckerEvidence::Intact,
    }
}

enum MemberLoss {
    /// The member has this new incarnation and may have lost acknowledged transactions.
    Incarnation(String),
    /// The volume is empty or has another server's data.
    Data,
}

/// The member's observed loss; `None` if it is intact or unreachable.
fn member_loss(observed: &Observed, member: &Member) -> Option<MemberLoss> {
    let agent = observed.agent(member.ordinal)?;
    let data_is_gone = match (&agent.mysqld, &agent.volume) {
        (Mysqld::Running(server), _) => server.uuid != member.uuid,
        (Mysqld::Stopped { .. }, Volume::Data(data)) => data.uuid != Some(member.uuid),
        (
            Mysqld::Stopped { .. },
            Volume::Empty | Volume::PartialInitialize | Volume::PartialClone,
        ) => true,
        (Mysqld::Starting | Mysqld::Dying(_), _)
        | (Mysqld::Stopped { .. }, Volume::Locked | Volume::Unreadable(_)) => false,
    };
    if data_is_gone {
        return Some(MemberLoss::Data);
    }
    let still_proves = member.retains_acked_data(&agent.incarnation, observed.record.acknowledge);
    (!still_proves).then(|| MemberLoss::Incarnation(agent.incarnation.clone()))
}
