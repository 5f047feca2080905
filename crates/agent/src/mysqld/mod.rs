//! The mysqld process: its configuration, command line, credentials and logs.

pub(crate) mod app_login;
pub(crate) mod child;
pub(crate) mod config_validation;
pub(crate) mod credentials;
pub(crate) mod defaults;
pub(crate) mod error_log;
pub(crate) mod init_file;
pub(crate) mod my_cnf;
pub(crate) mod settings;
pub(crate) mod shutdown_guard;
pub(crate) mod slow_log;
pub(crate) mod temporary;
