//! Adds the GTIDs that a clone missed (mysql-facts.md, section I). Replication would otherwise repeat
//! their statements too late, such as a `DROP TABLE IF EXISTS` after the table's `CREATE`.

use std::{collections::BTreeMap, time::Duration};

use gtid::{Gtid, GtidSet, Interval};
use mysql_async::OptsBuilder;
use session::{code::ER_SOURCE_FATAL_ERROR_READING_BINLOG, within};
use wire::{MysqlEndpoint, ServerState};

use crate::error::CommandError;
use crate::operations::CommandSession;
use crate::sql::{binlog_dump::read_until, quote};

/// The source reads one binary log file up to the end of the clone. Other commands wait meanwhile.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(20);

/// For a server without a replication channel. `within` are the transactions of `source`.
pub(super) async fn fill(
    context: &mut CommandSession<'_>,
    server: &ServerState,
    source: &MysqlEndpoint,
    within: &GtidSet,
) -> Result<(), CommandError> {
    let record_store = &context.agent.record_store;
    let Some(before) = record_store.require()?.before_clone else {
        return Ok(());
    };
    let mut missed = GtidSet::default();
    for (gaps, newest) in suspects(&before, &server.executed, within) {
        let login = crate::sql::accounts::peer_login(&context.agent.options, source);
        missed = missed.union(&logged_before(login, within, &gaps, newest).await?);
    }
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

/// For each UUID and tag, the highest transaction from the time of the clone and the gaps below it.
fn suspects(before: &GtidSet, cloned: &GtidSet, on_source: &GtidSet) -> Vec<(GtidSet, Gtid)> {
    let during = cloned.subtract(before);
    let highest: BTreeMap<_, _> = during
        .intervals()
        .map(|(uuid, tag, interval)| ((uuid, tag), interval.last()))
        .collect();
    let with_gaps = highest.into_iter().filter_map(|((uuid, tag), number)| {
        let mut lower = GtidSet::default();
        lower.insert_interval(uuid, tag.cloned(), Interval::new(1, number)?);
        let gaps = lower.subtract(cloned).intersect(on_source);
        (!gaps.is_empty()).then_some((gaps, Gtid::new(uuid, tag.cloned(), number)?))
    });
    with_gaps.collect()
}

/// Instances commit in log order, so a clone has the effect of all that precedes one of its
/// transactions. Numbers prove nothing: an external source or `gtid_next` can use them in any order.
async fn logged_before(
    login: OptsBuilder,
    on_source: &GtidSet,
    gaps: &GtidSet,
    cloned: Gtid,
) -> Result<GtidSet, CommandError> {
    let cloned = GtidSet::from_iter([cloned]);
    let skipped = on_source.subtract(gaps).subtract(&cloned);
    let mut earlier = GtidSet::default();
    let read = read_until(login, &skipped, |gtid| {
        earlier = earlier.union(gtid);
        *gtid == cloned
    });
    let cause = match within(LOOKUP_TIMEOUT, read).await {
        Ok(Some(_)) => return Ok(earlier.intersect(gaps)),
        // An unreadable gap also stops the receiver, which leads to another clone. If only the
        // cloned transaction is purged, the gaps follow it.
        Err(error) if error.code() == Some(ER_SOURCE_FATAL_ERROR_READING_BINLOG) => {
            return Ok(GtidSet::default());
        }
        Ok(None) => format!("it lacks {cloned}"),
        Err(error) => error.to_string(),
    };
    Err(CommandError::Failed(format!(
        "failed to look up the clone's missing GTIDs {gaps} in the primary's binary log: {cause}"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_gaps_below_a_transaction_from_the_time_of_the_clone_are_suspect() {
        let uuid = gtid::Uuid::from_bytes([1; 16]);
        for case in [
            ["1", "1-3:5:8", "1-20", "4:6-7"],
            ["", "2-3", "1-20", "1"],
            ["1", "1-3", "1-20", ""],
            ["1", "1-3:1000", "1-3:1000", ""],
            ["1:1000", "1-3:5:1000", "1-2000", "4"],
        ] {
            let [before, cloned, now, expected] = case.map(|numbers| match numbers {
                "" => GtidSet::default(),
                _ => format!("{uuid}:{numbers}").parse().unwrap(),
            });
            let gaps = suspects(&before, &cloned, &now).pop().map(|it| it.0);
            assert_eq!(gaps.unwrap_or_default(), expected, "{case:?}");
        }
    }
}
