//! The Kubernetes operator. It observes each cluster, passes a snapshot to `katazuke_core`,
//! executes the resulting plan and reports the status.
//!
//! HA decisions belong in core and MySQL connections in the agents. All state that must survive a
//! restart is in the HA record in the MySQLCluster status.

pub mod agents;
pub(crate) mod api_error;
pub mod cache;
pub mod clustering;
pub mod context;
pub mod definition;
mod ending;
mod endpoints;
pub mod events;
pub mod explain;
pub mod faults;
pub mod health;
pub mod labels;
pub mod merge;
pub mod metrics;
pub mod pass;
pub mod pki;
pub mod relabel;
pub mod resources;
mod routing;
mod run;
pub mod supervisor;
pub mod trials;
pub mod writes;

pub use run::{Options, Way, main, run, run_over};
