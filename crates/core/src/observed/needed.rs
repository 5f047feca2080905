//! Which instances are required, and which are being removed.

use super::Observed;
use crate::record::Ordinal;

impl Observed {
    /// Whether the ordinal is beyond `spec.replicas`.
    pub fn is_extra(&self, ordinal: Ordinal) -> bool {
        ordinal.0 >= self.spec.replicas
    }

    /// Whether the `fenced` annotation names the instance. The fence may still be pending.
    pub fn is_fenced_by_hand(&self, ordinal: Ordinal) -> bool {
        self.by_hand.fenced.contains(&ordinal)
    }

    /// Whether the instance should stop being the primary or a semi-sync replica.
    pub(crate) fn is_to_leave(&self, ordinal: Ordinal) -> bool {
        self.is_extra(ordinal) || self.is_fenced_by_hand(ordinal)
    }

    /// Whether the instance is within `spec.replicas`, or is still the primary or a member.
    pub fn is_needed(&self, ordinal: Ordinal) -> bool {
        !self.is_extra(ordinal)
            || self.record.primary_ordinal() == Some(ordinal)
            || self.record.acker(ordinal).is_some()
    }
}
