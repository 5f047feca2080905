//! The contract between operator and agent: what an agent says about its
//! instance and what it may be ordered to do. JSON over HTTP/2, mutual TLS.
//!
//! An agent lives for months under newer operators, so: fields are only added,
//! every new field has a default, unknown fields are ignored. Never depends on
//! `core`, whose types must stay free to change; never does I/O.

pub mod archive_exit;
mod display;
mod fault;
pub mod layout;
pub mod operator_fault;
mod order;
mod peer;
mod state;
mod trial;

pub use fault::{
    FAULT_SECONDS_MAX, Fault, FaultReply, FaultRequest, Faults, Injection, PATH_FAULTS,
};
pub use operator_fault::OperatorFault;
pub use order::{
    Acknowledge, Act, Endpoint, Order, Outcome, Refusal, Reply, Stamp, instance_of, peer_name,
};
pub use peer::{Follows, Member, Question, Testimony, Topology};
pub use state::{
    AgentState, Alone, Archive, ArchiveListing, ArchiveReason, BinlogPosition, Disk, Drift, Exit,
    Flush, Frame, Job, JobKind, Mysqld, OnDisk, Receiver, RelayLog, Replication, SemiSyncSource,
    Server, Tail, Told, Undo, Undoing, Volume,
};

pub use trial::{Trial, Tried};

/// `GET`: a stream of JSON lines, one [`Frame`] each; full state first, then
/// every change, and a heartbeat at least each [`HEARTBEAT_MILLISECONDS`].
pub const PATH_WATCH: &str = "/v1/watch";
/// `POST` an [`Order`], answered by a [`Reply`].
pub const PATH_ORDER: &str = "/v1/order";
/// `POST` a [`Question`], answered by a [`Testimony`]; for instances of the same
/// cluster, not for operators.
pub const PATH_PEER: &str = "/v1/peer";
/// `POST` a [`Trial`], answered by [`Tried`]. An older agent has no such path.
pub const PATH_TRIAL: &str = "/v1/trial";
/// Longest silence on a healthy watch stream.
pub const HEARTBEAT_MILLISECONDS: u64 = 250;
/// Exit code of `katazuke agent mysql` where the image of mysqld has no client, as of
/// a shell; any other is the client's.
pub const NO_CLIENT: u8 = 127;
