//! Tracks which members have reached the durability level in the spec (section 3).

use crate::observed::{Observed, RelayLogDurability};
use crate::reason::{PendingChange, Reason};
use crate::record::DurabilityLevel::Fsynced;
use crate::record::{Member, Ordinal};

/// Whether the member has fsynced everything it acknowledged in its recorded incarnation.
pub(crate) fn is_member_fsynced(observed: &Observed, member: &Member) -> bool {
    observed.agent(member.ordinal).is_some_and(|agent| {
        agent.incarnation == member.incarnation
            && agent.server().is_some_and(|server| {
                server.uuid == member.uuid && server.relay_log == RelayLogDurability::Fsynced
            })
    })
}

/// Describes a pending level change; `None` if the level matches the spec.
pub(crate) fn pending_level_reason(observed: &Observed) -> Option<Vec<Reason>> {
    let spec = &observed.spec;
    let record = &observed.record;
    if spec.acknowledge == record.acknowledge && spec.acknowledge == record.enforce {
        return None;
    }
    let pending: Vec<Ordinal> = record
        .ackers
        .iter()
        .filter(|member| !is_member_fsynced(observed, member))
        .map(|member| member.ordinal)
        .collect();
    let mut reasons = vec![PendingChange::DurabilityLevel.into()];
    if spec.acknowledge == Fsynced && !pending.is_empty() {
        reasons.push(PendingChange::RelayLogFsync(pending).into());
    }
    Some(reasons)
}
