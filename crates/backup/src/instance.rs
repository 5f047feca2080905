//! Connects to a cluster's instances with the backup account.

use std::{fmt, path::Path, str::FromStr, time::Duration};

use gtid::GtidSet;
use jiff::Timestamp;
use mysql_async::{ClientIdentity, Conn, OptsBuilder, SslOpts, prelude::Queryable};
use tokio::time::timeout;
use wire::{backup::BACKUP_USER, layout};

use crate::{BackupError, binlog::invalid};

const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// The time is that of the statement's start. The LIMIT overrides `sql_select_limit`.
const STATE_QUERY: &str = "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6)), \
     @@server_uuid, @@version, @@global.gtid_executed, @@global.gtid_purged LIMIT 1";
const ACCESS_QUERY: &str = "SELECT @@global.read_only, @@global.offline_mode LIMIT 1";
const ER_SPECIFIC_ACCESS_DENIED: u16 = 1227;

/// The host and port of a MySQL server.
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

/// What one server reported.
#[derive(Debug, Clone, Default)]
pub(crate) struct InstanceState {
    /// The server's time, just before the other values were read.
    pub(crate) time: Timestamp,
    pub(crate) uuid: String,
    pub(crate) version: String,
    pub(crate) executed: GtidSet,
    pub(crate) purged: GtidSet,
    /// Read after `executed`. If set, every transaction in that set has been acknowledged.
    pub(crate) is_writable: bool,
}

/// Opens a new connection each time, so that a Service leads to the current primary.
pub(crate) async fn read_state(
    address: &Address,
    tls_dir: &Path,
) -> Result<InstanceState, BackupError> {
    type Row = (i64, String, String, String, String);
    let (row, is_writable) = query(address, tls_dir, async |connection| {
        let row: Option<Row> = connection.query_first(STATE_QUERY).await?;
        Ok((row, is_open_primary(connection).await?))
    })
    .await?;
    let state = row.and_then(|(microseconds, uuid, version, executed, purged)| {
        Some(InstanceState {
            time: Timestamp::from_microsecond(microseconds).ok()?,
            uuid,
            version,
            executed: executed.parse().ok()?,
            purged: purged.parse().ok()?,
            is_writable,
        })
    });
    state.ok_or_else(|| BackupError::io(format!("query {address}"))(invalid("unexpected result")))
}

/// Whether the server accepts writes, from clients or from a standby's source.
async fn is_open_primary(connection: &mut Conn) -> Result<bool, mysql_async::Error> {
    match connection.query_first(ACCESS_QUERY).await? {
        Some((false, false)) => return Ok(true),
        Some((true, false)) => {}
        Some((_, true)) | None => return Ok(false),
    }
    let is_source_channel = |row: &mysql_async::Row| {
        let name = row.get_opt::<String, _>("Channel_Name");
        name.is_some_and(|name| name.is_ok_and(|name| name == wire::source::SOURCE_CHANNEL))
    };
    match connection.query("SHOW REPLICA STATUS").await {
        Ok(channels) => Ok(channels.iter().any(is_source_channel)),
        // An agent that does not grant the privilege does not support standbys either.
        Err(mysql_async::Error::Server(error)) if error.code == ER_SPECIFIC_ACCESS_DENIED => {
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

/// Runs short statements on a new connection.
pub(crate) async fn query<T>(
    address: &Address,
    tls_dir: &Path,
    statements: impl AsyncFnOnce(&mut Conn) -> Result<T, mysql_async::Error>,
) -> Result<T, BackupError> {
    let path = |file| tls_dir.join(file).into();
    let identity = ClientIdentity::new(path(layout::TLS_CERT), path(layout::TLS_KEY));
    let tls = SslOpts::default()
        .with_client_identity(Some(identity))
        .with_root_certs(vec![path(layout::TLS_CA)])
        .with_disable_built_in_roots(true);
    let options = OptsBuilder::default()
        .ip_or_hostname(address.host.clone())
        .tcp_port(address.port)
        .user(Some(BACKUP_USER))
        .pass(Some(""))
        .prefer_socket(false)
        .max_allowed_packet(Some(16 << 20))
        .wait_timeout(Some(3600))
        .ssl_opts(Some(tls));
    let exchange = async {
        let mut connection = Conn::new(options).await?;
        let result = statements(&mut connection).await?;
        connection.disconnect().await?;
        Ok(result)
    };
    let timed_out = |error| Err(std::io::Error::from(error).into());
    let result = timeout(QUERY_TIMEOUT, exchange).await;
    let result = result.unwrap_or_else(timed_out);
    result.map_err(BackupError::sql(format!("query {address}")))
}
