//! The replication channel from the source. It is removed whenever the server stops being an open
//! standby primary, so no other command needs to know about it (sb-1).

use gtid::{GtidSet, Uuid};
use katazuke_core::replication::{source_history::Witness, source_state::Channel};
use session::{Columns, first_text};
use wire::source::{SOURCE_CHANNEL, SourceTls};

use super::source::{Source, SourceSession};
use crate::error::CommandError;
use crate::operations::CommandSession;
use crate::operations::replication::{stop_applier, stop_receiver};
use crate::sql::observe::{is_source_channel, strip_attempt_count};
use crate::sql::quote;
use crate::sql::session::{Session, SqlError};

const APPLIER_ADVICE: &str = "The agent retries the transaction. To correct the standby, see \
     docs/guide/migrate.md#an-applier-error";

#[derive(Debug, Clone, Default)]
pub(super) struct ChannelStatus {
    pub(super) source: Option<Uuid>,
    /// `Replica_IO_Running`: `Yes`, `No` or `Connecting`.
    pub(super) receiver: String,
    pub(super) is_applying: bool,
    pub(super) has_applier_failed: bool,
    pub(super) retrieved: GtidSet,
    pub(super) lag_seconds: Option<u64>,
    pub(super) error: Option<String>,
}

impl ChannelStatus {
    pub(super) async fn query(session: &mut Session) -> Result<Option<Self>, SqlError> {
        let rows = session.query("SHOW REPLICA STATUS").await?;
        let Some(row) = rows.iter().find(|row| is_source_channel(row)) else {
            return Ok(None);
        };
        let error = |number, message| {
            let [number, message] = [number, message].map(|it| row.text(it));
            (number != "0").then(|| format!("error {number}: {message}"))
        };
        let mut applier_error = error("Last_SQL_Errno", "Last_SQL_Error");
        if applier_error.is_some() {
            applier_error = worker_error(session).await?.or(applier_error);
        }
        Ok(Some(Self {
            source: row.parse("Source_UUID"),
            receiver: row.text("Replica_IO_Running"),
            is_applying: row.has("Replica_SQL_Running", "Yes"),
            has_applier_failed: applier_error.is_some(),
            retrieved: row.parse("Retrieved_Gtid_Set").unwrap_or_default(),
            lag_seconds: row.parse("Seconds_Behind_Source"),
            error: applier_error
                .map(|it| format!("{}. {APPLIER_ADVICE}", it.trim_end_matches('.')))
                .or_else(|| error("Last_IO_Errno", "Last_IO_Error").map(strip_attempt_count)),
        }))
    }

    /// Whether the channel is running, or starting, with this server as its source.
    pub(super) fn is_active(&self, source: Uuid) -> bool {
        self.is_applying
            && (self.receiver == "Connecting"
                || self.receiver == "Yes" && self.source == Some(source))
    }

    pub(super) fn into_sample(self) -> Channel {
        Channel {
            source: self.source,
            is_receiving: self.receiver == "Yes",
            is_applying: self.is_applying,
            retrieved: self.retrieved,
            error: self.error,
        }
    }
}

pub(super) async fn last_queued(session: &mut Session) -> Result<Option<Witness>, SqlError> {
    let query = format!(
        "SELECT last_queued_transaction AS gtid, CAST(1000000 * UNIX_TIMESTAMP(\
         last_queued_transaction_original_commit_timestamp) AS UNSIGNED) AS microseconds \
         FROM performance_schema.replication_connection_status \
         WHERE channel_name='{SOURCE_CHANNEL}'"
    );
    let rows = session.query(&query).await?;
    Ok(rows.first().and_then(|row| {
        let gtid = row.parse("gtid")?;
        let microseconds = row.parse("microseconds")?;
        Some(Witness::new(gtid, microseconds))
    }))
}

/// The coordinator's message only refers to this table.
async fn worker_error(session: &mut Session) -> Result<Option<String>, SqlError> {
    let query = format!(
        "SELECT CONCAT('error ', last_error_number, ': ', last_error_message) AS error \
         FROM performance_schema.replication_applier_status_by_worker \
         WHERE channel_name='{SOURCE_CHANNEL}' AND last_error_number<>0 \
         ORDER BY last_error_timestamp LIMIT 1"
    );
    let rows = session.query(&query).await?;
    Ok(first_text(&rows, "error"))
}

/// `--replicate-same-server-id` turns off MySQL's own check. The applier still relies on distinct IDs
/// to notice a reconnection in the relay log, and to roll back a partly received transaction.
pub(super) async fn server_id_obstacle(
    source: &mut SourceSession,
    own_id: u32,
) -> Result<Option<String>, CommandError> {
    let source_id = source.query_texts("SELECT @@global.server_id").await?;
    Ok((source_id == [own_id.to_string()]).then(|| {
        format!(
            "The source and the standby's primary both have server_id {own_id}, so replication \
             cannot start. Switch over to another instance, then rebuild the former primary to \
             give it a new ID."
        )
    }))
}

/// Configures the channel. The standby must never acknowledge the source's commits. The receiver
/// retries as little as MySQL allows, because the monitor must verify the source first (sb-4).
pub(super) async fn create(session: &mut Session, source: &Source) -> Result<(), SqlError> {
    let config = &source.config;
    let ca = source.ca.as_ref().map(|path| path.to_string_lossy());
    let change = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST={}, SOURCE_PORT={}, SOURCE_USER={}, \
         SOURCE_SSL={}, SOURCE_SSL_CA={}, SOURCE_SSL_VERIFY_SERVER_CERT={}, \
         GET_SOURCE_PUBLIC_KEY=1, SOURCE_AUTO_POSITION=1, SOURCE_CONNECT_RETRY=1, \
         SOURCE_RETRY_COUNT=1, SOURCE_HEARTBEAT_PERIOD=1, SOURCE_COMPRESSION_ALGORITHMS='{}' \
         FOR CHANNEL '{SOURCE_CHANNEL}'",
        quote::literal(&config.host),
        config.port,
        quote::literal(&config.user),
        u8::from(config.tls != SourceTls::Disabled),
        quote::literal(&ca.unwrap_or_default()),
        u8::from(config.tls == SourceTls::VerifyIdentity),
        if config.compress {
            "zstd"
        } else {
            "uncompressed"
        },
    );
    session
        .execute("SET GLOBAL rpl_semi_sync_replica_enabled=OFF")
        .await?;
    session.execute(&change).await
}

/// Starts the stopped threads. A password given here stays out of tables, clones and backups.
pub(super) async fn start(session: &mut Session, source: &Source) -> Result<(), SqlError> {
    let receiver = format!(
        "START REPLICA IO_THREAD USER={} PASSWORD={} FOR CHANNEL '{SOURCE_CHANNEL}'",
        quote::literal(&source.config.user),
        quote::literal(&source.config.password)
    );
    session.execute(&receiver).await?;
    let applier = format!("START REPLICA SQL_THREAD FOR CHANNEL '{SOURCE_CHANNEL}'");
    session.execute(&applier).await
}

/// Stops the receiver. Refused while the applier is working on received transactions.
pub(super) async fn drain(context: &mut CommandSession<'_>) -> Result<(), CommandError> {
    if ChannelStatus::query(&mut context.session).await?.is_none() {
        return Ok(());
    }
    stop_receiver(context).await?;
    let status = ChannelStatus::query(&mut context.session)
        .await?
        .unwrap_or_default();
    let retrieved = &status.retrieved;
    if status.is_applying && !context.observe().await?.executed.contains(retrieved) {
        return Err(CommandError::wrong_state(
            "transactions received from the source are still being applied",
        ));
    }
    Ok(())
}

/// Stops and removes the channel, including its unapplied transactions.
pub(crate) async fn remove(context: &mut CommandSession<'_>) -> Result<(), CommandError> {
    if ChannelStatus::query(&mut context.session).await?.is_some() {
        stop_receiver(context).await?;
        stop_applier(context).await?;
        remove_stopped(&mut context.session).await?;
    }
    Ok(())
}

/// Removes a channel whose threads are stopped, as after a restart.
pub(crate) async fn remove_stopped(session: &mut Session) -> Result<(), SqlError> {
    if ChannelStatus::query(session).await?.is_none() {
        return Ok(());
    }
    let statement = format!("RESET REPLICA ALL FOR CHANNEL '{SOURCE_CHANNEL}'");
    session.execute(&statement).await
}
