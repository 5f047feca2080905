//! Verifies a reconstructed HA record (R4), since a lost version may have changed K or k.
//!
//! As in R5, the primary must have seen the record, admit no replica that could still obey a lost
//! version, and wait for k acknowledgements. At least k members must hold all its data.

use crate::observed::{Observed, Server};
use crate::record::{Ordinal, Record, Version};
use crate::replication::semisync::{attached_ackers, cannot_acknowledge, has_received_all};

/// Clears `adopted` once the record is verified, which re-enables failover.
pub(super) fn mark_verified(observed: &Observed) -> Option<Record> {
    let since = observed.record.adopted?;
    let primary = observed.primary_server()?;
    if is_record_unenforced(observed, primary, since) {
        return None;
    }
    let k = observed.record.k;
    let enforced = primary.semi_sync == (k > 0).then_some(k);
    let holders = attached_ackers(observed)
        .into_iter()
        .filter(|acker| has_received_all(observed, *acker, primary));
    (enforced && holders.count() >= k as usize).then(|| Record {
        adopted: None,
        ..observed.record.next()
    })
}

/// Whether the primary needs a command to learn the version and the unlocked accounts.
pub(super) fn needs_command(observed: &Observed) -> bool {
    let primary = observed.primary_server();
    match (observed.record.adopted, primary) {
        (Some(since), Some(primary)) => is_record_unenforced(observed, primary, since),
        (Some(_) | None, _) => false,
    }
}

fn is_record_unenforced(observed: &Observed, primary: &Server, since: Version) -> bool {
    // An instance that has not seen the record may still obey an older command.
    let may_acknowledge = |ordinal: &Ordinal| {
        observed.record.acker(*ordinal).is_none() && !cannot_acknowledge(observed, *ordinal)
    };
    primary.as_of_version < since
        || primary
            .unlocked_accounts
            .as_ref()
            .is_none_or(|unlocked| unlocked.iter().any(may_acknowledge))
}
