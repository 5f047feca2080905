//! Reads the state of the source for `core::replication::source_state`.

use gtid::{GtidSet, Uuid};
use katazuke_core::{
    observed::{SourceState, Upstream},
    replication::source_history::SourceGtids,
};
use mysql_async::Row;
use session::{Columns, first_text};
use wire::MESSAGE_BYTES_MAX;

use super::source::SourceSession;
use crate::error::CommandError;
use crate::sql::accounts::AGENT_USER;

const LAG_STEP_SECONDS: u64 = 10;

/// A copy of a server has the same UUID.
const IDENTITY_QUERY: &str = "SELECT CONCAT_WS(' ', @@global.server_uuid, @@global.server_id, \
     @@global.hostname, @@global.port)";
/// `SHOW REPLICA STATUS` omits this channel, which remains after the member has left its group.
const GROUP_QUERY: &str = "SELECT 1 FROM performance_schema.replication_connection_configuration \
     WHERE channel_name='group_replication_applier'";
const SEMI_SYNC_QUERY: &str = "SHOW GLOBAL VARIABLES WHERE Value='ON' AND Variable_name IN \
     ('rpl_semi_sync_source_enabled', 'rpl_semi_sync_master_enabled')";

/// Tells apart servers that are running at the same time.
pub(super) async fn query_identity(source: &mut SourceSession) -> Result<String, CommandError> {
    Ok(source.query_texts(IDENTITY_QUERY).await?.concat())
}

pub(super) async fn is_writable(source: &mut SourceSession) -> Result<bool, CommandError> {
    Ok(source.query_texts("SELECT @@global.read_only").await? == ["0"])
}

/// Whether the source is an instance of a MySQLCluster. An account that cannot see that takes no
/// part in a move.
pub(super) async fn is_cluster(source: &mut SourceSession) -> Result<bool, CommandError> {
    let query = format!(
        "SELECT 1 FROM performance_schema.threads WHERE processlist_user='{AGENT_USER}' LIMIT 1"
    );
    let rows = source.try_texts::<1>(&query).await?;
    Ok(rows.is_ok_and(|it| !it.is_empty()))
}

pub(super) async fn query_gtids(source: &mut SourceSession) -> Result<SourceGtids, CommandError> {
    let query = "SELECT @@global.server_uuid AS uuid, @@global.gtid_owned AS owned";
    let rows = source.query(query).await?;
    let text = |name| first_text(&rows, name);
    let uuid: Option<Uuid> = text("uuid").and_then(|text| text.parse().ok());
    let invalid = |name| CommandError::Failed(format!("the source has no valid {name}"));
    Ok(SourceGtids {
        uuid: uuid.ok_or_else(|| invalid("server_uuid"))?,
        committing: parse_owned(&text("owned").unwrap_or_default())
            .ok_or_else(|| invalid("gtid_owned"))?,
        executed: source.query_gtids("gtid_executed").await?,
    })
}

/// In `gtid_owned`, each number is followed by `#` and a thread ID.
fn parse_owned(text: &str) -> Option<GtidSet> {
    let mut parts = text.split('#');
    let first = parts.next();
    let rest = parts.map(|part| part.trim_start_matches(|it: char| it.is_ascii_digit()));
    first
        .into_iter()
        .chain(rest)
        .collect::<String>()
        .parse()
        .ok()
}

/// Returns `None` if the source is the origin of its writes.
pub(super) async fn query_upstream(
    source: &mut SourceSession,
) -> Result<Option<Upstream>, CommandError> {
    if !source.query(GROUP_QUERY).await?.is_empty() {
        return Ok(Some(Upstream::Group));
    }
    let mut channels = source.query("SHOW REPLICA STATUS").await?;
    // MOCO promotes a replica with RESET REPLICA, which keeps the channel (fact 34). A demoted
    // primary's new channel looks the same, so only semi-sync tells them apart.
    if channels.iter().any(is_reset) && !source.query(SEMI_SYNC_QUERY).await?.is_empty() {
        channels.retain(|row| !is_reset(row));
    }
    let channel = channels.iter().max_by_key(|row| has_threads(row, "Yes"));
    Ok(channel.map(|row| Upstream::Channel {
        host: row.text("Source_Host"),
        is_running: has_threads(row, "Yes"),
    }))
}

fn has_threads(channel: &Row, state: &str) -> bool {
    ["Replica_IO_Running", "Replica_SQL_Running"]
        .into_iter()
        .all(|column| channel.has(column, state))
}

fn is_reset(channel: &Row) -> bool {
    let is_empty = |column| channel.has(column, "");
    has_threads(channel, "No") && is_empty("Source_Log_File") && is_empty("Retrieved_Gtid_Set")
}

pub(super) fn limit_message(mut state: SourceState) -> SourceState {
    if let SourceState::Unreachable { message } | SourceState::Stopped { message } = &mut state {
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX));
    }
    state
}

/// Rounds down to 0, 10, 20, 40 and so on, because every change causes a status update.
pub(super) fn round_lag(seconds: u64) -> u64 {
    let steps = (seconds / LAG_STEP_SECONDS).checked_ilog2();
    steps.map_or(0, |exponent| LAG_STEP_SECONDS << exponent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_lag_down() {
        assert_eq!(
            [0, 9, 10, 39, 40, 100].map(round_lag),
            [0, 0, 10, 20, 40, 80]
        );
    }

    #[test]
    fn owned_gtids_are_parsed_without_their_threads() {
        let uuid = Uuid::from_bytes([0xaa; 16]);
        let owned = parse_owned(&format!("{uuid}:7#12:8#130"));
        assert_eq!(owned, format!("{uuid}:7-8").parse().ok());
        assert_eq!(parse_owned(""), Some(GtidSet::new()));
    }
}
