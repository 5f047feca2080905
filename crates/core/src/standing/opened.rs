//! Classifies a writable server that is not the primary. It is always killed and compared; only the
//! status differs.

use super::Standing;
use crate::observed::{Observed, Server};
use crate::record::Ordinal;

/// A server with a `deposed` entry is a former primary. On any other, `super_read_only` was
/// disabled manually, or the entry was lost.
pub(super) fn standing(observed: &Observed, ordinal: Ordinal, server: &Server) -> Standing {
    if observed.record.deposed(server.uuid).is_some() {
        return Standing::ToKill;
    }
    Standing::TakesWrites(crate::message::writable_replica(observed, ordinal))
}
