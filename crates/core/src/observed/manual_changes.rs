//! Reports manual replication changes that reverting a variable cannot undo: acknowledgements from
//! external replicas, replication filters and an external source on the primary.

use super::{ClientAccess, Observed};
use crate::reason::ExternalChange;
use crate::record::Ordinal;

impl Observed {
    /// Reports an external replica that acknowledged commits. Elections do not consult it.
    pub(crate) fn external_replica_reason(&self) -> Option<ExternalChange> {
        let instances = self.instances.keys().copied();
        let account = |ordinal| {
            Some((
                ordinal,
                self.server(ordinal)?
                    .external_replica_accounts
                    .first()?
                    .clone(),
            ))
        };
        let (source, account) = instances.into_iter().find_map(account)?;
        Some(ExternalChange::ExternalAcker { source, account })
    }

    /// Reports a writable primary with an external source. Those transactions wait for
    /// acknowledgements like other writes.
    pub(crate) fn external_source_reason(&self) -> Option<ExternalChange> {
        let server = self.primary_server()?;
        server.replication.as_ref()?;
        (server.access == ClientAccess::Writes).then_some(ExternalChange::PrimaryReplicates)
    }

    /// Reports the first selected instance whose replication was filtered.
    pub(crate) fn filtered_replica_reason(
        &self,
        include: impl Fn(Ordinal) -> bool,
    ) -> Option<ExternalChange> {
        let mut instances = self
            .instances
            .keys()
            .copied()
            .filter(|ordinal| include(*ordinal));
        let filter = |ordinal| Some((ordinal, self.server(ordinal)?.filtered.as_ref()?));
        let (ordinal, filter) = instances.find_map(filter)?;
        Some(ExternalChange::ReplicationFilter {
            instance: ordinal,
            filter: filter.clone(),
        })
    }
}
