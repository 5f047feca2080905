//! The mysqld process: configuration, startup, supervision and logs.

pub(crate) mod child;
pub(crate) mod config_validation;
mod defaults;
pub(crate) mod error_log;
pub(crate) mod init_file;
pub(crate) mod my_cnf;
pub(crate) mod option_file;
mod out_of_memory;
mod poller;
pub(crate) mod server_config;
pub(crate) mod settings;
pub(crate) mod slow_log;
pub(crate) mod supervisor;
mod system_tables;
pub(crate) mod temporary;
pub(crate) mod tls_reload;
