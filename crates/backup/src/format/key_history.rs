//! Records which keys encrypt backups and segments. These records are not encrypted, so a missing
//! key is known before any download.

use serde::{Deserialize, Serialize};

use super::segment::SegmentHeader;
use crate::keys::KeyNames;

/// Bounds a header. An older key is still named by its backups, and by each of its segments.
const HISTORY_MAX: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct KeyUse {
    pub(crate) keys: KeyNames,
    /// No later segment has transactions with these keys.
    pub(crate) last_segment: u64,
}

impl SegmentHeader {
    /// Sets the keys of a segment whose transactions are complete. A cluster that has never
    /// encrypted records nothing.
    pub(crate) fn record_keys(&mut self, keys: KeyNames) {
        if keys != self.keys {
            let follows_transactions = self.before != self.base || self.last_break.sequence > 0;
            if self.keys_since.is_none() && follows_transactions {
                self.record_use(self.sequence.saturating_sub(1));
            }
            self.keys = keys;
            self.keys_since = Some(self.sequence);
        }
        if self.keys_since.is_some() && !self.gtids.is_empty() {
            self.record_use(self.sequence);
        }
    }

    fn record_use(&mut self, last_segment: u64) {
        let keys = self.keys.clone();
        self.key_history.retain(|it| it.keys != keys);
        self.key_history.push(KeyUse { keys, last_segment });
        if self.key_history.len() > HISTORY_MAX {
            // Plaintext stays on record, so that the status never denies it.
            let oldest = usize::from(self.key_history[0].keys.is_plaintext());
            self.key_history.remove(oldest);
        }
    }

    /// The keys of the transactions in the segments from `first` to this one.
    pub(crate) fn keys_from(&self, first: u64) -> impl Iterator<Item = &KeyNames> {
        let uses = self.key_history.iter();
        uses.filter(move |it| it.last_segment >= first)
            .map(|it| &it.keys)
    }
}
