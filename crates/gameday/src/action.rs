//! The side effects that the planner can request from the controller. Each fault names the exact
//! Pod or process it targets, so a retry cannot affect the replacement.

use std::fmt;

use api::{GameDayRunSpec, GameDayRunStatus, GameDayStatus};
use jiff::Timestamp;
use wire::{FaultInjection, OperatorFault};

#[derive(Debug, Clone, PartialEq)]
pub enum PlanStep {
    Done,
    /// Wait for a change, or until this time.
    Wait(Timestamp),
    /// Perform one action, then plan again. The controller waits a second before repeating an
    /// action, because its effect may not be visible yet.
    Execute(Action),
}

#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    CreateRun {
        /// The run's name. It is deterministic, so a retry creates no duplicate.
        name: String,
        spec: Box<GameDayRunSpec>,
    },
    /// Delete a finished run and its report.
    DeleteRun {
        name: String,
        /// The UID precondition.
        uid: String,
    },
    /// Compare-and-swap the GameDay status.
    UpdateGameDayStatus(Box<GameDayStatus>),
    /// Compare-and-swap the GameDayRun status. Faults are recorded here before injection.
    UpdateRunStatus(Box<GameDayRunStatus>),
    /// Add the finalizer, which keeps the run until its faults are reverted.
    AddFinalizer,
    /// Store the report, drop the test tables and remove the finalizer.
    Finalize,
    /// Start the test writer, which records acknowledged writes.
    StartWriter,
    /// Stop the test writer and compare acknowledged writes with the stored rows.
    VerifyWrites,
    DeletePod {
        /// The Pod's name.
        instance: String,
        /// The UID precondition.
        uid: String,
    },
    /// Evict a Pod, subject to its PodDisruptionBudget.
    EvictPod {
        /// The Pod's name.
        instance: String,
        /// The UID precondition.
        uid: String,
    },
    /// Inject a fault through an agent.
    InjectFault {
        instance: String,
        /// The fault and its preconditions.
        injection: FaultInjection,
    },
    /// Revert all faults that an agent has injected.
    RevertFaults {
        instance: String,
    },
    RequestOperatorFault(FaultInjection<OperatorFault>),
    /// Withdraw the operator fault request, which ends the fault.
    WithdrawOperatorFault,
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CreateRun { name, .. } => write!(f, "create run {name}"),
            Self::DeleteRun { name, .. } => write!(f, "delete run {name}"),
            Self::UpdateGameDayStatus(_) => f.write_str("update GameDay status"),
            Self::UpdateRunStatus(status) => {
                write!(f, "update run status (phase {})", status.phase)
            }
            Self::AddFinalizer => f.write_str("add finalizer"),
            Self::Finalize => f.write_str("finalize run"),
            Self::StartWriter => f.write_str("start test writer"),
            Self::VerifyWrites => f.write_str("verify writes"),
            Self::DeletePod { instance, uid } => write!(f, "delete Pod {instance} (UID {uid})"),
            Self::EvictPod { instance, uid } => write!(f, "evict Pod {instance} (UID {uid})"),
            Self::InjectFault { injection, .. } => write!(f, "inject fault {}", injection.id),
            Self::RevertFaults { instance } => write!(f, "revert faults on {instance}"),
            Self::RequestOperatorFault(injection) => {
                write!(f, "request operator fault {}", injection.id)
            }
            Self::WithdrawOperatorFault => f.write_str("withdraw operator fault"),
        }
    }
}
