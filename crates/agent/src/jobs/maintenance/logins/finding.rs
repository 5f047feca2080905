//! The result of a login check, its likely cause, and when a result is reported.

use std::mem::discriminant;

use session::code::{
    ER_ACCESS_DENIED_ERROR, ER_ACCOUNT_BLOCKED_BY_PASSWORD_LOCK, ER_ACCOUNT_HAS_BEEN_LOCKED,
    ER_BAD_DB_ERROR, ER_CON_COUNT_ERROR, ER_DBACCESS_DENIED_ERROR, ER_MUST_CHANGE_PASSWORD,
    ER_MUST_CHANGE_PASSWORD_LOGIN, ER_NEW_ABORTING_CONNECTION, ER_SECURE_TRANSPORT_REQUIRED,
    ER_TOO_MANY_USER_CONNECTIONS, ER_USER_LIMIT_REACHED,
};
use wire::application::Logins;

use crate::mysqld::credentials::Credentials;

/// Only a client with a valid password can cause these errors.
pub(super) const ERRORS_AFTER_AUTHENTICATION: [u16; 6] = [
    ER_NEW_ABORTING_CONNECTION,
    ER_TOO_MANY_USER_CONNECTIONS,
    ER_USER_LIMIT_REACHED,
    ER_MUST_CHANGE_PASSWORD,
    ER_MUST_CHANGE_PASSWORD_LOGIN,
    ER_SECURE_TRANSPORT_REQUIRED,
];

/// Enough to outlast a password change or a burst of connections.
const CHECKS_BEFORE_PROBLEM: u32 = 3;
const CHECKS_BEFORE_RECOVERY: u32 = 2;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Finding {
    Succeeded,
    Failed { problem: String, advice: String },
    Unchecked(String),
}

impl Finding {
    pub(super) fn failed(app: &Credentials, error: &str, advice: String) -> Self {
        let user = &app.user;
        let problem = format!("New sessions of the application account {user} fail: {error}");
        Self::Failed { problem, advice }
    }
}

/// The likely cause of an error, and the action.
pub(super) const fn advice(code: u16) -> &'static str {
    match code {
        ER_CON_COUNT_ERROR | ER_TOO_MANY_USER_CONNECTIONS => {
            "Close leaked connections, reduce the connection pools, or increase max_connections \
             and any max_user_connections in spec.config."
        }
        ER_DBACCESS_DENIED_ERROR | ER_BAD_DB_ERROR => {
            "Create the database that the Secret names, and grant it to the account."
        }
        ER_ACCESS_DENIED_ERROR => "Admit the clients' hosts with RENAME USER.",
        ER_NEW_ABORTING_CONNECTION => "Correct or remove init_connect in spec.config.",
        ER_USER_LIMIT_REACHED => {
            "Reduce the load, or raise the account's resource limit with ALTER USER."
        }
        ER_MUST_CHANGE_PASSWORD | ER_MUST_CHANGE_PASSWORD_LOGIN => {
            "The password has expired. Change it, and check default_password_lifetime."
        }
        ER_ACCOUNT_HAS_BEEN_LOCKED => "Unlock the account with ALTER USER … ACCOUNT UNLOCK.",
        ER_SECURE_TRANSPORT_REQUIRED => {
            "Enable TLS in the clients, or turn off require_secure_transport in spec.config."
        }
        ER_ACCOUNT_BLOCKED_BY_PASSWORD_LOCK => {
            "The account has reached its FAILED_LOGIN_ATTEMPTS. Stop the client with the wrong \
             password, then run ALTER USER … ACCOUNT UNLOCK."
        }
        _ => "Check the account with SHOW CREATE USER, and the recent changes to spec.config.",
    }
}

/// The action if the account does not match the Secret. `error` is that of the last update.
pub(super) fn update_advice(error: Option<String>) -> String {
    error.map_or_else(
        || "Check that the cluster is not paused.".to_owned(),
        |error| {
            format!(
                "Check the Secret, and any policy of validate_password. The update of the account \
                 failed: {error}"
            )
        },
    )
}

/// Changes only after consecutive checks have disagreed with it.
#[derive(Debug, Default)]
pub(super) struct StableFinding {
    reported: Option<Finding>,
    disagreements: u32,
}

impl StableFinding {
    pub(super) fn record(&mut self, finding: Finding) {
        let required = match (&self.reported, &finding) {
            // MySQL's text may differ each time, for example in a connection ID.
            (Some(Finding::Failed { advice: old, .. }), Finding::Failed { advice, .. })
                if old == advice =>
            {
                self.disagreements = 0;
                return;
            }
            (Some(reported), _) if discriminant(reported) == discriminant(&finding) => 1,
            (None, Finding::Succeeded) => 1,
            (Some(_), Finding::Succeeded) => CHECKS_BEFORE_RECOVERY,
            (_, Finding::Failed { .. } | Finding::Unchecked(_)) => CHECKS_BEFORE_PROBLEM,
        };
        self.disagreements += 1;
        if self.disagreements >= required {
            (self.reported, self.disagreements) = (Some(finding), 0);
        }
    }

    pub(super) fn logins(&self) -> Logins {
        match &self.reported {
            None => Logins::Pending,
            Some(Finding::Succeeded) => Logins::Succeeding,
            Some(Finding::Failed { problem, advice }) => Logins::Failing {
                message: format!("{problem}. {advice}"),
            },
            Some(Finding::Unchecked(cause)) => Logins::Unchecked {
                message: format!("The application's logins are not checked, because {cause}."),
            },
        }
    }

    pub(super) fn failure_message(&self) -> Option<String> {
        let Logins::Failing { message } = self.logins() else {
            return None;
        };
        Some(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks and reports have one character each. A digit is a failure with that cause.
    #[test]
    fn only_consecutive_checks_change_the_report() {
        for (checks, expected) in [
            ("+11+11+", "+++++++"),
            ("111+1++", "..1111+"),
            ("+???++", "+++??+"),
            ("1112???", "..1222?"),
        ] {
            let mut stable = StableFinding::default();
            let record = |check| {
                stable.record(match check {
                    '+' => Finding::Succeeded,
                    '?' => Finding::Unchecked(String::new()),
                    cause => Finding::Failed {
                        problem: String::new(),
                        advice: cause.into(),
                    },
                });
                match stable.logins() {
                    Logins::Pending => '.',
                    Logins::Succeeding => '+',
                    Logins::Unchecked { .. } => '?',
                    Logins::Failing { mut message } => message.pop().unwrap(),
                }
            };
            assert_eq!(checks.chars().map(record).collect::<String>(), expected);
        }
    }
}
