//! Administrator requests: switchovers, manual fences, recovery approvals and adoption.

pub(crate) mod adoption;
pub mod annotations;
pub mod approval;
pub mod manual_fence;
pub(crate) mod restore;
pub mod switchover_request;
