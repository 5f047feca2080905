//! A real Kubernetes with several nodes on one machine, to be broken on
//! purpose. Its files, in order of execution:
//!
//! layout (where things are) → claim (one cluster per machine) → host_changes
//! (what to put back) → network → certificates → control_plane → node → client
//! → addons → ready; then faults, latency and audit while it runs; teardown and
//! leftovers at the end. process and cgroup are what they all stand on.
//! kernel checks the prerequisites, and guest tests the cluster on cgroup v2.
//!
//! It must never touch the host's own interfaces, routes or mounts, and never
//! send a packet off the machine: no namespace has a default route.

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
