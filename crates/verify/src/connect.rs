//! MySQL connections. Timeouts are short so that they do not inflate the measured downtime. `Debug`
//! output omits passwords.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Opts, OptsBuilder, SslOpts};

use super::history::WriteOutcome;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServerAddress {
    /// A host name or IP address.
    pub host: String,
    pub port: u16,
}

pub const MYSQL_PORT: u16 = 3306;

impl fmt::Display for ServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.contains(':') {
            write!(f, "[{host}]:{port}")
        } else {
            write!(f, "{host}:{port}")
        }
    }
}

impl FromStr for ServerAddress {
    type Err = String;

    /// Parses `shop-0.db`, `shop-0.db:3307` or `[::1]:3306`.
    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || format!("{text:?} is not HOST or HOST:PORT");
        let (host, port) = match text.strip_prefix('[') {
            Some(inner) => {
                let (host, rest) = inner.split_once(']').ok_or_else(invalid)?;
                (host, rest.strip_prefix(':'))
            }
            None => match text.split_once(':') {
                Some((host, port)) => (host, Some(port)),
                None => (text, None),
            },
        };
        let port = port.map_or(Ok(MYSQL_PORT), str::parse);
        let port = port.ok().filter(|_| !host.is_empty()).ok_or_else(invalid)?;
        let host = host.to_owned();
        Ok(Self { host, port })
    }
}

/// MySQL credentials. `Debug` omits the password.
#[derive(Clone, PartialEq, Eq)]
pub struct MysqlCredentials {
    pub user: String,
    /// The password, or empty if the account has none.
    pub password: String,
}

impl fmt::Debug for MysqlCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut account = f.debug_struct("Account");
        account.field("user", &self.user).finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TlsMode {
    Off,
    /// Encryption without certificate verification.
    Encrypted,
    /// Verify the certificate and host name against the CA in this file.
    VerifyWithCaFile(PathBuf),
    /// Verify the certificate and host name against this PEM-encoded CA.
    VerifyWithCaPem(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClientTimeouts {
    pub connect: Duration,
    pub statement: Duration,
}

impl Default for ClientTimeouts {
    fn default() -> Self {
        Self {
            connect: Duration::from_millis(500),
            statement: Duration::from_secs(1),
        }
    }
}

/// The address of a server, Service or proxy, with its connection options.
#[derive(Clone)]
pub struct MysqlEndpoint {
    pub address: ServerAddress,
    pub timeouts: ClientTimeouts,
    options: Opts,
}

impl fmt::Debug for MysqlEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The driver's options would show the password.
        f.debug_tuple("Endpoint").field(&self.address).finish()
    }
}

impl MysqlEndpoint {
    /// Creates an endpoint. `schema` is the default database.
    pub fn new(
        address: ServerAddress,
        account: &MysqlCredentials,
        tls: &TlsMode,
        schema: Option<&str>,
    ) -> Self {
        let options = OptsBuilder::default()
            .ip_or_hostname(&address.host)
            .tcp_port(address.port)
            .user(Some(&account.user))
            .pass(Some(&account.password))
            .db_name(schema)
            .ssl_opts(ssl_options(tls))
            .prefer_socket(false)
            // Setting these saves the driver a query on each connection.
            .max_allowed_packet(Some(1 << 24))
            .wait_timeout(Some(28_800));
        Self {
            address,
            timeouts: ClientTimeouts::default(),
            options: options.into(),
        }
    }

    /// Connects and reads the server's UUID.
    pub(crate) async fn connect(&self, time_limit: Duration) -> Result<MysqlSession, String> {
        let connecting = async {
            let mut connection = Conn::new(self.options.clone()).await?;
            let server = connection.query_first("SELECT @@server_uuid").await?;
            Ok::<_, mysql_async::Error>(MysqlSession {
                connection,
                server: server.unwrap_or_default(),
            })
        };
        match tokio::time::timeout(time_limit, connecting).await {
            Ok(Ok(session)) => Ok(session),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err(format!(
                "connection timed out after {} ms",
                time_limit.as_millis()
            )),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ServerRequirement {
    /// A server with `read_only` off.
    Writable,
    Any,
}

fn ssl_options(tls: &TlsMode) -> Option<SslOpts> {
    let options = SslOpts::default().with_disable_built_in_roots(true);
    match tls {
        TlsMode::Off => None,
        // The tool checks durability, so verifying the server's identity is optional.
        TlsMode::Encrypted => Some(SslOpts::default().with_danger_accept_invalid_certs(true)),
        TlsMode::VerifyWithCaFile(file) => Some(options.with_root_certs(vec![file.clone().into()])),
        TlsMode::VerifyWithCaPem(pem) => {
            Some(options.with_root_certs(vec![pem.clone().into_bytes().into()]))
        }
    }
}

pub(crate) struct MysqlSession {
    pub(crate) connection: Conn,
    pub(crate) server: String,
}

impl MysqlSession {
    pub(crate) async fn satisfies(
        &mut self,
        requirement: ServerRequirement,
    ) -> Result<bool, mysql_async::Error> {
        if requirement == ServerRequirement::Any {
            return Ok(true);
        }
        let read_only: Option<bool> = self.connection.query_first("SELECT @@read_only").await?;
        Ok(read_only == Some(false))
    }
}

/// Error codes that guarantee that nothing was written. All others count as unknown, which is the
/// safe default: a write wrongly marked as failed would be reported as an unexpected row.
const DEFINITE_FAILURE_CODES: [u16; 6] = [
    1044, // ER_DBACCESS_DENIED_ERROR
    1045, // ER_ACCESS_DENIED_ERROR
    1049, // ER_BAD_DB_ERROR
    1142, // ER_TABLEACCESS_DENIED_ERROR
    1146, // ER_NO_SUCH_TABLE
    1205, // ER_LOCK_WAIT_TIMEOUT
];

pub(crate) fn classify_write_error(error: &mysql_async::Error) -> WriteOutcome {
    let why = error.to_string();
    if let mysql_async::Error::Server(cause) = error
        && DEFINITE_FAILURE_CODES.contains(&cause.code)
    {
        return WriteOutcome::Failed { why };
    }
    WriteOutcome::Unknown { why }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server_error(code: u16) -> mysql_async::Error {
        mysql_async::Error::Server(mysql_async::ServerError {
            code,
            message: String::new(),
            state: String::new(),
        })
    }

    #[test]
    fn read_only_offline_and_shutdown_errors_are_unknown() {
        for code in [1290, 3032, 1053, 1317, 1836, 3100] {
            assert!(
                matches!(
                    classify_write_error(&server_error(code)),
                    WriteOutcome::Unknown { .. }
                ),
                "{code}"
            );
        }
        assert!(matches!(
            classify_write_error(&server_error(1146)),
            WriteOutcome::Failed { .. }
        ));
    }

    #[test]
    fn parses_address_with_optional_port() {
        for (text, shown) in [
            ("shop-0.db", "shop-0.db:3306"),
            ("10.0.0.7:3307", "10.0.0.7:3307"),
            ("[::1]:3307", "[::1]:3307"),
        ] {
            assert_eq!(text.parse::<ServerAddress>().unwrap().to_string(), shown);
        }
        for bad in ["", ":3306", "host:", "host:port", "[::1"] {
            assert!(bad.parse::<ServerAddress>().is_err(), "{bad:?}");
        }
    }

    #[test]
    fn debug_output_omits_password() {
        let account = MysqlCredentials {
            user: "app".to_owned(),
            password: "secret".to_owned(),
        };
        let endpoint = MysqlEndpoint::new("h".parse().unwrap(), &account, &TlsMode::Off, None);
        assert!(!format!("{account:?}{endpoint:?}").contains("secret"));
    }
}
