//! The harness for end-to-end tests, the demo and benchmarks. It installs Katazuke, injects faults
//! and checks the results. Every wait has a timeout and reports diagnostics when it expires.

mod admin;
mod agreement;
mod client;
mod environment;
mod error;
mod explain;
mod faults;
mod install;
mod leftovers;
mod logs;
mod monitored;
mod passwords;
mod picture;
mod process;
mod wait;
mod writes;

pub use admin::Admin;
pub use agreement::{Agreement, Copy};
pub use client::Stage;
pub use environment::Environment;
pub use error::StageError;
pub use faults::mysqld_processes;
pub use leftovers::Leftover;
pub use logs::{ErrorLine, LogScan, container_logs};
pub use monitored::Monitored;
pub use nix::sys::signal::Signal;
pub use passwords::Passwords;
pub use picture::{Picture, consent_in, pod_address, pod_is_ready};
pub use process::{Processes, Volume};
pub use wait::Wait;
pub use writes::{OperatorDeletion, OperatorWrite};

/// The namespace and name of a MySQLCluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

impl Name {
    /// `namespace/name`.
    pub fn new(namespace: &str, name: &str) -> Self {
        Self {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }
}

impl std::fmt::Display for Name {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(to, "{}/{}", self.namespace, self.name)
    }
}
