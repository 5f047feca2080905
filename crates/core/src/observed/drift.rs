//! Forced mysqld settings (section 15) that were changed on a running server.

use super::{Access, Observed};
use crate::reason::ExternalChange;
use crate::record::Ordinal;

/// A variable that differs from its forced value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Drift {
    /// The variable name.
    pub name: String,
    /// Value at run time.
    pub have: String,
    /// Forced value.
    pub want: String,
    /// The variable can be changed without a restart.
    pub dynamic: bool,
}

impl Drift {
    /// Whether this drift makes the primary reject writes.
    pub fn closes(&self) -> bool {
        matches!(self.name.as_str(), "read_only" | "super_read_only")
    }
}

impl Observed {
    /// Forced settings that drifted, by instance.
    pub fn drifts(&self) -> impl Iterator<Item = (Ordinal, &Drift)> {
        let servers = self.instances.keys().copied();
        let servers = servers.filter_map(|of| Some((of, self.server(of)?)));
        servers.flat_map(|(of, server)| server.drift.iter().map(move |drift| (of, drift)))
    }

    /// Reports a writable primary that waits for fewer acknowledgements than recorded. Only a
    /// manual change causes this, because the operator weakens the record first (R3).
    pub fn acknowledges_alone(&self) -> Option<ExternalChange> {
        let (server, k) = (self.primary_server()?, self.record.k);
        let waits_for = server.semi_sync.unwrap_or(0);
        let alone = server.access == Access::Writes && waits_for < k;
        alone.then_some(ExternalChange::SemiSyncWeakened { actual: waits_for })
    }
}
