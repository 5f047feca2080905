//! Detects GTIDs that the primary has executed but not written to its binlog.
//!
//! By default, a mysqldump file sets `sql_log_bin=0` and `gtid_purged`, so imported data is not
//! replicated and would be lost with the primary. Replicas are not re-cloned automatically, because
//! the import may still be running.

use gtid::GtidSet;

use crate::observed::{BinlogCoordinates, Observed};
use crate::reason::ExternalChange;
use crate::record::Ordinal;
use crate::replication::semisync::replica_ordinals;

/// The GTIDs that a replica will never receive, if any are known. A replica that reads the last
/// binlog has been sent all older ones. It must also have a GTID from that file, because its
/// position is read after its GTIDs.
pub(crate) fn missing_unlogged_gtids(observed: &Observed, ordinal: Ordinal) -> Option<GtidSet> {
    let primary = observed.primary_server()?;
    let server = observed.server(ordinal)?;
    let replication = server.replication_from(primary.uuid)?;
    let end = &primary.binlog_end;
    let received = server.received();
    let reads_last_binlog =
        *end != BinlogCoordinates::default() && replication.position.file >= end.file;
    if !reads_last_binlog || primary.last_binlog.intersect(&received).is_empty() {
        return None;
    }
    let older = primary.executed.subtract(&primary.last_binlog);
    Some(older.subtract(&received)).filter(|unlogged| !unlogged.is_empty())
}

/// Reports the affected replicas and how to rebuild them.
pub(crate) fn unlogged_gtids_reason(observed: &Observed) -> Option<ExternalChange> {
    let lacks = |ordinal| Some((ordinal, missing_unlogged_gtids(observed, ordinal)?));
    let (first, unlogged) = replica_ordinals(observed).find_map(lacks)?;
    let all = replica_ordinals(observed).filter(|ordinal| lacks(*ordinal).is_some());
    Some(ExternalChange::UnloggedImport {
        gtids: unlogged,
        affected: all.collect(),
        first,
    })
}
