//! Keeps the persisted record and the published state in sync.

use wire::Alone;

use super::Agent;
use crate::{
    lock,
    volume::{
        incarnation,
        record::{Record, RecordError},
    },
};

impl Agent {
    /// Returns the persisted record, or `None` before it is loaded.
    pub(crate) fn record(&self) -> Option<Record> {
        lock(&self.record).clone()
    }

    pub(crate) fn adopt_record(&self, record: Record) {
        *lock(&self.record) = Some(record);
        self.publish_record();
    }

    /// Updates and fsyncs the record. Returns `Ok(None)` before it is loaded.
    pub(crate) fn amend_record<T>(
        &self,
        change: impl FnOnce(&mut Record) -> T,
    ) -> Result<Option<T>, RecordError> {
        let mut record = lock(&self.record);
        let Some(present) = record.as_ref() else {
            return Ok(None);
        };
        let mut amended = present.clone();
        let result = change(&mut amended);
        if amended != *present {
            amended.write(&self.options.agent_dir)?;
            *record = Some(amended);
        }
        drop(record);
        self.publish_record();
        Ok(Some(result))
    }

    fn publish_record(&self) {
        let Some(record) = self.record() else { return };
        self.publish(|state| {
            state.incarnation = incarnation::after(&state.incarnation, record.losses);
            state.seen = record.seen;
            state.told = record.told();
            state.self_fenced = record.self_fenced;
            state.not_strict = record.not_strict;
            let alone = Alone {
                stays: state.alone.take().and_then(|alone| alone.stays),
                resumed: record.resumed.map(|resumed| resumed.stamp),
                resumed_at_seconds: record.resumed.map(|resumed| resumed.at_seconds),
            };
            state.alone = (alone != Alone::default()).then_some(alone);
        });
    }

    /// Must be called before deleting relay logs or data, or publishing a smaller GTID set.
    pub(crate) fn renew_incarnation(&self) -> std::io::Result<()> {
        let losses = self
            .amend_record(|record| {
                record.losses += 1;
                record.losses
            })
            .map_err(std::io::Error::other)?;
        let incarnation = incarnation::renew(&self.options.run_dir)?;
        let incarnation = incarnation::after(&incarnation, losses.unwrap_or_default());
        self.publish(|state| state.incarnation = incarnation);
        Ok(())
    }
}
