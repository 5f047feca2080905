//! Reasons about scale-down, manual fences and removal from the semi-sync replica set.

use super::PvcReleaseBlocker;
use crate::record::Ordinal;

/// What must happen before an instance can be taken out of service (R5).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemovalWait {
    TooFewRemaining { remaining: usize, required: usize },
    OtherAckers { required: usize },
    OnlyCandidate,
    PrimaryUnreachable,
    PrimaryNotWritable,
    AccountsUnknown,
    AccountNotLocked,
    OthersCatchingUp,
    AckerRemoval,
    Timeout { seconds: u64 },
    Switchover,
    Successors { required: usize, available: usize },
}

/// The next step for an instance beyond `spec.replicas`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScaleDownStep {
    Waiting(RemovalWait),
    ManuallyFenced,
    Stopping,
    AwaitingAgent,
    ReleasingPvc,
    HoldingPvc(PvcReleaseBlocker),
}

/// An instance is being taken out of service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemovalReason {
    Acker(Ordinal, RemovalWait),
    ScaleDown(Ordinal, ScaleDownStep),
    ScaleDownDeferred(Vec<Ordinal>),
    FencePending(Ordinal, RemovalWait),
    FenceDeferred(Ordinal),
}
