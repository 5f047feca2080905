//! `EnsureApp`: creates the application account and database from the mounted Secret.
//!
//! The statements are binlogged, so they need a writable primary with connected semi-sync replicas.
//! Nothing is written if the account already works.

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use mysql_async::{Conn, OptsBuilder, prelude::Queryable};
use tokio::time::timeout;
use wire::{Outcome, Server};

use super::{ActError, Hands};
use crate::{lock, options::Options, sql::session::text};

const LOGIN_BOUND: Duration = Duration::from_secs(2);
/// MySQL checks both per-user limits after accepting the password (`acl_authenticate`).
const TOO_MANY_OF_THIS_USER: u16 = 1203;
const USER_LIMIT_REACHED: u16 = 1226;
/// Returned before the password is checked.
const TOO_MANY: u16 = 1040;
/// Allows for the semi-sync acknowledgement of each account statement.
const WRITE_BOUND: Duration = Duration::from_secs(10);
/// Delay before repeating an account update that did not fix the login.
const AGAIN: Duration = Duration::from_mins(10);

/// Login and default database of a MySQL account. `Debug` omits the password.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct App {
    pub(crate) user: String,
    password: String,
    database: String,
}

impl std::fmt::Debug for App {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut app = f.debug_struct("Credentials");
        app.field("user", &self.user).finish_non_exhaustive()
    }
}

impl App {
    /// Whether the verified credentials still match the Secret. An unreadable Secret counts as
    /// unchanged.
    pub(crate) fn still_holds(ensured: Option<&Self>, now: Option<&Self>) -> bool {
        ensured.is_some_and(|ensured| now.is_none_or(|now| now == ensured))
    }

    /// An empty `database` means no default database.
    pub(crate) fn named(user: &str, password: &str, database: &str) -> Self {
        Self {
            user: user.to_owned(),
            password: password.to_owned(),
            database: database.to_owned(),
        }
    }

    /// Reads the mounted Secret, which the kubelet keeps up to date.
    pub(crate) fn read(directory: &Path) -> Result<Self, ActError> {
        let read = |file| {
            fs::read_to_string(directory.join(file))
                .map(|text| text.trim_end_matches('\n').to_owned())
                .map_err(|source| ActError::Io {
                    doing: "read the application credentials",
                    source,
                })
        };
        Ok(Self {
            user: read("user")?,
            password: read("password")?,
            database: read("database")?,
        })
    }

    /// Renders a `mysql` client option file that connects through `socket`.
    pub(crate) fn client_options(&self, socket: &Path) -> String {
        let Self {
            user,
            password,
            database,
        } = self;
        let client = format!(
            "[client]\nprotocol=SOCKET\nsocket={}\nuser={}\npassword={}\n",
            option(&socket.to_string_lossy()),
            option(user),
            option(password),
        );
        match database.as_str() {
            "" => client,
            database => format!("{client}[mysql]\ndatabase={}\n", option(database)),
        }
    }

    /// Tries to log in as the application. An error means that the result is unknown, in which case
    /// the account must not be rewritten.
    async fn login(&self, options: &Options) -> Result<Login, ActError> {
        let builder = OptsBuilder::default()
            .user(Some(&self.user))
            .pass(Some(&self.password))
            .db_name(Some(&self.database))
            .prefer_socket(false);
        let socket = options.socket();
        let by_socket = builder.clone().socket(Some(socket.to_string_lossy()));
        match login(by_socket).await? {
            Login::Works => Ok(Login::Works),
            // An account with `REQUIRE SSL` is rejected on the Unix socket.
            Login::Refused(_) => {
                let name = Some(options.advertise.clone());
                let tls = options.client_tls().with_danger_tls_hostname_override(name);
                let by_tls = builder
                    .ip_or_hostname("127.0.0.1")
                    .tcp_port(options.mysql_port)
                    .ssl_opts(Some(tls));
                login(by_tls).await
            }
        }
    }

    fn statements(&self) -> [String; 4] {
        let text = |value: &str| value.replace('\\', "\\\\").replace('\'', "''");
        let account = format!("'{}'@'%'", text(&self.user));
        let database = self.database.replace('`', "``");
        [
            format!("CREATE DATABASE IF NOT EXISTS `{database}`"),
            format!("CREATE USER IF NOT EXISTS {account}"),
            format!(
                "ALTER USER {account} IDENTIFIED WITH caching_sha2_password BY '{}'",
                text(&self.password)
            ),
            format!(
                "GRANT ALL ON `{}`.* TO {account}",
                database.replace('_', "\\_").replace('%', "\\%")
            ),
        ]
    }
}

/// Quotes and escapes a value so that `#`, spaces and backslashes are preserved (MySQL manual,
/// "Using Option Files").
fn option(value: &str) -> String {
    let mut quoted = String::from("\"");
    for c in value.chars() {
        match c {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            c => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted
}

enum Login {
    Works,
    /// Holds the MySQL error message.
    Refused(String),
}

async fn login(options: OptsBuilder) -> Result<Login, ActError> {
    let login = async {
        let mut conn = Conn::new(options).await?;
        conn.query_drop("DO 1").await?;
        conn.disconnect().await
    };
    match timeout(LOGIN_BOUND, login).await {
        Ok(Ok(())) => Ok(Login::Works),
        Ok(Err(mysql_async::Error::Server(error))) => match error.code {
            TOO_MANY_OF_THIS_USER | USER_LIMIT_REACHED => Ok(Login::Works),
            TOO_MANY => Err(not_known(&error)),
            _ => Ok(Login::Refused(error.to_string())),
        },
        // For example, an obsolete authentication plugin.
        Ok(Err(mysql_async::Error::Driver(error))) => Ok(Login::Refused(error.to_string())),
        Ok(Err(error)) => Err(not_known(&error)),
        Err(elapsed) => Err(not_known(&elapsed)),
    }
}

/// The login fails even after a password reset. The cause is another account option, which the
/// agent leaves unchanged.
fn in_vain(app: &App, why: &str) -> ActError {
    let user = &app.user;
    ActError::NotReached(format!(
        "applications cannot log in as {user} although the password matches the Secret: {why}. \
         Check the account with SHOW CREATE USER"
    ))
}

fn not_known(why: &dyn std::fmt::Display) -> ActError {
    ActError::NotReached(format!("failed to check the application account: {why}"))
}

/// Creates or updates the account and database if the login fails.
pub(crate) async fn ensure(hands: &mut Hands<'_>) -> Result<Outcome, ActError> {
    let app = App::read(&hands.agent.options.app_dir)?;
    let server = hands.observe().await?;
    if server.read_only || server.offline {
        return Err(ActError::wrong_state(
            "the instance is not a writable primary",
        ));
    }
    let options = &hands.agent.options;
    if let Login::Refused(why) = app.login(options).await? {
        let before = lock(&hands.running.facts).app_in_vain.clone();
        if before.is_some_and(|(other, at)| other == app && at.elapsed() < AGAIN) {
            return Err(in_vain(&app, &why));
        }
        write(hands, &app, &server).await?;
        if let Login::Refused(why) = app.login(options).await? {
            lock(&hands.running.facts).app_in_vain = Some((app.clone(), Instant::now()));
            return Err(in_vain(&app, &why));
        }
    }
    lock(&hands.running.facts).app = Some(app);
    hands.observe().await?;
    Ok(Outcome::Done)
}

async fn write(hands: &mut Hands<'_>, app: &App, server: &Server) -> Result<(), ActError> {
    let attached = hands
        .session
        .rows("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_clients'")
        .await?;
    let attached: u32 = attached
        .first()
        .and_then(|row| text(row, "Value"))
        .and_then(|n| n.parse().ok())
        .unwrap_or(0);
    if server.semi_sync.enabled && attached < server.semi_sync.k {
        // The statement would block all logins while waiting for acknowledgements (fact 7).
        return Err(ActError::wrong_state(
            "not enough semi-sync replicas are connected",
        ));
    }
    for statement in app.statements() {
        hands.session.run_within(&statement, WRITE_BOUND).await?;
    }
    Ok(())
}
