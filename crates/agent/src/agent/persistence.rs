//! Keeps the persisted record and the published state in sync.

use wire::AutonomousStatus;

use super::Agent;
use crate::{
    lock,
    volume::{
        incarnation,
        record::{AgentRecord, AgentRecordError},
    },
};

impl Agent {
    /// Returns the persisted record, or `None` before it is loaded.
    pub(crate) fn record(&self) -> Option<AgentRecord> {
        lock(&self.record).clone()
    }

    pub(crate) fn set_record(&self, record: AgentRecord) {
        *lock(&self.record) = Some(record);
        self.publish_record();
    }

    /// Updates and fsyncs the record. Returns `Ok(None)` before it is loaded.
    pub(crate) fn update_record<T>(
        &self,
        change: impl FnOnce(&mut AgentRecord) -> T,
    ) -> Result<Option<T>, AgentRecordError> {
        let mut record = lock(&self.record);
        let Some(current) = record.as_ref() else {
            return Ok(None);
        };
        let mut updated = current.clone();
        let result = change(&mut updated);
        if updated != *current {
            updated.write(&self.options.agent_dir)?;
            *record = Some(updated);
        }
        drop(record);
        self.publish_record();
        Ok(Some(result))
    }

    fn publish_record(&self) {
        let Some(record) = self.record() else { return };
        self.publish(|state| {
            state.incarnation = incarnation::with_loss_count(&state.incarnation, record.losses);
            state.highest_revision = record.seen;
            state.last_topology = record.last_topology();
            state.self_fenced = record.self_fenced;
            state.not_strict = record.not_strict;
            let autonomous = AutonomousStatus {
                blocked_reason: state
                    .autonomous
                    .take()
                    .and_then(|autonomous| autonomous.blocked_reason),
                resumed: record.resumed.map(|resumed| resumed.stamp),
                resumed_at_seconds: record.resumed.map(|resumed| resumed.at_seconds),
            };
            state.autonomous = (autonomous != AutonomousStatus::default()).then_some(autonomous);
        });
    }

    /// Must be called before deleting relay logs or data, or publishing a smaller GTID set.
    pub(crate) fn renew_incarnation(&self) -> std::io::Result<()> {
        let losses = self
            .update_record(|record| {
                record.losses += 1;
                record.losses
            })
            .map_err(std::io::Error::other)?;
        let incarnation = incarnation::renew(&self.options.run_dir)?;
        let incarnation = incarnation::with_loss_count(&incarnation, losses.unwrap_or_default());
        self.publish(|state| state.incarnation = incarnation);
        Ok(())
    }
}
