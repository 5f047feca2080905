//! The one definition of a server. An instance is its my.cnf plus the [`forced`] settings. Every
//! other mysqld that creates or changes data inherits both and applies the [`temporary`] overrides.

pub mod error_log;
pub mod forced;
pub mod option_file;
pub mod session;
pub mod temporary;
pub mod time_zones;
