//! SQL access to the local mysqld: sessions, state queries and account management.

pub(crate) mod accounts;
pub(crate) mod observe;
pub(crate) mod session;
