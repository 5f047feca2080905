//! The MySQLCluster controller: an HA task and a resources task for each cluster.

pub(crate) mod adoption;
pub mod config_validation;
pub mod crd_check;
pub(crate) mod endpoints;
pub mod explain;
pub mod ha;
pub(crate) mod inactive_shards;
pub mod label_repair;
pub mod mysqld_states;
pub(crate) mod ordinal;
pub(crate) mod pod_diagnosis;
mod pvc_replacement;
pub(crate) mod pvc_usage;
pub mod record;
pub mod resources;
pub(crate) mod role_labels;
pub mod service_name_locks;
pub mod shard;
pub(crate) mod terminating_namespace;
mod unmanaged_status;
pub(crate) mod unreadable;
pub mod upgrade_check;
