//! Marks epochs as not strict: a commit may have succeeded without the required acknowledgements
//! (fo-5). The mark is permanent, because clients have already seen the result.

use wire::SemiSyncSource;

use crate::{agent::Agent, volume::record::AgentRecordError};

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

impl Agent {
    /// Durably marks the epoch as not strict. Call before allowing unacknowledged commits.
    pub(crate) fn try_record_ack_violation(
        &self,
        serving: WritablePrimary,
    ) -> Result<(), AgentRecordError> {
        let result = self.update_record(|record| {
            for epoch in [serving.epoch, record.seen.epoch] {
                if !record.not_strict.contains(&epoch) {
                    record.not_strict.push(epoch);
                    tracing::warn!(
                        epoch,
                        "commits in this epoch may lack the required acknowledgements"
                    );
                }
            }
        });
        result.map(drop)
    }

    /// Marks the epoch after the fact, when a failure can only be logged.
    pub(crate) fn record_ack_violation(&self, serving: WritablePrimary) {
        if let Err(error) = self.try_record_ack_violation(serving) {
            tracing::error!(%error, epoch = serving.epoch, "failed to record that commits may lack acknowledgements");
        }
    }
}
