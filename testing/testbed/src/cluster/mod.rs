//! A multi-node Kubernetes cluster on one machine, with fault injection.
//!
//! `up` runs the startup sequence and `teardown` reverts it. `handle`, `faults` and `audit` operate
//! on a running cluster. `guest` tests the cluster on cgroup v2.
//!
//! The host's interfaces and routes are unchanged. No network namespace has a default route, so
//! traffic cannot leave the machine.

mod addons;
mod audit;
mod certificates;
mod cgroup;
mod cgroup_v2;
mod client_host;
mod control_plane;
mod error;
mod faults;
pub mod guest;
mod handle;
mod host_changes;
mod kernel;
mod latency;
mod layout;
mod leftovers;
mod limits;
mod network;
mod node;
mod ownership;
mod process;
mod ready;
mod simulated_pods;
mod teardown;
mod up;

pub use audit::{AuditDeletion, AuditEvent, AuditLog, AuditPreconditions};
pub use error::ClusterError;
pub use faults::{LinkCut, Node};
pub use handle::{ApiProxyConfig, Cluster};
pub use kernel::prepare_kernel;
pub use latency::delay_packets;
pub use layout::CLIENT_ADDRESS;
pub use layout::{CLIENT_NAMESPACE, NODES_MAX, STORAGE_CLASS};
pub use leftovers::{HostSnapshot, Leftovers, leftovers};
pub use limits::{limit_memory, limit_write_iops};
pub use simulated_pods::SIMULATED_POD_NETWORK;
pub use teardown::down;
pub use up::{ExistingClusterPolicy, UpOptions, up};
