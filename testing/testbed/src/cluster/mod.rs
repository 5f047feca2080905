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
mod claim;
mod client;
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
mod process;
mod ready;
mod teardown;
mod up;

pub use audit::{AuditDeletion, AuditEvent, AuditLog, AuditPreconditions};
pub use error::ClusterError;
pub use faults::{Cut, Node};
pub use handle::{Cluster, StandIn};
pub use kernel::prepare_kernel;
pub use latency::hold_back;
pub use layout::{CLIENT_NAMESPACE, NODES_MAX, STORAGE_CLASS};
pub use leftovers::{Leftovers, Snapshot, leftovers};
pub use limits::{limit_memory, limit_write_iops};
pub use teardown::down;
pub use up::{Existing, Options, up};
