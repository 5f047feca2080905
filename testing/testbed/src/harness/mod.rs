//! The harness for end-to-end tests, the demo and benchmarks. It installs Katazuke, injects faults
//! and checks the results. Every wait has a timeout and reports diagnostics when it expires.

mod admin;
mod client;
mod consistency;
mod diagnostics;
mod environment;
mod error;
mod faults;
mod install;
mod kubectl;
mod leftovers;
mod logs;
mod monitoring;
mod operator_writes;
mod passwords;
mod process;
mod snapshot;
mod wait;

pub use admin::AdminSession;
pub use client::TestHarness;
pub use consistency::{ConsistencyReport, InstanceData};
pub use environment::Environment;
pub use error::HarnessError;
pub use faults::mysqld_processes;
pub use kubectl::Kubectl;
pub use leftovers::Leftover;
pub use logs::{ErrorLine, LogScan, container_logs};
pub use monitoring::ClusterMonitor;
pub use nix::sys::signal::Signal;
pub use operator_writes::{OperatorDeletion, OperatorWrite};
pub use passwords::AgentPasswordWatcher;
pub use process::{DataVolume, PodProcesses};
pub use snapshot::{StatusSnapshot, extract_approval, pod_address, pod_is_ready};
pub use wait::WaitOptions;

/// The namespace and name of a MySQLCluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MysqlClusterName {
    pub namespace: String,
    pub name: String,
}

impl MysqlClusterName {
    pub fn new(namespace: &str, name: &str) -> Self {
        Self {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }
}

impl std::fmt::Display for MysqlClusterName {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(to, "{}/{}", self.namespace, self.name)
    }
}
