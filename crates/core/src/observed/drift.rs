//! Forced mysqld settings (section 15) that were changed on a running server.

use super::{ClientAccess, Observed};
use crate::reason::ExternalChange;
use crate::record::Ordinal;

/// A variable that differs from its forced value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingDrift {
    pub name: String,
    /// Value at run time.
    pub actual: String,
    /// Forced value.
    pub required: String,
    /// The variable can be changed without a restart.
    pub dynamic: bool,
}

impl SettingDrift {
    /// Whether this drift makes the primary reject writes.
    pub fn blocks_writes(&self) -> bool {
        matches!(self.name.as_str(), "read_only" | "super_read_only")
    }
}

impl Observed {
    /// Forced settings that drifted, by instance.
    pub fn drifted_settings(&self) -> impl Iterator<Item = (Ordinal, &SettingDrift)> {
        let servers = self
            .instances
            .keys()
            .copied()
            .filter_map(|ordinal| Some((ordinal, self.server(ordinal)?)));
        servers.flat_map(|(ordinal, server)| server.drift.iter().map(move |drift| (ordinal, drift)))
    }

    /// Reports a writable primary that waits for fewer acknowledgements than recorded. Only a
    /// manual change causes this, because the operator weakens the record first (R3).
    pub fn weakened_semi_sync_reason(&self) -> Option<ExternalChange> {
        let server = self.primary_server()?;
        let k = self.record.k;
        let enforced = server.semi_sync.unwrap_or(0);
        let is_weakened = server.access == ClientAccess::Writes && enforced < k;
        is_weakened.then_some(ExternalChange::SemiSyncWeakened { actual: enforced })
    }
}
