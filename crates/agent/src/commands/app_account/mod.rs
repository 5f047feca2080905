//! `EnsureApp`: creates the application account and database from the mounted Secret.
//!
//! The statements are binlogged, so they need a writable primary with connected semi-sync replicas.
//! Nothing is written if the account already works and is marked as the application account.

mod statements;

use std::time::{Duration, Instant};

use wire::{CommandOutcome, ServerState};

use crate::error::CommandError;
use crate::mysqld::credentials::{Credentials, LoginResult};
use crate::operations::CommandSession;
use crate::sql::quote;
use crate::sql::session::first_text;
use crate::util::lock;
use statements::AppAccounts;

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

/// Creates or updates the account and database if the login fails, then locks former accounts.
pub(crate) async fn ensure(
    context: &mut CommandSession<'_>,
) -> Result<CommandOutcome, CommandError> {
    let app = Credentials::read(&context.agent.options.app_dir)?;
    let server = context.observe().await?;
    if server.read_only || server.offline || lock(&context.running.state).source.is_some() {
        return Err(CommandError::not_writable());
    }
    let options = &context.agent.options;
    let notices = &context.agent.notices;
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
            notices.record_repair("AppPasswordRetained", &message);
        } else if lock(&context.running.state).app_login_lost {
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
    for statement in statements {
        context
            .session
            .execute_with_timeout(statement, WRITE_TIMEOUT)
            .await?;
    }
    Ok(())
}
