//! What an acknowledgement proves, changed while the cluster serves (section 3).
//! R3: weaker is recorded first and then enforced; stronger is enforced first,
//! and recorded when every acker is seen to do it for everything that it has.
//! What the servers are told is in the record itself, so two opposite orders
//! never carry the same version (R2).

use crate::observed::{Observed, RelayLog, Server};
use crate::record::Acknowledge::{self, Fsynced, Received};
use crate::record::{Member, Record};

/// The next step towards the level that the spec asks for.
pub(super) fn change(observed: &Observed) -> Option<Record> {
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
            let all = record.ackers.iter().all(|member| fsyncs(observed, member));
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

/// Everything that this member has ever acknowledged in this life is on its disk.
fn fsyncs(observed: &Observed, member: &Member) -> bool {
    observed.agent(member.ordinal).is_some_and(|agent| {
        agent.incarnation == member.incarnation
            && agent.server().is_some_and(|server| {
                server.uuid == member.uuid && server.relay_log == RelayLog::Fsynced
            })
    })
}

/// Whether a server's relay log is not yet as the record wants it.
pub(super) fn is_to_hear(record: &Record, server: &Server) -> bool {
    match record.enforce {
        Acknowledge::Received => server.relay_log != RelayLog::Written,
        Acknowledge::Fsynced => server.relay_log == RelayLog::Written,
    }
}

/// What the level still waits for, in words; `None`: it is as asked for.
pub(crate) fn lacks(observed: &Observed) -> Option<String> {
    let (spec, record) = (&observed.spec, &observed.record);
    if spec.acknowledge == record.acknowledge && spec.acknowledge == record.enforce {
        return None;
    }
    let waits: Vec<String> = record
        .ackers
        .iter()
        .filter(|member| !fsyncs(observed, member))
        .map(|member| observed.name(member.ordinal))
        .collect();
    let why = match (spec.acknowledge, waits.is_empty()) {
        (Acknowledge::Fsynced, false) => format!(
            "; {} must fsync what is received, and apply what was received before",
            waits.join(", ")
        ),
        (Acknowledge::Received | Acknowledge::Fsynced, _) => String::new(),
    };
    Some(format!(
        "spec.durability.acknowledge asks for {}; recorded is {}, the servers are told {}{why}",
        spec.acknowledge.name(),
        record.acknowledge.name(),
        record.enforce.name()
    ))
}
