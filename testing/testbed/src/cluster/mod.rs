//! A multi-node Kubernetes cluster on one machine, with fault injection.
//!
//! `up` runs the startup sequence and `teardown` reverts it. `handle`, `faults` and `audit` operate
//! on a running cluster. `guest` tests the cluster on cgroup v2.
//! `temporary` is a separate control plane that needs no root.
//!
//! The host's interfaces and routes are unchanged. No network namespace has a default route, so
//! traffic cannot leave the machine.

mod addons;
mod audit;
mod certificates;
mod cgroup;
mod client_host;
mod control_plane;
mod error;
mod faults;
pub mod guest;
mod handle;
mod host_changes;
mod latency;
mod layout;
mod leftovers;
mod limits;
mod network;
mod node;
mod ownership;
#[cfg(target_os = "linux")]
mod packet_queue;
mod process;
mod ready;
mod registry;
mod simulated_pods;
mod teardown;
mod temporary;
mod timers;
mod up;

pub use audit::{AuditDeletion, AuditEvent, AuditLog, AuditPreconditions};
pub use client_host::DEFAULT_SYNC_PERIOD;
pub use error::ClusterError;
pub use faults::{LinkCut, Node, SYSTEMD_STOP_TIMEOUT};
pub use handle::{ApiProxyConfig, Cluster};
pub use layout::CLIENT_ADDRESS;
pub use layout::{CLIENT_NAMESPACE, NODES_MAX, STORAGE_CLASS};
pub use leftovers::{HostSnapshot, Leftovers, leftovers};
pub use limits::{limit_memory, limit_write_iops};
#[cfg(target_os = "linux")]
pub use packet_queue::delay_packets;
pub use registry::Registry;
pub use simulated_pods::SIMULATED_POD_NETWORK;
pub use teardown::down;
pub use temporary::TemporaryControlPlane;
pub use up::{ExistingClusterPolicy, UpOptions, up};

#[cfg(not(target_os = "linux"))]
pub fn delay_packets() -> std::io::Result<()> {
    Err(std::io::Error::other("delaying packets needs Linux"))
}
