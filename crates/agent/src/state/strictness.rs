//! Detects that an epoch is not strict: a commit may have succeeded without the required
//! acknowledgements (fo-5). The mark is permanent, because clients have already seen the result.

use wire::SemiSyncSource;

/// The epoch and required acknowledgements of a writable primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WritablePrimary {
    pub(crate) epoch: u64,
    pub(crate) k: u32,
}

impl WritablePrimary {
    /// Whether commits may have had fewer than `k` acknowledgements, as after a manual SET GLOBAL.
    pub(crate) fn may_have_skipped_acks(
        self,
        semi_sync: &SemiSyncSource,
        no_tx_before: u64,
    ) -> bool {
        let waits_for = if semi_sync.enabled { semi_sync.k } else { 0 };
        self.k > 0 && (semi_sync.no_tx > no_tx_before || waits_for < self.k)
    }
}
