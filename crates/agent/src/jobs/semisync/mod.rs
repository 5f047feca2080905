//! Monitors semi-synchronous replication and protects its durability guarantees.

pub(crate) mod ack_receiver;
pub(crate) mod external_replicas;
pub(crate) mod stall;
pub(crate) mod unblock;
