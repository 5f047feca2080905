//! Records the promotion of a standby (sb-3). The primary enables client writes afterward.

use crate::observed::Observed;
use crate::record::Record;
use crate::replication::standby::may_promote;

pub(super) fn promote(observed: &Observed) -> Option<Record> {
    may_promote(observed).then(|| Record {
        standby: false,
        ..observed.record.next()
    })
}
