//! Records a promotion (sb-3) or a demotion (sb-5). The primary changes its client access afterward.

use crate::observed::{Observed, PeerVerdict, SourceState};
use crate::record::Record;
use crate::replication::demotion;
use crate::replication::standby::{may_promote, source_link};

pub(super) fn promote(observed: &Observed) -> Option<Record> {
    may_promote(observed).then(|| Record {
        standby: false,
        ..without_wait(observed)
    })
}

pub(super) fn demote(observed: &Observed) -> Option<Record> {
    let record = &observed.record;
    demotion::new_request(observed, &record.demotion)?;
    // A standby uses the ID up too, or the request would act after its promotion.
    if record.standby || demotion::peer_verdict(observed) == Some(&PeerVerdict::Handled) {
        return Some(demotion::with_request_handled(observed, record.next()));
    }
    let may_demote = demotion::obstacle(observed).is_none();
    may_demote.then(|| demotion::demoted(observed, record.next()))
}

/// From here on, a new primary also follows a read-only source, which the move back needs.
pub(super) fn finish_demotion(observed: &Observed) -> Option<Record> {
    let is_following = source_link(observed)?.state == SourceState::Following;
    (observed.record.demotion.awaits_peer && is_following).then(|| without_wait(observed))
}

fn without_wait(observed: &Observed) -> Record {
    let mut record = observed.record.next();
    record.demotion.awaits_peer = false;
    record
}
