//! Detects GTIDs that the primary has executed but not written to its binlog.
//!
//! By default, a mysqldump file sets `sql_log_bin=0` and `gtid_purged`, so imported data is not
//! replicated and would be lost with the primary. Replicas are not re-cloned automatically, because
//! the import may still be running.

use gtid::GtidSet;

use crate::observed::{Observed, Position};
use crate::reason::ExternalChange;
use crate::record::Ordinal;
use crate::semisync::others;

/// The GTIDs that a replica will never receive, if any are known. A replica that reads the last
/// binlog has been sent all older ones. It must also have a GTID from that file, because its
/// position is read after its GTIDs.
pub(crate) fn unsent(observed: &Observed, of: Ordinal) -> Option<GtidSet> {
    let (primary, server) = (observed.primary_server()?, observed.server(of)?);
    let replication = server.follows(primary.uuid)?;
    let (end, received) = (&primary.binlog_end, server.received());
    let reads_the_last = *end != Position::default() && replication.position.file >= end.file;
    if !reads_the_last || primary.last_binlog.intersect(&received).is_empty() {
        return None;
    }
    let older = primary.executed.subtract(&primary.last_binlog);
    Some(older.subtract(&received)).filter(|unsent| !unsent.is_empty())
}

/// Reports the affected replicas and how to rebuild them.
pub(crate) fn sentence(observed: &Observed) -> Option<ExternalChange> {
    let lacks = |of| Some((of, unsent(observed, of)?));
    let (first, unsent) = others(observed).find_map(lacks)?;
    let all = others(observed).filter(|of| lacks(*of).is_some());
    Some(ExternalChange::UnloggedImport {
        gtids: unsent,
        affected: all.collect(),
        first,
    })
}
