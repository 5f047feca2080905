//! One cheap statement that shows whether an idle server still responds and whether a full
//! observation is needed. It reads no status variables, whose cost grows with the sessions.

use session::Columns;

use super::session::{Session, SqlError};

/// The variables that affect durability or client access.
const VARIABLES: &str = "@@global.super_read_only, @@global.read_only, @@global.offline_mode, \
     @@global.rpl_semi_sync_source_enabled, @@global.rpl_semi_sync_source_wait_for_replica_count, \
     @@global.rpl_semi_sync_replica_enabled, @@global.sync_relay_log, @@global.sync_binlog, \
     @@global.innodb_flush_log_at_trx_commit";

#[derive(Debug, Clone, Copy)]
pub(crate) enum ProbeScope {
    Variables,
    /// Also the state of the receivers. Requires a replication channel.
    Receivers,
}

#[derive(Debug)]
pub(crate) struct Probe {
    /// Opaque values. Any difference from the previous probe calls for a full observation.
    pub(crate) fingerprint: Vec<String>,
    /// The heartbeat count of the default channel.
    pub(crate) heartbeats: Option<String>,
}

pub(crate) async fn probe(session: &mut Session, scope: ProbeScope) -> Result<Probe, SqlError> {
    let statement = match scope {
        ProbeScope::Variables => format!("SELECT CONCAT_WS(',', {VARIABLES}) AS fingerprint"),
        ProbeScope::Receivers => format!(
            "SELECT CONCAT_WS(',', service_state, received_transaction_set, {VARIABLES}) \
             AS fingerprint, IF(channel_name='', count_received_heartbeats, NULL) AS heartbeats \
             FROM performance_schema.replication_connection_status"
        ),
    };
    let rows = session.query_without_timeout(&statement).await?;
    let column = |name| rows.iter().filter_map(move |row| row.optional_text(name));
    Ok(Probe {
        fingerprint: column("fingerprint").collect(),
        heartbeats: column("heartbeats").next(),
    })
}
