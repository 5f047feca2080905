//! The Kubernetes operator. It observes each cluster, passes a snapshot to `katazuke_core`,
//! executes the resulting plan and reports the status.
//!
//! HA decisions belong in core and MySQL connections in the agents. All state that must survive a
//! restart is in the HA record in the MySQLCluster status.

pub mod agents;
pub mod backup;
pub mod cluster;
pub mod context;
mod crd_protection;
pub mod events;
pub mod explain;
pub mod faults;
pub mod health;
pub mod k8s;
pub mod metrics;
pub mod model;
pub mod pass;
mod password;
pub mod pki;
pub mod platform;
mod restart;
mod run;
mod sql_objects;
mod supervisor;
mod watches;

pub use run::{Dependencies, Options, main, run, run_with};
