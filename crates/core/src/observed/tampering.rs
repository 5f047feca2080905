//! Reports manual replication changes that reverting a variable cannot undo: acknowledgements from
//! external replicas, replication filters and an external source on the primary.

use super::{Access, Observed};
use crate::reason::ExternalChange;
use crate::record::Ordinal;

impl Observed {
    /// Reports an external replica that acknowledged commits. Elections do not consult it.
    pub(crate) fn outsider(&self) -> Option<ExternalChange> {
        let instances = self.instances.keys().copied();
        let account = |of| Some((of, self.server(of)?.outsiders.first()?.clone()));
        let (source, account) = instances.into_iter().find_map(account)?;
        Some(ExternalChange::ExternalAcker { source, account })
    }

    /// Reports a writable primary with an external source. Those transactions wait for
    /// acknowledgements like other writes.
    pub(crate) fn primary_that_follows(&self) -> Option<ExternalChange> {
        let server = self.primary_server()?;
        server.replication.as_ref()?;
        (server.access == Access::Writes).then_some(ExternalChange::PrimaryReplicates)
    }

    /// Reports the first selected instance whose replication was filtered.
    pub(crate) fn lacks_rows(&self, count: impl Fn(Ordinal) -> bool) -> Option<ExternalChange> {
        let mut instances = self.instances.keys().copied().filter(|of| count(*of));
        let filter = |of| Some((of, self.server(of)?.filtered.as_ref()?));
        let (of, filter) = instances.find_map(filter)?;
        Some(ExternalChange::ReplicationFilter {
            instance: of,
            filter: filter.clone(),
        })
    }
}
