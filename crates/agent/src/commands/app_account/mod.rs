//! `EnsureApp`: creates the application account and database from the mounted Secret.
//!
//! The statements are binlogged, so they need a writable primary with connected semi-sync replicas.
//! The exception is [`ensure_for_reads`].
//! Nothing is written if the account already works and is marked as the application account.

mod statements;

use std::time::{Duration, Instant};

use wire::{CommandOutcome, RecordRevision, ServerState};

use crate::error::CommandError;
use crate::mysqld::credentials::{Credentials, LoginResult};
use crate::operations::{CommandSession, account_window};
use crate::sql::app_account::AppAccount;
use crate::sql::quote;
use crate::sql::session::{STATEMENT_TIMEOUT, SqlError, first_text};
use crate::util::{lock, now_seconds};
use statements::{AppAccounts, policy_statements};

/// Allows for the semi-sync acknowledgement of each account statement.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before repeating an account update that did not fix the login.
const UPDATE_RETRY_INTERVAL: Duration = Duration::from_mins(10);

/// The login fails even after a password reset. The cause is another account option, which the
/// agent leaves unchanged.
fn login_rejected_error(app: &Credentials, reason: &str) -> CommandError {
    let user = &app.user;
    CommandError::Failed(format!(
        "applications cannot log in as {user} although the password matches the Secret: {reason}. \
         Check the account with SHOW CREATE USER"
    ))
}

pub(crate) async fn ensure(
    context: &mut CommandSession<'_>,
) -> Result<CommandOutcome, CommandError> {
    let result = update_if_writable(context).await;
    lock(&context.running.state).app_error = result.as_ref().err().map(ToString::to_string);
    result
}

/// Lets the application read restored data, whose account has another cluster's password. This
/// writes on a read-only primary, which is safe in the first epoch: k is 0, so there is no failover
/// until the replicas have received everything. A failure must not keep other accounts from reading.
pub(super) async fn ensure_for_reads(
    context: &mut CommandSession<'_>,
    revision: RecordRevision,
    server: ServerState,
) {
    if revision.epoch > 1 || server.semi_sync.enabled || context.agent.published.is_standby() {
        return;
    }
    let error = update(context, server).await.err().map(|it| it.to_string());
    if let Some(error) = &error {
        tracing::warn!(%error, "failed to update the application account before writes are enabled");
    }
    lock(&context.running.state).app_error = error;
}

async fn update_if_writable(
    context: &mut CommandSession<'_>,
) -> Result<CommandOutcome, CommandError> {
    let server = context.observe().await?;
    if server.read_only || server.offline || lock(&context.running.state).source.is_some() {
        return Err(CommandError::not_writable());
    }
    update(context, server).await
}

/// Applies the password policy, creates or updates the account and database if the login fails,
/// then locks former accounts.
async fn update(
    context: &mut CommandSession<'_>,
    server: ServerState,
) -> Result<CommandOutcome, CommandError> {
    let app = Credentials::read(&context.agent.options.app_dir)?;
    let notices = &context.agent.notices;
    let settings = *lock(&context.agent.application_settings);
    let mut accounts = AppAccounts::read(&mut context.session, &app).await?;
    let (previous, is_login_lost) = {
        let runtime = lock(&context.running.state);
        (runtime.app.clone(), runtime.app_login_lost)
    };
    // Only the first application account can have been inherited from a source.
    if previous.is_some() || is_login_lost {
        accounts.discard_password();
    }
    let mut is_new_password = false;
    let mut is_swap = false;
    if let Some(account) = read_account(context, &app).await? {
        // First, so that neither depends on whether MySQL accepts the Secret's password.
        let statements = policy_statements(&app, &account, settings, now_seconds());
        let written = write_accounts(context, &statements, &server).await;
        let is_changed = |it: &Credentials| it.user == app.user && it.password != app.password;
        let has_changed = previous.as_ref().is_some_and(is_changed);
        let has_password = account.has_password(&app.password);
        accounts.keeps_plugin = has_password.is_some();
        // A retained copy of the Secret's password would outlast the next change.
        if has_password == Some(true) {
            accounts.discard_password();
        }
        is_new_password = match has_password {
            Some(has_password) => written.map(|()| !has_password)?,
            // `ALTER USER` fails if the account's plugin is not loaded. The update below replaces
            // the plugin, and the account monitor asks again for a policy that is still missing.
            None => has_changed,
        };
        // An inherited password must become the primary one, so that the next change revokes it.
        is_swap = has_changed && account.has_only_as_secondary(&app.password);
    }
    // A lost login means that the password was changed by hand. That one gets no grace period.
    let has_grace_period = settings.is_some_and(|it| it.grace_period_seconds > 0);
    if is_swap || (is_new_password && !is_login_lost && has_grace_period) {
        accounts.begin_grace_period(now_seconds());
    }
    let login = if accounts.is_retired() {
        LoginResult::Refused("it is locked as a former application account".to_owned())
    } else if is_swap {
        LoginResult::Refused("the password is only its secondary one".to_owned())
    } else if previous.is_some_and(|it| it.database != app.database) {
        LoginResult::Refused("its database has changed".to_owned())
    } else {
        check_account(context, &app).await?
    };
    if let LoginResult::Refused(reason) = login {
        let before = lock(&context.running.state).rejected_app.clone();
        if before.is_some_and(|(other, at)| other == app && at.elapsed() < UPDATE_RETRY_INTERVAL) {
            return Err(login_rejected_error(&app, &reason));
        }
        write_accounts(context, &accounts.update_statements(&app), &server).await?;
        if let LoginResult::Refused(reason) = check_account(context, &app).await? {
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
            notices.record_repair("AppPasswordRetained", &message);
        } else if is_login_lost {
            let message = format!(
                "Restored the application account {} from its Secret after its login failed.",
                app.user
            );
            notices.record_repair("AppAccountRestored", &message);
        }
        accounts = AppAccounts::read(&mut context.session, &app).await?;
    }
    write_accounts(context, &accounts.retire_statements(&app), &server).await?;
    for user in &accounts.former {
        let message = format!(
            "Locked the former application account {user}. Drop it once it is not the definer of \
             any view, trigger, routine or event."
        );
        notices.record_repair("FormerAppAccountLocked", &message);
    }
    lock(&context.running.state).app_login_lost = false;
    lock(&context.running.state).rejected_app = None;
    lock(&context.running.state).app = Some(app);
    context.observe().await?;
    Ok(CommandOutcome::Done)
}

async fn read_account(
    context: &mut CommandSession<'_>,
    app: &Credentials,
) -> Result<Option<AppAccount>, SqlError> {
    AppAccount::read(
        &mut context.session,
        &app.user,
        &app.database,
        STATEMENT_TIMEOUT,
    )
    .await
}

async fn check_account(
    context: &mut CommandSession<'_>,
    app: &Credentials,
) -> Result<LoginResult, CommandError> {
    match read_account(context, app).await? {
        Some(account) => app.check_account(&context.agent.options, &account).await,
        None => Ok(LoginResult::Refused(
            "the account does not exist".to_owned(),
        )),
    }
}

async fn write_accounts(
    context: &mut CommandSession<'_>,
    statements: &[String],
    server: &ServerState,
) -> Result<(), CommandError> {
    if statements.is_empty() {
        return Ok(());
    }
    let query = "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_clients'";
    let attached = context.session.query(query).await?;
    let attached: u32 = first_text(&attached, "Value")
        .and_then(|n| n.parse().ok())
        .unwrap_or(0);
    if server.semi_sync.enabled && attached < server.semi_sync.k {
        // The statement would block all logins while waiting for acknowledgements (fact 7).
        return Err(CommandError::wrong_state(
            "not enough semi-sync replicas are connected",
        ));
    }
    let write = async {
        if server.read_only {
            account_window::open(context).await?;
        }
        for statement in statements {
            context
                .session
                .execute_with_timeout(statement, WRITE_TIMEOUT)
                .await?;
        }
        Ok::<_, SqlError>(())
    };
    let written = write.await;
    account_window::close(context).await?;
    Ok(written?)
}
