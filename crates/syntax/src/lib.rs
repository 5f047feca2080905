//! The syntax of SQL, option files and sizes, without I/O or dependencies.

pub mod grants;
pub mod mycnf;
pub mod quote;
pub mod size;
pub mod sql;
pub mod system_databases;
