//! Finds out whether the application can start new sessions on a writable primary, by logging in as
//! the application and by watching MySQL's error counters. It only reports: no command or HA decision
//! depends on the result.

mod counters;
mod finding;
mod trial;

use std::time::Duration;

use tokio::time::Instant;
use wire::application::State;

use super::CHECK_INTERVAL;
use crate::error::CommandError;
use crate::mysqld::credentials::Credentials;
use crate::operations::is_serving_writes;
use crate::sql::app_account::AppAccount;
use crate::sql::quote;
use crate::sql::session::{STATEMENT_TIMEOUT, Session, SqlError, first_text};
use crate::state::Agent;
use crate::state::running::RunningMysqld;
use crate::util::lock;
use crate::util::schedule::sleep_aligned;
use counters::{ErrorCounters, Refusal};
use finding::{Finding, StableFinding};
use trial::{Outcome, Trials};

const LOGIN_INTERVAL: Duration = Duration::from_secs(10);
const WARNING: &str = "LoginsRefused";

pub(super) async fn run(agent: &Agent, running: &RunningMysqld) {
    loop {
        publish(agent, State::default());
        agent.notices.set_warning(WARNING, None);
        while !is_serving_writes(&agent.published, running) {
            sleep_aligned(CHECK_INTERVAL).await;
        }
        LoginMonitor::new(agent, running).run().await;
    }
}

fn publish(agent: &Agent, application: State) {
    let application = Some(Box::new(application));
    agent.published.publish(|it| it.application = application);
}

struct LoginMonitor<'a> {
    agent: &'a Agent,
    running: &'a RunningMysqld,
    session: Session,
    trials: Trials,
    counters: ErrorCounters,
    application: StableFinding,
    /// Refusals that may belong to any account.
    any_account: StableFinding,
    old_password_until_seconds: Option<u64>,
}

impl<'a> LoginMonitor<'a> {
    fn new(agent: &'a Agent, running: &'a RunningMysqld) -> Self {
        Self {
            agent,
            running,
            session: Session::lazy(running.login.clone()),
            trials: Trials::default(),
            counters: ErrorCounters::default(),
            application: StableFinding::default(),
            any_account: StableFinding::default(),
            old_password_until_seconds: None,
        }
    }

    /// Returns when the instance stops serving writes.
    async fn run(mut self) {
        let mut next_check = Instant::now();
        let mut last_verified = None;
        while is_serving_writes(&self.agent.published, self.running) {
            let verified = lock(&self.running.state).app.clone();
            let was_updated = verified.is_some() && verified != last_verified;
            last_verified = verified;
            if was_updated || Instant::now() >= next_check {
                next_check = Instant::now() + LOGIN_INTERVAL;
                self.check_and_publish().await;
            }
            sleep_aligned(CHECK_INTERVAL).await;
        }
    }

    async fn check_and_publish(&mut self) {
        let finding = self.check().await.unwrap_or_else(|error| {
            tracing::debug!(%error, "failed to check the application's logins");
            Finding::Unchecked("the agent cannot read the Secret or query mysqld")
        });
        self.application.record(finding);
        let state = State {
            logins: self.application.logins(),
            old_password_until_seconds: self.old_password_until_seconds,
        };
        publish(self.agent, state);
        let warning = self.any_account.failure_message();
        self.agent.notices.set_warning(WARNING, warning);
    }

    async fn check(&mut self) -> Result<Finding, CommandError> {
        let app = Credentials::read(&self.agent.options.app_dir)?;
        let account = AppAccount::read(
            &mut self.session,
            &app.user,
            &app.database,
            STATEMENT_TIMEOUT,
        )
        .await?;
        let settings = *lock(&self.agent.application_settings);
        self.old_password_until_seconds = account
            .as_ref()
            .and_then(|it| it.old_password_until(settings));
        let mut finding = self.try_login(&app, account).await?;
        if matches!(finding, Finding::Unchecked(_)) {
            finding = self.predict_failure(&app).await?.unwrap_or(finding);
        }
        let mut any_account = Finding::Succeeded;
        // Read after the login, so that its own failure does not count again in the next check.
        match self.counters.read(&mut self.session, &app.user).await? {
            _ if matches!(finding, Finding::Failed { .. }) => {}
            Some(Refusal::Application(code)) => {
                let error = format!("MySQL refuses some with error {code}");
                finding = self.failure(&app, code, &error).await?;
            }
            Some(Refusal::AnyAccount(code)) => {
                any_account = Finding::Failed {
                    problem: format!(
                        "MySQL keeps refusing clients that have a valid password with error \
                         {code}. They may use an account other than the application's"
                    ),
                    advice: finding::advice(code).to_owned(),
                };
            }
            None => {}
        }
        self.any_account.record(any_account);
        Ok(finding)
    }

    /// Tries only a password that is known to be right, because failed logins can lock the account.
    async fn try_login(
        &mut self,
        app: &Credentials,
        account: Option<AppAccount>,
    ) -> Result<Finding, SqlError> {
        let (is_verified, update_error) = {
            let runtime = lock(&self.running.state);
            (runtime.app.as_ref() == Some(app), runtime.app_error.clone())
        };
        let has_password = account.as_ref().map(|it| it.has_password(&app.password));
        if has_password == Some(None) && !is_verified {
            return Ok(Finding::Unchecked(
                "the account has no known password hash, and its password is not verified yet",
            ));
        }
        let account = account.filter(|_| has_password != Some(Some(false)));
        let Some(account) = account else {
            let error = "MySQL does not have the credentials of the Secret (error 1045)";
            return Ok(Finding::failed(
                app,
                error,
                finding::update_advice(update_error),
            ));
        };
        if !account.agent_can_log_in() {
            return Ok(Finding::Unchecked(
                "the agent can log in only with caching_sha2_password or mysql_native_password",
            ));
        }
        if account.has_hourly_limit {
            return Ok(Finding::Unchecked(
                "the checks would use up the account's MAX_CONNECTIONS_PER_HOUR or \
                 MAX_QUERIES_PER_HOUR",
            ));
        }
        let options = &self.agent.options;
        let outcome = self.trials.run(&mut self.session, options, app, account);
        match outcome.await? {
            Outcome::Succeeded => Ok(Finding::Succeeded),
            Outcome::Unknown(cause) => Ok(Finding::Unchecked(cause)),
            Outcome::Failed { code, error } => self.failure(app, code, &error).await,
        }
    }

    /// Finds the failures that the catalog shows without a login.
    async fn predict_failure(&mut self, app: &Credentials) -> Result<Option<Finding>, SqlError> {
        let query = format!(
            "SELECT EXISTS(SELECT 1 FROM mysql.user WHERE host='%' AND user={} AND \
             account_locked='Y') AS is_locked, EXISTS(SELECT 1 FROM information_schema.schemata \
             WHERE schema_name={}) AS has_database",
            quote::literal(&app.user),
            quote::literal(&app.database)
        );
        let rows = self.session.query(&query).await?;
        let (code, cause) = if first_text(&rows, "is_locked").as_deref() == Some("1") {
            let cause = "the account is locked".to_owned();
            (finding::ER_ACCOUNT_HAS_BEEN_LOCKED, cause)
        } else if first_text(&rows, "has_database").as_deref() == Some("0") {
            let cause = format!("the database {} does not exist", app.database);
            (finding::ER_BAD_DB_ERROR, cause)
        } else {
            return Ok(None);
        };
        let error = format!("{cause} (error {code})");
        self.failure(app, code, &error).await.map(Some)
    }

    async fn failure(
        &mut self,
        app: &Credentials,
        code: u16,
        error: &str,
    ) -> Result<Finding, SqlError> {
        let mut advice = finding::advice(code).to_owned();
        if matches!(
            code,
            finding::ER_CON_COUNT_ERROR | finding::ER_TOO_MANY_USER_CONNECTIONS
        ) {
            let query = "SELECT CONCAT('max_user_connections is ', @@global.max_user_connections, \
                 ' and max_connections is ', @@global.max_connections) AS limits";
            let limits = first_text(&self.session.query(query).await?, "limits");
            advice = format!("The limit {}. {advice}", limits.unwrap_or_default());
        }
        Ok(Finding::failed(app, error, advice))
    }
}
