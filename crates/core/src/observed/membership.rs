//! Which instances are required, and which are being removed.

use super::Observed;
use crate::record::Ordinal;

impl Observed {
    /// Whether the ordinal is beyond `spec.replicas`.
    pub fn is_surplus(&self, ordinal: Ordinal) -> bool {
        ordinal.0 >= self.spec.replicas
    }

    /// Whether the `fenced` annotation names the instance. The fence may still be pending.
    pub fn is_fence_requested(&self, ordinal: Ordinal) -> bool {
        self.manual_fences.requested.contains(&ordinal)
    }

    /// Whether the instance should stop being the primary or a semi-sync replica.
    pub(crate) fn is_surplus_or_fenced(&self, ordinal: Ordinal) -> bool {
        self.is_surplus(ordinal) || self.is_fence_requested(ordinal)
    }

    /// Whether the instance is within `spec.replicas`, or is still the primary or a member.
    pub fn is_desired_or_member(&self, ordinal: Ordinal) -> bool {
        !self.is_surplus(ordinal)
            || self.record.primary_ordinal() == Some(ordinal)
            || self.record.acker(ordinal).is_some()
    }
}
