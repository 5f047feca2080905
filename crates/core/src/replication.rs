//! Replication rules: semi-sync membership, failure detection, elections, replica states and
//! routing to the primary.

pub(crate) mod binlog_truncation;
pub(crate) mod data_loss;
pub mod election;
pub mod primary_health;
pub mod replica_state;
pub mod routing;
pub mod semisync;
pub(crate) mod stale_volume;
pub(crate) mod unlogged_gtids;
pub(crate) mod uuid_renewal;
