//! The agent's only login as the application, for both the repair of the account and the login check.
//!
//! It connects like a client, over TCP with TLS, which `REQUIRE SSL` and `require_secure_transport`
//! both accept. A password that is known to be wrong is never tried, because failed logins can lock
//! an account.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use mysql_async::{Conn, DriverError, Error, OptsBuilder, prelude::Queryable};
use session::code::{
    ER_ACCESS_DENIED_ERROR, ER_BAD_DB_ERROR, ER_CON_COUNT_ERROR, ER_DBACCESS_DENIED_ERROR,
    ER_HOST_NOT_PRIVILEGED, ER_MUST_CHANGE_PASSWORD, ER_MUST_CHANGE_PASSWORD_LOGIN,
    ER_NEW_ABORTING_CONNECTION, ER_PLUGIN_IS_NOT_LOADED,
};
use tokio::{net::UdpSocket, task::JoinHandle, time::timeout};

use super::credentials::Credentials;
use crate::error::CommandError;
use crate::options::Options;
use crate::sql::accounts::kill_connection;
use crate::sql::app_account::{AppAccount, AppAccounts};
use crate::sql::session::{Login, STATEMENT_TIMEOUT, Session};

/// Leaves a command the time for two logins.
const REPAIR_PATIENCE: Duration = Duration::from_secs(2);
pub(crate) const NO_CONNECTION: &str = "the agent cannot open a TLS connection to mysqld";
pub(crate) const DELAYED: &str = "the agent's login has not completed yet. After failed logins of \
     other clients, connection_control delays it";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    Succeeded,
    /// Every client gets this error.
    Failed {
        code: u16,
        error: String,
    },
    /// MySQL does not accept the password from the agent's address.
    Denied,
    /// A login would be harmful, or would say nothing about other clients.
    NotTried(String),
    Unknown(&'static str),
}

/// What an update of the accounts can correct. It does not undo a lock, a limit or a restriction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Defect {
    Missing,
    Password,
    /// The database is missing, or the catalog shows no privileges on it.
    Database,
    /// MySQL denies the use of the database.
    Privileges,
}

impl Defect {
    pub(crate) const fn description(self) -> &'static str {
        match self {
            Self::Missing => "the account does not exist",
            Self::Password => "MySQL does not accept the password of the Secret",
            Self::Database | Self::Privileges => {
                "the account cannot use the database of the Secret"
            }
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct AppLogin<'a> {
    pub(crate) options: &'a Options,
    /// The agent's own login, with which it ends a session that hangs.
    pub(crate) agent: &'a Login,
    pub(crate) app: &'a Credentials,
    pub(crate) accounts: &'a AppAccounts,
}

impl AppLogin<'_> {
    /// Logs in and runs one statement. The task outlives its handle, because an abandoned login would
    /// keep its server connection.
    pub(crate) fn start(self) -> JoinHandle<Outcome> {
        let obstacle = self.obstacle();
        // The connection stays inside the Pod, where this port belongs to mysqld. A certificate from
        // `spec.tls.secretName` need not name any address that the agent knows.
        let tls = self.options.client_tls().with_client_identity(None);
        let client = OptsBuilder::default()
            .tcp_port(self.options.mysql_port)
            .ssl_opts(Some(tls.with_danger_accept_invalid_certs(true)))
            .user(Some(&self.app.user))
            .pass(Some(&self.app.password))
            .db_name(Some(&self.app.database))
            // Set explicitly so that the driver runs no statement as part of the login.
            .max_allowed_packet(Some(1024 * 1024))
            .wait_timeout(Some(60))
            .prefer_socket(false);
        // If the host matters, the Pod's address selects the account that other Pods get.
        let depends_on_host = self.accounts.0.iter().any(|it| it.host != "%");
        let pod_name = depends_on_host.then(|| self.options.advertise.clone());
        let agent = self.agent.clone();
        tokio::spawn(async move {
            if let Some(obstacle) = obstacle {
                return Outcome::NotTried(obstacle);
            }
            let Some(address) = own_address(pod_name).await else {
                return Outcome::Unknown("the agent cannot resolve the name of its own Pod");
            };
            run_session(client.ip_or_hostname(address.to_string()), agent).await
        })
    }

    fn obstacle(self) -> Option<String> {
        let others = self.accounts.with_own_password(&self.app.password);
        if let Some(names) = AppAccount::names(others) {
            return Some(format!(
                "some clients get the account {names}, which does not have the Secret's password"
            ));
        }
        let accounts = self.accounts.0.iter();
        let mut candidates = accounts.filter(|it| it.is_managed() || !it.is_local());
        let obstacle = candidates.find_map(|it| {
            if !it.agent_can_log_in() {
                Some(
                    "the agent can log in only with caching_sha2_password or mysql_native_password",
                )
            } else if it.requires_certificate {
                Some("the account requires a client certificate or a particular cipher")
            } else if it.has_hourly_limit {
                Some(
                    "the checks would use up the account's MAX_CONNECTIONS_PER_HOUR or \
                     MAX_QUERIES_PER_HOUR",
                )
            } else {
                None
            }
        });
        obstacle.map(str::to_owned)
    }

    /// The result of a login that may not delay its caller.
    pub(crate) async fn try_briefly(self) -> Outcome {
        match timeout(REPAIR_PATIENCE, self.start()).await {
            Ok(joined) => joined.unwrap_or(Outcome::Unknown(NO_CONNECTION)),
            Err(_) => Outcome::Unknown(DELAYED),
        }
    }

    /// Logs in only if the hashes do not tell.
    pub(crate) async fn accepts_password(self) -> Result<bool, CommandError> {
        match self.accounts.have_password(&self.app.password) {
            Some(has_password) => Ok(has_password),
            None => proves_password(&self.try_briefly().await),
        }
    }

    /// An error means that the result is unknown, in which case no account may be rewritten.
    pub(crate) async fn find_defect(self) -> Result<Option<Defect>, CommandError> {
        let managed = || self.accounts.managed();
        if managed().next().is_none() {
            return Ok(Some(Defect::Missing));
        }
        let has_password = self.accounts.have_password(&self.app.password);
        if has_password == Some(false) || managed().any(|it| it.is_expired) {
            return Ok(Some(Defect::Password));
        }
        let outcome = self.try_briefly().await;
        if has_password.is_none() && !proves_password(&outcome)? {
            return Ok(Some(Defect::Password));
        }
        let code = match outcome {
            Outcome::Succeeded => return Ok(None),
            Outcome::Failed { code, .. } => Some(code),
            Outcome::Denied | Outcome::NotTried(_) | Outcome::Unknown(_) => None,
        };
        Ok(match code {
            Some(ER_DBACCESS_DENIED_ERROR) => Some(Defect::Privileges),
            Some(ER_BAD_DB_ERROR) => Some(Defect::Database),
            Some(ER_MUST_CHANGE_PASSWORD | ER_MUST_CHANGE_PASSWORD_LOGIN) => Some(Defect::Password),
            // The database of an account without a mark may never have been created.
            _ => managed()
                .any(|it| !it.can_use_database || it.mark.is_none())
                .then_some(Defect::Database),
        })
    }
}

fn proves_password(outcome: &Outcome) -> Result<bool, CommandError> {
    let cause = match outcome {
        Outcome::Failed { code, error } if *code == ER_CON_COUNT_ERROR => error.as_str(),
        Outcome::Unknown(cause) => cause,
        Outcome::Succeeded | Outcome::Failed { .. } => return Ok(true),
        Outcome::Denied | Outcome::NotTried(_) => return Ok(false),
    };
    Err(CommandError::Failed(format!(
        "failed to check the application account: {cause}"
    )))
}

/// Only a local address can be bound, so an outdated DNS record cannot lead the password to another
/// Pod.
async fn own_address(pod_name: Option<String>) -> Option<IpAddr> {
    let Some(name) = pod_name else {
        return Some(Ipv4Addr::LOCALHOST.into());
    };
    let socket = UdpSocket::bind((name.as_str(), 0)).await.ok()?;
    Some(socket.local_addr().ok()?.ip())
}

async fn run_session(client: OptsBuilder, agent: Login) -> Outcome {
    let mut conn = match Conn::new(client).await {
        Ok(conn) => conn,
        Err(Error::Server(error)) => return refusal(&error),
        // If no account matches, MySQL pretends that one with a random plugin does.
        Err(Error::Driver(DriverError::UnknownAuthPlugin { .. })) => return Outcome::Denied,
        Err(error) => {
            tracing::debug!(%error, "failed to connect as the application");
            return Outcome::Unknown(NO_CONNECTION);
        }
    };
    // mysqld runs `init_connect` before it reads the first statement.
    let aborted = |error: &str| Outcome::Failed {
        code: ER_NEW_ABORTING_CONNECTION,
        error: error.to_owned(),
    };
    let id = conn.id().to_string();
    let outcome = match timeout(STATEMENT_TIMEOUT, conn.query_drop("DO 1")).await {
        Ok(Ok(())) => Outcome::Succeeded,
        Ok(Err(Error::Server(error))) => refusal(&error),
        Ok(Err(_)) => aborted("MySQL closes the connection at the first statement (error 2013)"),
        Err(_) => {
            if let Err(error) = kill_connection(&mut Session::lazy(agent), &id).await {
                tracing::debug!(%error, "failed to end the agent's session as the application");
            }
            return aborted("the first statement does not complete");
        }
    };
    if let Err(error) = conn.disconnect().await {
        tracing::debug!(%error, "failed to close the agent's session as the application");
    }
    outcome
}

fn refusal(error: &mysql_async::ServerError) -> Outcome {
    if matches!(
        error.code,
        ER_ACCESS_DENIED_ERROR | ER_HOST_NOT_PRIVILEGED | ER_PLUGIN_IS_NOT_LOADED
    ) {
        return Outcome::Denied;
    }
    let text = error.message.trim_end_matches('.');
    Outcome::Failed {
        code: error.code,
        error: format!("ERROR {} ({}): {text}", error.code, error.state),
    }
}
