//! What several commands use. Nothing here imports a command or the command line.

pub(crate) mod archiver;
pub mod backend;
pub(crate) mod backups;
pub(crate) mod cluster;
pub(crate) mod connection;
pub(crate) mod error;
pub(crate) mod events;
pub mod exit;
pub(crate) mod explanation;
pub(crate) mod fleet;
pub(crate) mod game_day_rbac;
pub(crate) mod invocation;
pub(crate) mod job;
pub(crate) mod kubernetes;
pub(crate) mod log_line;
pub(crate) mod mysqld;
pub(crate) mod narrative;
pub(crate) mod objects;
pub(crate) mod operator;
pub(crate) mod output;
pub(crate) mod progress;
pub(crate) mod restore_name;
pub(crate) mod result_set;
pub(crate) mod standby;
pub mod text;
