//! Connects to a cluster's instances with the backup account.

use std::{fmt, io, path::Path, str::FromStr, time::Duration};

use gtid::GtidSet;
use jiff::{SignedDuration, Timestamp};
use mysql_async::{ClientIdentity, Conn, OptsBuilder, Row, SslOpts, prelude::Queryable};
use session::{Columns, code::ER_SPECIFIC_ACCESS_DENIED_ERROR, within};
use wire::{
    backup::{BACKUP_USER, STANDBY_LOCK, SUPERSEDED_LOCK},
    layout,
};

use crate::{
    error::{BackupError, invalid},
    origin::{Settings, read_settings},
};

const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// The time is that of the statement's start. The LIMIT overrides `sql_select_limit`.
const STATE_QUERY: &str = "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)), \
     @@server_uuid, @@version, @@global.gtid_executed, @@global.gtid_purged LIMIT 1";
const ACCESS_QUERY: &str =
    "SELECT @@global.read_only, @@global.offline_mode, @@global.replica_net_timeout LIMIT 1";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (host, port) = text.rsplit_once(':').ok_or("expected HOST:PORT")?;
        Ok(Self {
            host: host.to_owned(),
            port: port.parse().map_err(|_| "the port is not a number")?,
        })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.host, self.port)
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct InstanceState {
    /// The server's time, just before the other values were read.
    pub(crate) time: Timestamp,
    pub(crate) uuid: String,
    pub(crate) version: String,
    pub(crate) executed: GtidSet,
    pub(crate) purged: GtidSet,
    /// Whether it accepts writes, from clients or from a standby's source. Read after `executed`.
    /// If set, every transaction in that set has been acknowledged.
    pub(crate) is_writable: bool,
    /// Read-only, but neither offline nor replicating.
    pub(crate) is_read_only_primary: bool,
    /// Set on the primary of a standby. A channel that does not exist yet counts as disconnected.
    pub(crate) source_channel: Option<SourceChannel>,
    /// Its peer accepts writes that it does not receive. False in the states that a [`Session`] polls.
    pub(crate) is_superseded: bool,
    /// Empty in the states that a [`Session`] polls.
    pub(crate) settings: Settings,
}

impl InstanceState {
    pub(crate) fn is_standby(&self) -> bool {
        self.source_channel.is_some()
    }
}

/// A standby primary's replication channel from its source.
#[derive(Debug, Clone, Default)]
pub(crate) struct SourceChannel {
    pub(crate) is_connected: bool,
    /// The receiver's position in the source's binary log.
    pub(crate) position: String,
    pub(crate) retrieved: GtidSet,
    /// `replica_net_timeout`, after which a receiver gives up a silent connection.
    pub(crate) net_timeout: SignedDuration,
}

/// A connection that stays with one mysqld process.
pub(crate) struct Session {
    connection: Conn,
    address: Address,
}

impl Session {
    pub(crate) async fn open(address: &Address, tls_dir: &Path) -> Result<Self, BackupError> {
        let connection = bounded(address, Conn::new(login(address, tls_dir))).await?;
        Ok(Self {
            connection,
            address: address.clone(),
        })
    }

    pub(crate) async fn read_state(&mut self) -> Result<InstanceState, BackupError> {
        let address = &self.address;
        let state = bounded(address, query_state(&mut self.connection)).await?;
        state.ok_or_else(|| {
            BackupError::io(format!("query {address}"))(invalid("unexpected result"))
        })
    }

    pub(crate) async fn execute(&mut self, statement: &str) -> Result<(), BackupError> {
        bounded(&self.address, self.connection.query_drop(statement)).await
    }

    /// Disconnects without a note about an aborted connection in the server's error log.
    pub(crate) async fn close(self) {
        let _already_closed = bounded(&self.address, self.connection.disconnect()).await;
    }
}

/// Opens a new connection each time, so that a Service leads to the current primary.
pub(crate) async fn read_state(
    address: &Address,
    tls_dir: &Path,
) -> Result<InstanceState, BackupError> {
    let mut session = Session::open(address, tls_dir).await?;
    let mut state = session.read_state().await?;
    state.settings = bounded(address, read_settings(&mut session.connection)).await?;
    state.is_superseded =
        bounded(address, is_locked(&mut session.connection, SUPERSEDED_LOCK)).await?;
    session.close().await;
    Ok(state)
}

async fn query_state(connection: &mut Conn) -> Result<Option<InstanceState>, mysql_async::Error> {
    let row: Option<(i64, String, String, String, String)> =
        connection.query_first(STATE_QUERY).await?;
    let state = row.and_then(|(microseconds, uuid, version, executed, purged)| {
        Some(InstanceState {
            time: Timestamp::from_microsecond(microseconds).ok()?,
            uuid,
            version,
            executed: executed.parse().ok()?,
            purged: purged.parse().ok()?,
            ..InstanceState::default()
        })
    });
    let Some(mut state) = state else {
        return Ok(None);
    };
    match connection.query_first(ACCESS_QUERY).await? {
        Some((false, false, _)) => state.is_writable = true,
        Some((true, false, net_timeout)) => {
            if let Some(channels) = query_channels(connection).await? {
                let parse = |row| parse_source_channel(row, SignedDuration::from_secs(net_timeout));
                state.source_channel = channels.iter().find_map(parse);
                if channels.is_empty() && is_locked(connection, STANDBY_LOCK).await? {
                    state.source_channel = Some(SourceChannel::default());
                }
                state.is_writable = state.is_standby();
                state.is_read_only_primary = channels.is_empty();
            }
        }
        Some((_, true, _)) | None => {}
    }
    Ok(Some(state))
}

async fn is_locked(connection: &mut Conn, name: &str) -> Result<bool, mysql_async::Error> {
    let statement = format!("SELECT IS_USED_LOCK('{name}') IS NOT NULL LIMIT 1");
    let is_held: Option<bool> = connection.query_first(statement).await?;
    Ok(is_held == Some(true))
}

/// Returns `None` without the privilege. An agent that does not grant it does not support standbys.
async fn query_channels(connection: &mut Conn) -> Result<Option<Vec<Row>>, mysql_async::Error> {
    match connection.query("SHOW REPLICA STATUS").await {
        Ok(channels) => Ok(Some(channels)),
        Err(mysql_async::Error::Server(error)) if error.code == ER_SPECIFIC_ACCESS_DENIED_ERROR => {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

fn parse_source_channel(row: &Row, net_timeout: SignedDuration) -> Option<SourceChannel> {
    if !row.has("Channel_Name", wire::source::SOURCE_CHANNEL) {
        return None;
    }
    let retrieved = row.text("Retrieved_Gtid_Set").parse().ok();
    Some(SourceChannel {
        is_connected: row.has("Replica_IO_Running", "Yes") && retrieved.is_some(),
        position: ["Source_UUID", "Source_Log_File", "Read_Source_Log_Pos"]
            .map(|it| row.text(it))
            .join("/"),
        retrieved: retrieved.unwrap_or_default(),
        net_timeout,
    })
}

/// Runs short statements on a new connection.
pub(crate) async fn query<T>(
    address: &Address,
    tls_dir: &Path,
    statements: impl AsyncFnOnce(&mut Conn) -> Result<T, mysql_async::Error>,
) -> Result<T, BackupError> {
    let mut session = Session::open(address, tls_dir).await?;
    let result = bounded(address, statements(&mut session.connection)).await?;
    session.close().await;
    Ok(result)
}

fn login(address: &Address, tls_dir: &Path) -> OptsBuilder {
    let path = |file| tls_dir.join(file).into();
    let identity = ClientIdentity::new(path(layout::TLS_CERT), path(layout::TLS_KEY));
    let tls = SslOpts::default()
        .with_client_identity(Some(identity))
        .with_root_certs(vec![path(layout::TLS_CA)])
        .with_disable_built_in_roots(true);
    OptsBuilder::default()
        .ip_or_hostname(address.host.clone())
        .tcp_port(address.port)
        .user(Some(BACKUP_USER))
        .pass(Some(""))
        .prefer_socket(false)
        .max_allowed_packet(Some(16 << 20))
        .wait_timeout(Some(3600))
        .ssl_opts(Some(tls))
}

async fn bounded<T>(
    address: &Address,
    exchange: impl Future<Output = Result<T, mysql_async::Error>>,
) -> Result<T, BackupError> {
    let result = within(QUERY_TIMEOUT, exchange).await;
    let result = result.map_err(|error| match error {
        session::Error::Driver(error) => error,
        session::Error::Timeout(_) => io::Error::from(io::ErrorKind::TimedOut).into(),
    });
    result.map_err(BackupError::sql(format!("query {address}")))
}
