//! SQL access to the local mysqld: sessions, state queries and account management.

pub(crate) mod accounts;
pub(crate) mod app_account;
pub(crate) mod applier;
pub(crate) mod binlog_dump;
pub(crate) mod catalog;
pub(crate) mod connection_reserve;
pub(crate) mod definition_changes;
pub(crate) mod dump_threads;
mod lag;
pub(crate) mod observe;
pub(crate) mod password_hash;
pub(crate) mod probe;
pub(crate) mod proxied;
pub(crate) mod proxy_accounts;
pub(crate) mod session;
pub(crate) mod session_state;
pub(crate) mod stored_programs;
pub(crate) mod upgrade_check;

use gtid::Gtid;
pub(crate) use syntax::quote;

/// The statements of an empty transaction. mysqld ignores it if the GTID is already executed.
pub(crate) fn empty_transaction(gtid: &Gtid) -> [String; 4] {
    [
        &format!("SET SESSION gtid_next='{gtid}'"),
        "BEGIN",
        "COMMIT",
        "SET SESSION gtid_next='AUTOMATIC'",
    ]
    .map(str::to_owned)
}
