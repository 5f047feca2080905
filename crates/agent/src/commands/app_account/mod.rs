//! `EnsureApp`: creates the application account and database from the mounted Secret.
//!
//! The statements are binlogged, so they need a writable primary with connected semi-sync replicas.
//! Nothing is written if the account already works and is marked as the application account.

mod statements;

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use mysql_async::{Conn, OptsBuilder, prelude::Queryable};
use tokio::time::timeout;
use wire::{CommandOutcome, ServerState};

use super::{CommandError, CommandSession};
use crate::{
    agent::{Agent, RunningMysqld},
    lock,
    options::Options,
    sql::{quote, session::column_text},
};
use statements::AppAccounts;
pub(crate) use statements::{CAN_RETAIN_PASSWORD, IS_APP_ACCOUNT};

const LOGIN_TIMEOUT: Duration = Duration::from_secs(2);
/// MySQL checks both per-user limits after accepting the password (`acl_authenticate`).
const ER_TOO_MANY_USER_CONNECTIONS: u16 = 1203;
const ER_USER_LIMIT_REACHED: u16 = 1226;
/// Returned before the password is checked.
const ER_CON_COUNT_ERROR: u16 = 1040;
/// Allows for the semi-sync acknowledgement of each account statement.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before repeating an account update that did not fix the login.
const UPDATE_RETRY_INTERVAL: Duration = Duration::from_mins(10);

/// Login and default database of a MySQL account. `Debug` omits the password.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Credentials {
    pub(crate) user: String,
    password: String,
    pub(crate) database: String,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut app = f.debug_struct("Credentials");
        app.field("user", &self.user).finish_non_exhaustive()
    }
}

impl Credentials {
    /// Whether the verified credentials still match the Secret. An unreadable Secret counts as
    /// unchanged.
    pub(crate) fn is_current(ensured: Option<&Self>, now: Option<&Self>) -> bool {
        ensured.is_some_and(|ensured| now.is_none_or(|now| now == ensured))
    }

    /// An empty `database` means no default database.
    pub(crate) fn new(user: &str, password: &str, database: &str) -> Self {
        Self {
            user: user.to_owned(),
            password: password.to_owned(),
            database: database.to_owned(),
        }
    }

    /// Reads the mounted Secret, which the kubelet keeps up to date.
    pub(crate) fn read(directory: &Path) -> Result<Self, CommandError> {
        let read = |file| {
            fs::read_to_string(directory.join(file))
                .map(|text| text.trim_end_matches('\n').to_owned())
                .map_err(|source| CommandError::Io {
                    operation: "read the application credentials",
                    source,
                })
        };
        Ok(Self {
            user: read("user")?,
            password: read("password")?,
            database: read("database")?,
        })
    }

    /// Renders a `mysql` client option file that connects through `socket`. In an image without
    /// locales, the client would otherwise choose latin1 and store UTF-8 input double-encoded.
    pub(crate) fn client_options(&self, socket: &Path) -> String {
        let Self {
            user,
            password,
            database,
        } = self;
        let client = format!(
            "[client]\nprotocol=SOCKET\nsocket={}\nuser={}\npassword={}\n\
             default-character-set=utf8mb4\n",
            quote_option_value(&socket.to_string_lossy()),
            quote_option_value(user),
            quote_option_value(password),
        );
        match database.as_str() {
            "" => client,
            database => format!(
                "{client}[mysql]\ndatabase={}\n",
                quote_option_value(database)
            ),
        }
    }

    pub(crate) async fn is_accepted(&self, options: &Options) -> Result<bool, CommandError> {
        let result = self.check_login(options).await?;
        Ok(matches!(result, LoginResult::Accepted))
    }

    /// Tries to log in as the application. An error means that the result is unknown, in which case
    /// the account must not be rewritten.
    async fn check_login(&self, options: &Options) -> Result<LoginResult, CommandError> {
        let builder = OptsBuilder::default()
            .user(Some(&self.user))
            .pass(Some(&self.password))
            .db_name(Some(&self.database))
            .prefer_socket(false);
        let socket = options.socket();
        let by_socket = builder.clone().socket(Some(socket.to_string_lossy()));
        match try_login(by_socket).await? {
            LoginResult::Accepted => Ok(LoginResult::Accepted),
            // An account with `REQUIRE SSL` is rejected on the Unix socket.
            LoginResult::Refused(_) => {
                let name = Some(options.advertise.clone());
                let tls = options.client_tls().with_danger_tls_hostname_override(name);
                let by_tls = builder
                    .ip_or_hostname("127.0.0.1")
                    .tcp_port(options.mysql_port)
                    .ssl_opts(Some(tls));
                try_login(by_tls).await
            }
        }
    }
}

/// Quotes and escapes a value so that `#`, spaces and backslashes are preserved (MySQL manual,
/// "Using Option Files").
pub(crate) fn quote_option_value(value: &str) -> String {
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

enum LoginResult {
    Accepted,
    /// Holds the MySQL error message.
    Refused(String),
}

async fn try_login(options: OptsBuilder) -> Result<LoginResult, CommandError> {
    let login = async {
        let mut conn = Conn::new(options).await?;
        conn.query_drop("DO 1").await?;
        conn.disconnect().await
    };
    match timeout(LOGIN_TIMEOUT, login).await {
        Ok(Ok(())) => Ok(LoginResult::Accepted),
        Ok(Err(mysql_async::Error::Server(error))) => match error.code {
            ER_TOO_MANY_USER_CONNECTIONS | ER_USER_LIMIT_REACHED => Ok(LoginResult::Accepted),
            ER_CON_COUNT_ERROR => Err(login_check_error(&error)),
            _ => Ok(LoginResult::Refused(error.to_string())),
        },
        // For example, an obsolete authentication plugin.
        Ok(Err(mysql_async::Error::Driver(error))) => Ok(LoginResult::Refused(error.to_string())),
        Ok(Err(error)) => Err(login_check_error(&error)),
        Err(elapsed) => Err(login_check_error(&elapsed)),
    }
}

/// The login fails even after a password reset. The cause is another account option, which the
/// agent leaves unchanged.
fn login_rejected_error(app: &Credentials, reason: &str) -> CommandError {
    let user = &app.user;
    CommandError::Failed(format!(
        "applications cannot log in as {user} although the password matches the Secret: {reason}. \
         Check the account with SHOW CREATE USER"
    ))
}

fn login_check_error(reason: &dyn std::fmt::Display) -> CommandError {
    CommandError::Failed(format!("failed to check the application account: {reason}"))
}

/// Reports the account as not ready if its verified credentials no longer work. The operator then
/// sends `EnsureApp`.
pub(crate) async fn recheck_login(
    agent: &Agent,
    running: &RunningMysqld,
    app: &Credentials,
) -> Result<(), CommandError> {
    if let LoginResult::Refused(_) = app.check_login(&agent.options).await?
        && Credentials::read(&agent.options.app_dir)? == *app
    {
        let mut runtime = lock(&running.state);
        runtime.app = None;
        runtime.rejected_app = None;
        runtime.app_login_lost = true;
    }
    Ok(())
}

/// Creates or updates the account and database if the login fails, then locks former accounts.
pub(crate) async fn ensure(
    context: &mut CommandSession<'_>,
) -> Result<CommandOutcome, CommandError> {
    let app = Credentials::read(&context.agent.options.app_dir)?;
    let server = context.observe().await?;
    if server.read_only || server.offline || lock(&context.running.state).source.is_some() {
        return Err(CommandError::wrong_state(
            "the instance is not a writable primary",
        ));
    }
    let options = &context.agent.options;
    let mut accounts = AppAccounts::read(&mut context.session, &app).await?;
    // Only the first application account can have been inherited from a source.
    let has_predecessor = {
        let runtime = lock(&context.running.state);
        runtime.app.is_some() || runtime.app_login_lost
    };
    if has_predecessor {
        accounts.discard_password();
    }
    let login = if accounts.is_missing() {
        LoginResult::Refused("the account does not exist".to_owned())
    } else {
        app.check_login(options).await?
    };
    if let LoginResult::Refused(reason) = login {
        let before = lock(&context.running.state).rejected_app.clone();
        if before.is_some_and(|(other, at)| other == app && at.elapsed() < UPDATE_RETRY_INTERVAL) {
            return Err(login_rejected_error(&app, &reason));
        }
        write_accounts(context, &accounts.update_statements(&app), &server).await?;
        if let LoginResult::Refused(reason) = app.check_login(options).await? {
            lock(&context.running.state).rejected_app = Some((app.clone(), Instant::now()));
            return Err(login_rejected_error(&app, &reason));
        }
        if accounts.retains_password() {
            let message = format!(
                "The existing account {0} became the application account, and its previous \
                 password still works. Once no client uses it, run ALTER USER {0} DISCARD OLD \
                 PASSWORD.",
                quote::account(&app.user, "%")
            );
            context.agent.record_repair("AppPasswordRetained", &message);
        } else if lock(&context.running.state).app_login_lost {
            let message = format!(
                "Restored the application account {} from its Secret after its login failed.",
                app.user
            );
            context.agent.record_repair("AppAccountRestored", &message);
        }
        accounts = AppAccounts::read(&mut context.session, &app).await?;
    }
    write_accounts(context, &accounts.retire_statements(&app), &server).await?;
    for user in &accounts.former {
        let message = format!(
            "Locked the former application account {user}. Drop it once it is not the definer of \
             any view, trigger, routine or event."
        );
        context
            .agent
            .record_repair("FormerAppAccountLocked", &message);
    }
    lock(&context.running.state).app_login_lost = false;
    lock(&context.running.state).app = Some(app);
    context.observe().await?;
    Ok(CommandOutcome::Done)
}

async fn write_accounts(
    context: &mut CommandSession<'_>,
    statements: &[String],
    server: &ServerState,
) -> Result<(), CommandError> {
    if statements.is_empty() {
        return Ok(());
    }
    let attached = context
        .session
        .query("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_clients'")
        .await?;
    let attached: u32 = attached
        .first()
        .and_then(|row| column_text(row, "Value"))
        .and_then(|n| n.parse().ok())
        .unwrap_or(0);
    if server.semi_sync.enabled && attached < server.semi_sync.k {
        // The statement would block all logins while waiting for acknowledgements (fact 7).
        return Err(CommandError::wrong_state(
            "not enough semi-sync replicas are connected",
        ));
    }
    for statement in statements {
        context
            .session
            .execute_with_timeout(statement, WRITE_TIMEOUT)
            .await?;
    }
    Ok(())
}
