//! The event for `FenceSelf`, which kills a former primary or a replica that was made writable.

use katazuke_core::Observed;
use katazuke_core::record::Ordinal;
use katazuke_core::standing::{Standing, standing};

use crate::events::Reason;

/// Returns the event reason and message. For a writable replica, the message explains what to do
/// instead.
pub(super) fn killed(observed: &Observed, of: Ordinal) -> (Reason, String) {
    let was_primary = observed.record.primary_ordinal() == Some(of);
    if let Standing::TakesWrites(why) = standing(observed, of)
        && !was_primary
    {
        return (Reason::SettingPutBack, why);
    }
    let note = "The old primary was fenced: mysqld was killed and will not restart in this epoch.";
    (Reason::PrimaryFenced, note.to_owned())
}
