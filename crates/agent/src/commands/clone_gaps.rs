//! Adds the GTIDs that a clone missed (mysql-facts.md, section I). Replication would otherwise repeat
//! their statements too late, such as a `DROP TABLE IF EXISTS` after the table's `CREATE`.

use gtid::{GtidSet, Uuid};
use wire::{ServerState, comparison::without_gaps};

use crate::error::CommandError;
use crate::operations::CommandSession;
use crate::sql::quote;

/// For a server without a replication channel. `within` are the transactions of `source`.
pub(super) async fn fill(
    context: &mut CommandSession<'_>,
    server: &ServerState,
    source: Uuid,
    within: &GtidSet,
) -> Result<(), CommandError> {
    let missed = gaps(&server.purged.only(source), &within.only(source)).subtract(&server.executed);
    if missed.is_empty() {
        return Ok(());
    }
    tracing::info!(gtids = %missed, "adding the GTIDs that the clone missed");
    let added = quote::literal(&format!("+{missed}"));
    context
        .execute(&format!("SET GLOBAL gtid_purged={added}"))
        .await?;
    // After a crash at this point, the next start records them.
    let record_store = &context.agent.record_store;
    record_store.update(|record| record.unlogged = record.unlogged.union(&missed))?;
    Ok(())
}

/// A server numbers its transactions in commit order, which replicas preserve. A clone therefore has
/// the effect of every number below its highest. Gaps on the source itself mean that `gtid_next`
/// chose the numbers, so they say nothing about the order.
fn gaps(cloned: &GtidSet, on_source: &GtidSet) -> GtidSet {
    if without_gaps(on_source) != *on_source {
        return GtidSet::default();
    }
    without_gaps(cloned).subtract(cloned).intersect(on_source)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_gaps_in_automatic_numbers_are_filled() {
        let uuid = Uuid::from_bytes([1; 16]);
        let set = |numbers: &str| format!("{uuid}:{numbers}").parse::<GtidSet>().unwrap();
        assert_eq!(gaps(&set("1-3:5:8"), &set("1-20")), set("4:6-7"));
        assert!(gaps(&set("1-3"), &set("1-20")).is_empty());
        assert!(gaps(&set("1-3:1000"), &set("1-20:1000")).is_empty());
    }
}
