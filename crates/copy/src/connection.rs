//! Connections to the source and the target, and their errors.

use std::time::Duration;

use mysql_async::{Conn, OptsBuilder, Row, ServerError, prelude::Queryable};
use session::within;

use crate::Options;

/// A source that sends nothing for this long counts as lost.
const STALL_TIMEOUT: Duration = Duration::from_mins(2);
const PACKET_BYTES_MAX: usize = 1 << 30;
const MESSAGE_BYTES_MAX: usize = 300;

/// Results are not converted, and defaults that would hide or change anything are lifted.
const SOURCE_SETTINGS: &str = "SET NAMES utf8mb4, character_set_results=binary, autocommit=1, \
     sql_mode='ALLOW_INVALID_DATES', time_zone='+00:00', sql_quote_show_create=1, \
     transaction_isolation='REPEATABLE-READ', completion_type='NO_CHAIN', max_execution_time=0, \
     sql_select_limit=18446744073709551615, sql_big_selects=1, sql_buffer_result=0, \
     group_concat_max_len=1073741824, net_write_timeout=3600, wait_timeout=604800, \
     lock_wait_timeout=100, explicit_defaults_for_timestamp=1, lc_messages='en_US' \
     /*!80030 , show_gipk_in_create_table_and_information_schema=1 */";
/// Accepts every value that the source can hold, such as 0 in an `AUTO_INCREMENT` column.
pub(crate) const TARGET_SETTINGS: &str = "SET NAMES utf8mb4, character_set_results=binary, \
     sql_mode='NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION', \
     time_zone='+00:00', timestamp=DEFAULT, foreign_key_checks=0, sql_safe_updates=0, \
     sql_select_limit=18446744073709551615, max_execution_time=0, transaction_read_only=0, \
     sql_quote_show_create=1, show_gipk_in_create_table_and_information_schema=1";

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{server} returned error {code}: {message}")]
    Rejected {
        server: &'static str,
        code: u16,
        message: String,
    },
    #[error("the connection to {0} failed: {1}")]
    Lost(&'static str, String),
    #[error(
        "{0} was changed on the source during the copy. Alter and drop nothing until the copy has finished"
    )]
    Changed(String),
    #[error("{0}")]
    Unexpected(String),
    #[error("failed to copy {0}: {1}")]
    Object(String, Box<Self>),
}

impl Error {
    pub(crate) fn code(&self) -> Option<u16> {
        match self {
            Self::Rejected { code, .. } => Some(*code),
            Self::Lost(..) | Self::Changed(_) | Self::Unexpected(_) | Self::Object(..) => None,
        }
    }

    pub(crate) fn about(self, object: &str) -> Self {
        Self::Object(object.to_owned(), Box::new(self))
    }
}

/// Names a server in errors, and limits the waits for it.
#[derive(Clone, Copy)]
pub(crate) struct Peer {
    name: &'static str,
    patience: Duration,
}

impl Peer {
    pub(crate) const SOURCE: Self = Self {
        name: "the source",
        patience: STALL_TIMEOUT,
    };
    /// Building an index can take days.
    const TARGET: Self = Self {
        name: "the temporary server",
        patience: Duration::MAX,
    };

    pub(crate) async fn wait<T>(
        self,
        request: impl Future<Output = mysql_async::Result<T>>,
    ) -> Result<T, Error> {
        within(self.patience, request).await.map_err(|error| {
            let Some(ServerError { code, message, .. }) = error.rejection() else {
                return Error::Lost(self.name, error.to_string());
            };
            Error::Rejected {
                server: self.name,
                code: *code,
                message: message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned(),
            }
        })
    }
}

pub struct Connection {
    pub(crate) conn: Conn,
    peer: Peer,
}

impl Connection {
    pub(crate) async fn to_source(options: &Options<'_>) -> Result<Self, Error> {
        Self::open(Peer::SOURCE, &options.source, SOURCE_SETTINGS).await
    }

    pub(crate) async fn to_target(options: &Options<'_>) -> Result<Self, Error> {
        Self::open(Peer::TARGET, &options.target, TARGET_SETTINGS).await
    }

    /// Reads a temporary server exactly, without a time limit.
    pub async fn to_local_source(login: &OptsBuilder) -> Result<Self, Error> {
        Self::open(Peer::TARGET, login, SOURCE_SETTINGS).await
    }

    pub fn affected_rows(&self) -> u64 {
        self.conn.affected_rows()
    }

    async fn open(peer: Peer, login: &OptsBuilder, settings: &str) -> Result<Self, Error> {
        let login = login.clone().max_allowed_packet(Some(PACKET_BYTES_MAX));
        let conn = peer.wait(Conn::new(login.init(vec![settings]))).await?;
        Ok(Self { conn, peer })
    }

    pub async fn run(&mut self, statement: impl AsRef<[u8]>) -> Result<(), Error> {
        let request = self.conn.query_drop(statement.as_ref());
        self.peer.wait(request).await
    }

    /// Names `object` in an error.
    pub(crate) async fn run_for(
        &mut self,
        object: &str,
        statement: impl AsRef<[u8]>,
    ) -> Result<(), Error> {
        self.run(statement).await.map_err(|it| it.about(object))
    }

    pub async fn for_each(
        &mut self,
        statement: &str,
        mut take: impl FnMut(Row),
    ) -> Result<(), Error> {
        let mut result = self.peer.wait(self.conn.query_iter(statement)).await?;
        while let Some(row) = self.peer.wait(result.next()).await? {
            take(row);
        }
        Ok(())
    }

    pub async fn query(&mut self, statement: &str) -> Result<Vec<Row>, Error> {
        let mut rows = Vec::new();
        self.for_each(statement, |row| rows.push(row)).await?;
        Ok(rows)
    }

    pub async fn query_one(&mut self, statement: &str) -> Result<Row, Error> {
        let row = self.query(statement).await?.pop();
        row.ok_or_else(|| Error::Unexpected(format!("{statement} returned no row")))
    }
}
