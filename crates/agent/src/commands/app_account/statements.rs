//! The statements that create the application account and retire its predecessors.
//!
//! A replicated user attribute marks the account, so any later primary can find it after a rename.
//! A former account is locked instead of dropped: it may be the definer of views, triggers,
//! routines and events, which keep working with a locked definer.

use wire::application::Settings;

use crate::mysqld::credentials::Credentials;
use crate::sql::accounts::{CAN_RETAIN_PASSWORD, IS_APP_ACCOUNT, NO_PASSWORD_HISTORY};
use crate::sql::app_account::{AppAccount, RETAINED_AT};
use crate::sql::quote;
use crate::sql::session::{Session, SqlError, column_text};

const CURRENT: &str = "current";
const RETIRED: &str = "retired";
const MARK: &str = "user_attributes->>'$.metadata.katazuke_app'";

fn attribute(mark: &str) -> String {
    format!("ATTRIBUTE '{{\"katazuke_app\": \"{mark}\"}}'")
}

/// Exempts the account from expiry, which also revives a password that is past its lifetime, and
/// ends a grace period that is over.
pub(super) fn policy_statements(
    app: &Credentials,
    account: &AppAccount,
    settings: Option<Settings>,
    now_seconds: u64,
) -> Vec<String> {
    let alter = format!("ALTER USER IF EXISTS {}", quote::account(&app.user, "%"));
    let exempt = account
        .can_expire
        .then(|| format!("{alter} PASSWORD EXPIRE NEVER"));
    let discard = account
        .is_grace_period_over(settings, now_seconds)
        .then(|| format!("{alter} DISCARD OLD PASSWORD ATTRIBUTE '{{\"{RETAINED_AT}\": null}}'"));
    exempt.into_iter().chain(discard).collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AccountState {
    Missing,
    /// Created by a user or an older agent.
    Unmarked,
    /// Unmarked, with a password that its clients can keep, for example after a migration.
    Inherited,
    Current,
    /// Current, with a password whose grace period begins at this Unix time.
    Rotating(u64),
    Retired,
}

#[derive(Debug)]
pub(super) struct AppAccounts {
    own: AccountState,
    /// Former application users that have not been locked yet.
    pub(super) former: Vec<String>,
    partial_revokes: bool,
    /// Another plugin would discard the secondary password, and not every client may support it.
    pub(super) keeps_plugin: bool,
}

impl AppAccounts {
    pub(super) async fn read(session: &mut Session, app: &Credentials) -> Result<Self, SqlError> {
        let query = format!(
            "SELECT user AS user, {MARK} AS mark, {CAN_RETAIN_PASSWORD} AS can_retain \
             FROM mysql.user WHERE host='%' AND (user={} OR {IS_APP_ACCOUNT}) ORDER BY user",
            quote::literal(&app.user)
        );
        let mut own = AccountState::Missing;
        let mut former = Vec::new();
        for row in session.query(&query).await? {
            let user = column_text(&row, "user");
            if user.as_ref() != Some(&app.user) {
                former.extend(user);
                continue;
            }
            own = match column_text(&row, "mark").as_deref() {
                Some(CURRENT) => AccountState::Current,
                Some(RETIRED) => AccountState::Retired,
                _ if column_text(&row, "can_retain").as_deref() == Some("1") => {
                    AccountState::Inherited
                }
                _ => AccountState::Unmarked,
            };
        }
        let partial_revokes = !session
            .query("SELECT 1 WHERE @@global.partial_revokes")
            .await?
            .is_empty();
        Ok(Self {
            own,
            former,
            partial_revokes,
            keeps_plugin: false,
        })
    }

    pub(super) fn is_retired(&self) -> bool {
        self.own == AccountState::Retired
    }

    pub(super) fn retains_password(&self) -> bool {
        self.own == AccountState::Inherited
    }

    /// Lets the Secret's password replace the account's own.
    pub(super) fn discard_password(&mut self) {
        if self.retains_password() {
            self.own = AccountState::Unmarked;
        }
    }

    /// Keeps the application account's password valid beside the Secret's.
    pub(super) fn begin_grace_period(&mut self, now_seconds: u64) {
        if self.own == AccountState::Current {
            self.own = AccountState::Rotating(now_seconds);
        }
    }

    /// Makes the account match the Secret.
    pub(super) fn update_statements(&self, app: &Credentials) -> Vec<String> {
        let account = quote::account(&app.user, "%");
        let password = quote::literal(&app.password);
        let policy = format!("PASSWORD EXPIRE NEVER {NO_PASSWORD_HISTORY}");
        let options = if self.keeps_plugin {
            format!("IDENTIFIED BY {password} {policy}")
        } else {
            format!("IDENTIFIED WITH caching_sha2_password BY {password} {policy}")
        };
        let retain = format!(
            "ALTER USER {account} IDENTIFIED BY {password} RETAIN CURRENT PASSWORD {policy}"
        );
        let mark = attribute(CURRENT);
        let database = quote::identifier(&app.database);
        let mut statements = vec![format!("CREATE DATABASE IF NOT EXISTS {database}")];
        statements.extend(match self.own {
            // After a direct change to mysql.user, the account can remain in memory or in the other
            // grant tables, on any instance. `CREATE USER` would take that for an existing account.
            AccountState::Missing => vec![
                format!("DROP USER IF EXISTS {account}"),
                format!("CREATE USER IF NOT EXISTS {account} {options} {mark}"),
            ],
            AccountState::Retired => vec![format!(
                "ALTER USER {account} {options} ACCOUNT UNLOCK {mark}"
            )],
            AccountState::Inherited => Vec::new(),
            AccountState::Rotating(since) => vec![format!(
                "{retain} ATTRIBUTE '{{\"{RETAINED_AT}\": {since}}}'"
            )],
            AccountState::Unmarked | AccountState::Current => {
                vec![format!("ALTER USER {account} {options} {mark}")]
            }
        });
        // In a grant, the database name is a pattern unless `partial_revokes` is enabled.
        let pattern = if self.partial_revokes {
            database
        } else {
            database
                .replace('\\', "\\\\")
                .replace('_', "\\_")
                .replace('%', "\\%")
        };
        statements.push(format!("GRANT ALL ON {pattern}.* TO {account}"));
        // Last, so that a retry still finds an inherited account and reports the retained password.
        statements.extend(self.retains_password().then(|| format!("{retain} {mark}")));
        statements
    }

    /// Makes a working account the only application account.
    pub(super) fn retire_statements(&self, app: &Credentials) -> Vec<String> {
        let alter = |user| format!("ALTER USER IF EXISTS {}", quote::account(user, "%"));
        let mark = (self.own != AccountState::Current)
            .then(|| format!("{} {}", alter(&app.user), attribute(CURRENT)));
        let locks = self
            .former
            .iter()
            .map(|user| format!("{} ACCOUNT LOCK {}", alter(user), attribute(RETIRED)));
        mark.into_iter().chain(locks).collect()
    }
}
