//! Volume health and PVC lifecycle rules.

pub mod disk_space;
pub mod fsync_latency;
pub mod preparation;
pub mod replacement;
pub(crate) mod retention;
pub mod terminating_pvc;
