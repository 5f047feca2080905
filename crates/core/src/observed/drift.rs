//! Forced mysqld settings (section 15) that were changed on a running server.

use super::{Access, Observed};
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

impl std::fmt::Display for Drift {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(to, "{} is {}, not {}", self.name, self.have, self.want)
    }
}

impl Drift {
    /// Whether this drift makes the primary reject writes.
    pub fn closes(&self) -> bool {
        matches!(self.name.as_str(), "read_only" | "super_read_only")
    }

    /// The supported alternative to changing the variable.
    pub fn instead(&self) -> &'static str {
        match self.name.as_str() {
            "sync_relay_log" => "set spec.durability.acknowledge instead",
            _ if self.closes() => "to take an instance out of service: kubectl katazuke fence",
            _ => "no field of the spec changes it, for the guarantees rest on it",
        }
    }
}

impl Observed {
    /// Forced settings that drifted, by instance.
    pub fn drifts(&self) -> impl Iterator<Item = (Ordinal, &Drift)> {
        let servers = self.instances.keys().copied();
        let servers = servers.filter_map(|of| Some((of, self.server(of)?)));
        servers.flat_map(|(of, server)| server.drift.iter().map(move |drift| (of, drift)))
    }

    /// Describes a drifted variable and how it will be reverted.
    pub fn drift_sentence(&self, of: Ordinal, drift: &Drift) -> String {
        let name = self.name(of);
        let next = match drift.dynamic {
            true => "it is put back".to_owned(),
            false => format!(
                "a running server does not take it back: delete the Pod {name}, which starts it as forced"
            ),
        };
        format!(
            "a forced setting of {name} was changed: {drift}; {next}; {}",
            drift.instead()
        )
    }

    /// Reports a writable primary that waits for fewer acknowledgements than recorded. Only a
    /// manual change causes this, because the operator weakens the record first (R3).
    pub fn acknowledges_alone(&self) -> Option<String> {
        let (server, k) = (self.primary_server()?, self.record.k);
        let waits_for = server.semi_sync.unwrap_or(0);
        let alone = server.access == Access::Writes && waits_for < k;
        let name = self.name(self.record.primary_ordinal()?);
        alone.then(|| {
            format!(
                "semi-synchronous replication of {name} was changed: a commit waits for {waits_for} ackers, not {k}; it is put back; no field of the spec changes it, for the guarantees rest on it"
            )
        })
    }
}
