//! The connection to a standby's source. Only read-only statements are sent.

use std::{fs, io, path::PathBuf, time::Duration};

use gtid::GtidSet;
use mysql_async::{Conn, Opts, OptsBuilder, Row, SslOpts, prelude::Queryable};
use session::{Columns, first_text, within};
use tokio::time::timeout;
use wire::source::{SOURCE_CA_FILE, SOURCE_CONFIG_FILE, SourceConfig, SourceTls};

use crate::error::{CommandError, failed_to};
use crate::options::Options;
use crate::sql::catalog::{self, Catalog};
use crate::sql::session::SqlError;

const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// mysql_async skips the host name check only if the error's text contains `NotValidForName`. The
/// text that rustls produces has the expected name instead. rustls checks the name last, and MySQL
/// ignores the name that a client sends.
const UNVERIFIED_HOST_NAME: &str = "NotValidForName.invalid";
const SESSION_SETTINGS: &str = "SET SESSION autocommit=1, SESSION sql_mode='', \
     SESSION sql_select_limit=18446744073709551615, NAMES utf8mb4";

/// The source's connection settings, as the operator mounted them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Source {
    pub(crate) config: SourceConfig,
    /// The CA file, if the TLS mode verifies the certificate.
    pub(crate) ca: Option<PathBuf>,
}

impl Source {
    pub(crate) fn read(options: &Options) -> Result<Self, CommandError> {
        let config: SourceConfig = match fs::read(options.tls_path(SOURCE_CONFIG_FILE)) {
            // The parser's message could quote the password.
            Ok(json) => serde_json::from_slice(&json)
                .map_err(|_| CommandError::Failed(format!("{SOURCE_CONFIG_FILE} is invalid")))?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(CommandError::failed(
                    "the source's connection settings have not reached the Pod yet",
                ));
            }
            Err(error) => return Err(failed_to("read the source's connection settings")(error)),
        };
        let ca = is_verified(config.tls).then(|| options.tls_path(SOURCE_CA_FILE));
        Ok(Self { config, ca })
    }

    /// The address, login and TLS mode, without session settings.
    pub(crate) fn client_options(&self) -> OptsBuilder {
        let roots = self.ca.iter().map(|path| path.clone().into()).collect();
        self.options_with(SslOpts::default().with_root_certs(roots))
    }

    fn options_with(&self, roots: SslOpts) -> OptsBuilder {
        let config = &self.config;
        let skips_name = config.tls == SourceTls::VerifyCa;
        let tls = roots
            .with_disable_built_in_roots(is_verified(config.tls))
            .with_danger_accept_invalid_certs(!is_verified(config.tls))
            .with_danger_skip_domain_validation(skips_name)
            .with_danger_tls_hostname_override(skips_name.then_some(UNVERIFIED_HOST_NAME));
        OptsBuilder::default()
            .ip_or_hostname(config.host.clone())
            .tcp_port(config.port)
            .user(Some(&config.user))
            .pass(Some(&config.password))
            .prefer_socket(false)
            .ssl_opts((config.tls != SourceTls::Disabled).then_some(tls))
    }

    pub(crate) async fn connect(&self) -> Result<SourceSession, CommandError> {
        self.open(self.client_options()).await
    }

    /// Connects with CA certificates that are not in a file.
    pub(crate) async fn connect_trusting(
        &self,
        pem: Vec<u8>,
    ) -> Result<SourceSession, CommandError> {
        let roots = SslOpts::default().with_root_certs(vec![pem.into()]);
        self.open(self.options_with(roots)).await
    }

    async fn open(&self, options: OptsBuilder) -> Result<SourceSession, CommandError> {
        let options = options.init(vec![SESSION_SETTINGS]);
        let name = format!("{:?}", self.config);
        match with_timeout("connect to", &name, Conn::new(options)).await {
            Ok(conn) => Ok(SourceSession { conn, name }),
            // The driver passes on rustls's error only as text.
            Err(error) if error.to_string().contains("certificate not valid for name") => {
                Err(CommandError::Failed(format!(
                    "{error}. Use a host name that the certificate lists, or the TLS mode VerifyCA"
                )))
            }
            Err(error) => Err(error),
        }
    }
}

const fn is_verified(tls: SourceTls) -> bool {
    matches!(tls, SourceTls::VerifyCa | SourceTls::VerifyIdentity)
}

/// An open connection. It must be dropped after an error.
pub(crate) struct SourceSession {
    conn: Conn,
    name: String,
}

/// The duration of a dictionary query grows with the number of tables, so only stalls are limited.
impl Catalog for SourceSession {
    async fn rows(&mut self, statement: &str) -> Result<Vec<Row>, SqlError> {
        let bound = catalog::QUERY_TIMEOUT;
        let login = self.conn.opts().clone();
        let id = self.conn.id();
        let mut request = self.conn.query(statement);
        let statement = statement.to_owned();
        let mut is_working = true;
        loop {
            // After the statement has ended, its last rows get one more period to arrive.
            match timeout(bound, &mut request).await {
                Ok(rows) => {
                    return rows.map_err(|source| SqlError::Statement { statement, source });
                }
                Err(_) if is_working => is_working = is_executing(login.clone(), id).await,
                Err(_) => return Err(SqlError::Timeout { statement, bound }),
            }
        }
    }
}

/// Asks on another connection. An account needs no privilege to see its own sessions.
async fn is_executing(login: Opts, id: u32) -> bool {
    let query = format!(
        "SELECT 1 FROM information_schema.processlist WHERE id={id} AND command='Query' \
         AND state NOT LIKE 'Waiting%'"
    );
    let ask = async {
        let mut conn = Conn::new(login).await?;
        let row: Option<Row> = conn.query_first(query).await?;
        conn.disconnect().await.map(|()| row.is_some())
    };
    matches!(within(QUERY_TIMEOUT, ask).await, Ok(true))
}

impl SourceSession {
    /// The statement that returns the end of the binary log. MariaDB's versions start at 10.
    pub(crate) fn binary_log_status(&self) -> &'static str {
        if ((8, 2, 0)..(10, 0, 0)).contains(&self.conn.server_version()) {
            "SHOW BINARY LOG STATUS"
        } else {
            "SHOW MASTER STATUS"
        }
    }

    /// Returns the first `N` columns of each row. The inner error is the message with which the source
    /// rejected the statement, after which the connection remains usable.
    pub(crate) async fn try_texts<const N: usize>(
        &mut self,
        statement: &str,
    ) -> Result<Result<Vec<[String; N]>, String>, CommandError> {
        let request = async {
            match self.conn.query::<Row, _>(statement).await {
                Err(mysql_async::Error::Server(error)) => Ok(Err(error.message)),
                result => result.map(|rows| Ok(rows.iter().map(session::texts).collect())),
            }
        };
        with_timeout("query", &self.name, request).await
    }

    /// Logs out, so that the source does not report an aborted connection.
    pub(crate) async fn close(self) {
        if let Ok(Err(error)) = timeout(QUERY_TIMEOUT, self.conn.disconnect()).await {
            tracing::debug!(%error, "failed to disconnect from the source");
        }
    }

    pub(crate) async fn query(&mut self, statement: &str) -> Result<Vec<Row>, CommandError> {
        let request = self.conn.query(statement);
        with_timeout("query", &self.name, request).await
    }

    /// Returns the first column of each row.
    pub(crate) async fn query_texts(
        &mut self,
        statement: &str,
    ) -> Result<Vec<String>, CommandError> {
        let rows = self.query(statement).await?;
        Ok(rows.iter().filter_map(|row| row.optional_text(0)).collect())
    }

    /// Reads `gtid_executed` or `gtid_purged`.
    pub(crate) async fn query_gtids(&mut self, variable: &str) -> Result<GtidSet, CommandError> {
        let query = format!("SELECT @@global.{variable} AS gtids");
        let rows = self.query(&query).await?;
        let text = first_text(&rows, "gtids");
        let gtids = text.and_then(|text| text.parse().ok());
        gtids.ok_or_else(|| CommandError::Failed(format!("{} has no valid {variable}", self.name)))
    }
}

async fn with_timeout<T>(
    verb: &str,
    name: &str,
    request: impl Future<Output = Result<T, mysql_async::Error>>,
) -> Result<T, CommandError> {
    within(QUERY_TIMEOUT, request).await.map_err(|error| {
        let cause = match error.rejection() {
            Some(rejection) => rejection.to_string(),
            None => root_cause(&error),
        };
        CommandError::Failed(format!("failed to {verb} {name}: {cause}"))
    })
}

fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    match error.downcast_ref::<io::Error>().map(io::Error::kind) {
        Some(io::ErrorKind::UnexpectedEof) => "the source closed the connection".to_owned(),
        Some(_) | None => error.source().map_or_else(|| error.to_string(), root_cause),
    }
}
