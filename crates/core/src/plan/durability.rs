//! Changes the durability level without a restart (section 3).
//!
//! A weaker level is recorded first. A stronger one is enforced first and recorded when every
//! member reports it (R3). The enforced level is part of the record, so opposite commands never
//! share a version (R2).

use crate::observed::{Observed, RelayLogDurability, Server};
use crate::reason::{PendingChange, Reason};
use crate::record::DurabilityLevel::{self, Fsynced, Received};
use crate::record::{Member, Ordinal, Record};

/// The next record change toward the level in the spec.
pub(super) fn change_level(observed: &Observed) -> Option<Record> {
    let record = &observed.record;
    let (acknowledge, enforce) = match (
        observed.spec.acknowledge,
        record.acknowledge,
        record.enforce,
    ) {
        (Received, Received, Received) | (Fsynced, Fsynced, Fsynced) => return None,
        (Received, Received | Fsynced, _) => (Received, Received),
        (Fsynced, Received, Received) => (Received, Fsynced),
        (Fsynced, Fsynced, Received) => (Fsynced, Fsynced),
        (Fsynced, Received, Fsynced) => {
            let all = record
                .ackers
                .iter()
                .all(|member| is_member_fsynced(observed, member));
            return all.then(|| Record {
                acknowledge: Fsynced,
                ..record.next()
            });
        }
    };
    Some(Record {
        acknowledge,
        enforce,
        ..record.next()
    })
}

/// Whether the member has fsynced everything it acknowledged in its recorded incarnation.
fn is_member_fsynced(observed: &Observed, member: &Member) -> bool {
    observed.agent(member.ordinal).is_some_and(|agent| {
        agent.incarnation == member.incarnation
            && agent.server().is_some_and(|server| {
                server.uuid == member.uuid && server.relay_log == RelayLogDurability::Fsynced
            })
    })
}

/// Whether the server's relay log setting differs from the enforced level.
pub(super) fn needs_level_update(record: &Record, server: &Server) -> bool {
    match record.enforce {
        DurabilityLevel::Received => server.relay_log != RelayLogDurability::Written,
        DurabilityLevel::Fsynced => server.relay_log == RelayLogDurability::Written,
    }
}

/// Describes a pending level change; `None` if the level matches the spec.
pub(crate) fn pending_level_reason(observed: &Observed) -> Option<Vec<Reason>> {
    let (spec, record) = (&observed.spec, &observed.record);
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
