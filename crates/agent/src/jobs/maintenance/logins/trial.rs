//! Logs in as the application and runs one statement. It connects over TCP with TLS, which
//! `REQUIRE SSL` and `require_secure_transport` both accept.

use std::time::Duration;

use mysql_async::{Conn, Error, OptsBuilder, prelude::Queryable};
use tokio::{task::JoinHandle, time::timeout};

use super::finding::ER_NEW_ABORTING_CONNECTION;
use crate::mysqld::credentials::Credentials;
use crate::options::Options;
use crate::sql::accounts::kill_connection;
use crate::sql::app_account::AppAccount;
use crate::sql::session::{STATEMENT_TIMEOUT, Session, SqlError};

const ER_ACCESS_DENIED_ERROR: u16 = 1045;
/// How long a check waits for the trial. A later check takes the result of a slower one.
const PATIENCE: Duration = Duration::from_secs(7);
const DENIED: &str = "the account has the Secret's password, but MySQL denies the agent's login. \
     The account may require a client certificate, or another account may match 127.0.0.1";
const DELAYED: &str = "the agent's login has not completed yet. After failed logins of other \
     clients, connection_control delays it";
const NO_CONNECTION: &str = "the agent cannot open a TLS connection to mysqld at 127.0.0.1";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    Succeeded,
    Failed { code: u16, error: String },
    Unknown(&'static str),
}

/// The outcome, and the connection ID of a session that hangs.
type Trial = (Outcome, Option<u32>);

#[derive(Default)]
pub(super) struct Trials {
    /// A login is never abandoned, because it would keep its server connection.
    running: Option<JoinHandle<Trial>>,
    last: Option<Outcome>,
    /// What the latest trial began with.
    tried: Option<(Credentials, AppAccount)>,
}

impl Trials {
    pub(super) async fn run(
        &mut self,
        session: &mut Session,
        options: &Options,
        app: &Credentials,
        account: AppAccount,
    ) -> Result<Outcome, SqlError> {
        let mut task = if let Some(task) = self.running.take() {
            task
        } else {
            let current = Some((app.clone(), account));
            // Repeating a denied login could lock the account that MySQL matched.
            if self.last == Some(Outcome::Unknown(DENIED)) && self.tried == current {
                return Ok(Outcome::Unknown(DENIED));
            }
            self.tried = current;
            tokio::spawn(start_session(client_options(options, app)))
        };
        let Ok(joined) = timeout(PATIENCE, &mut task).await else {
            self.running = Some(task);
            // connection_control also delays failures, which must not hide them.
            let failure = self.last.clone();
            let failure = failure.filter(|it| matches!(it, Outcome::Failed { .. }));
            return Ok(failure.unwrap_or(Outcome::Unknown(DELAYED)));
        };
        let (outcome, hanging) = joined.unwrap_or((Outcome::Unknown(NO_CONNECTION), None));
        self.last = Some(outcome.clone());
        if let Some(id) = hanging {
            kill_connection(session, &id.to_string()).await?;
        }
        Ok(outcome)
    }
}

fn client_options(options: &Options, app: &Credentials) -> OptsBuilder {
    // The connection stays inside the Pod, where this port belongs to mysqld. A certificate from
    // `spec.tls.secretName` need not name any address that the agent knows.
    let tls = options
        .client_tls()
        .with_client_identity(None)
        .with_danger_accept_invalid_certs(true);
    OptsBuilder::default()
        .ip_or_hostname("127.0.0.1")
        .tcp_port(options.mysql_port)
        .ssl_opts(Some(tls))
        .user(Some(&app.user))
        .pass(Some(&app.password))
        .db_name(Some(&app.database))
        // Set explicitly so that the driver runs no statement as part of the login.
        .max_allowed_packet(Some(1024 * 1024))
        .wait_timeout(Some(60))
        .prefer_socket(false)
}

async fn start_session(options: OptsBuilder) -> Trial {
    let mut conn = match Conn::new(options).await {
        Ok(conn) => conn,
        Err(Error::Server(error)) if error.code == ER_ACCESS_DENIED_ERROR => {
            return (Outcome::Unknown(DENIED), None);
        }
        Err(Error::Server(error)) => return (refusal(&error), None),
        Err(error) => {
            tracing::debug!(%error, "failed to connect as the application");
            return (Outcome::Unknown(NO_CONNECTION), None);
        }
    };
    // mysqld runs `init_connect` before it reads the first statement.
    let aborted = |error: &str| Outcome::Failed {
        code: ER_NEW_ABORTING_CONNECTION,
        error: error.to_owned(),
    };
    let id = conn.id();
    let outcome = match timeout(STATEMENT_TIMEOUT, conn.query_drop("DO 1")).await {
        Ok(Ok(())) => Outcome::Succeeded,
        Ok(Err(Error::Server(error))) => refusal(&error),
        Ok(Err(_)) => aborted("MySQL closes the connection at the first statement (error 2013)"),
        Err(_) => return (aborted("the first statement does not complete"), Some(id)),
    };
    if let Err(error) = conn.disconnect().await {
        tracing::debug!(%error, "failed to close the session of the login check");
    }
    (outcome, None)
}

fn refusal(error: &mysql_async::ServerError) -> Outcome {
    let text = error.message.trim_end_matches('.');
    Outcome::Failed {
        code: error.code,
        error: format!("ERROR {} ({}): {text}", error.code, error.state),
    }
}
