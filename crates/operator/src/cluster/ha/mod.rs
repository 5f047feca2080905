//! The high availability (HA) loop of one cluster: observe → judge → plan → act → report.
//! `reconcile` shows one pass.
//!
//! `katazuke_core` makes the decisions. Everything needed for safety is in the HA record, so the
//! loop can restart at any time and lose its in-memory state.

mod act;
mod backup;
mod cleanup;
mod decision;
mod error;
mod events;
mod managed_cluster;
mod metrics;
mod notices;
mod observe;
mod priority;
mod reconcile;
mod requeue;
mod resource_requests;
mod slow_request;
mod standby;
mod status;

pub(crate) use cleanup::clusters_needing_cleanup;
pub use reconcile::run;

#[cfg(test)]
mod baseline;
