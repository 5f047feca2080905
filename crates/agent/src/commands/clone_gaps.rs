//! Adds the GTIDs that a clone missed (mysql-facts.md, section I). Replication would otherwise repeat
//! their statements too late, such as a `DROP TABLE IF EXISTS` after the table's `CREATE`.

use gtid::{GtidSet, Interval, Uuid};
use wire::ServerState;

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
    let record_store = &context.agent.record_store;
    let Some(before) = record_store.require()?.before_clone else {
        return Ok(());
    };
    let [before, cloned, now] = [&before, &server.executed, within].map(|it| it.only(source));
    let missed = missed(&before, &cloned, &now);
    if !missed.is_empty() {
        tracing::info!(gtids = %missed, "adding the GTIDs that the clone missed");
        let added = quote::literal(&format!("+{missed}"));
        context
            .execute(&format!("SET GLOBAL gtid_purged={added}"))
            .await?;
    }
    // After a crash at this point, the next start records them.
    record_store.update(|record| {
        record.unlogged = record.unlogged.union(&server.purged).union(&missed);
        record.before_clone = None;
    })?;
    Ok(())
}

/// A server numbers its transactions in commit order, which replicas preserve. A clone therefore has
/// the effect of every number below its highest. Gaps from before the clone or on the source mean
/// that `gtid_next` chose the numbers, so they say nothing about the order.
fn missed(before: &GtidSet, cloned: &GtidSet, on_source: &GtidSet) -> GtidSet {
    if gaps(before).is_empty() && gaps(on_source).is_empty() {
        gaps(cloned).intersect(on_source)
    } else {
        GtidSet::default()
    }
}

fn gaps(set: &GtidSet) -> GtidSet {
    let mut all = GtidSet::default();
    for (uuid, tag, interval) in set.intervals() {
        if let Some(from_start) = Interval::new(1, interval.last()) {
            all.insert_interval(uuid, tag.cloned(), from_start);
        }
    }
    all.subtract(set)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_gaps_in_automatic_numbers_are_filled() {
        let uuid = Uuid::from_bytes([1; 16]);
        for case in [
            ["1", "1-3:5:8", "1-20", "4:6-7"],
            ["", "2-3", "1-20", "1"],
            ["1", "1-3", "1-20", ""],
            ["1", "1-3:1000", "1-20:1000", ""],
            ["1:1000", "1-3:1000", "1-2000", ""],
        ] {
            let [before, cloned, now, expected] = case.map(|numbers| match numbers {
                "" => GtidSet::default(),
                _ => format!("{uuid}:{numbers}").parse().unwrap(),
            });
            assert_eq!(missed(&before, &cloned, &now), expected, "{case:?}");
        }
    }
}
