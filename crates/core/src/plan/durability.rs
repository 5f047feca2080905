//! Changes the durability level without a restart (section 3).
//!
//! A weaker level is recorded first. A stronger one is enforced first and recorded when every
//! member reports it (R3). The enforced level is part of the record, so opposite commands never
//! share a version (R2).

use crate::observed::{Observed, RelayLogDurability, Server};
use crate::record::DurabilityLevel::{self, Fsynced, Received};
use crate::record::Record;
use crate::replication::durability::is_member_fsynced;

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

/// Whether the server's relay log setting differs from the enforced level.
pub(super) fn needs_level_update(record: &Record, server: &Server) -> bool {
    match record.enforce {
        DurabilityLevel::Received => server.relay_log != RelayLogDurability::Written,
        DurabilityLevel::Fsynced => server.relay_log == RelayLogDurability::Written,
    }
}
