//! Reports manual replication changes that reverting a variable cannot undo: acknowledgements from
//! external replicas, replication filters and an external source on the primary.

use super::{Access, Observed, Rebuild};
use crate::record::Ordinal;

impl Observed {
    /// Reports an external replica that acknowledged commits. Elections do not consult it.
    pub(crate) fn outsider(&self) -> Option<String> {
        let instances = self.instances.keys().copied();
        let account = |of| Some((self.name(of), self.server(of)?.outsiders.first()?));
        let (name, account) = instances.into_iter().find_map(account)?;
        Some(format!(
            "a server that is no instance replicated from {name} as {account} and acknowledged commits, which would be lost with {name}: the account is locked. It may follow without: on that server STOP REPLICA IO_THREAD; SET GLOBAL rpl_semi_sync_replica_enabled=OFF; START REPLICA IO_THREAD; and on the primary ALTER USER {account} ACCOUNT UNLOCK"
        ))
    }

    /// Reports a writable primary with an external source. Those transactions wait for
    /// acknowledgements like other writes.
    pub(crate) fn primary_that_follows(&self) -> Option<String> {
        let server = self.primary_server()?;
        server.replication.as_ref()?;
        let name = self.name(self.record.primary_ordinal()?);
        (server.access == Access::Writes).then(|| {
            format!(
                "the primary {name} itself replicates from another server, as for a migration into this cluster: \
                 that is forgotten when {name} restarts or hands over, and is to be set up again then. \
                 When it is over, on {name}: STOP REPLICA; RESET REPLICA ALL"
            )
        })
    }

    /// Reports the first selected instance whose replication was filtered.
    pub(crate) fn lacks_rows(&self, count: impl Fn(Ordinal) -> bool) -> Option<String> {
        let mut instances = self.instances.keys().copied().filter(|of| count(*of));
        let filter = |of| Some((of, self.server(of)?.filtered.as_ref()?));
        let (of, filter) = instances.find_map(filter)?;
        Some(format!(
            "rows are missing on {}, whatever its GTIDs say: its replication was filtered ({filter}); it acknowledges and takes over only where nobody else can, and when it does neither {}",
            self.name(of),
            self.made_anew(of)
        ))
    }

    /// Explains how an instance is re-cloned under `spec.rebuild.policy`.
    pub(crate) fn made_anew(&self, of: Ordinal) -> String {
        match self.spec.rebuild {
            Rebuild::Auto => "the instance is cloned anew".to_owned(),
            Rebuild::Manual => format!(
                "the instance is cloned anew when you ask for it, since spec.rebuild.policy is Manual: {}",
                self.rebuild_command(of)
            ),
        }
    }
}
