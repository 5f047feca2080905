//! The planner's inputs. If observation fails, the planner is not called. An unreachable agent is
//! represented explicitly and is not assumed to be free of faults.

use api::{GameDayRunSpec, GameDayRunStatus, Invariant, WriteSeries, WriteStatistics};
use jiff::{SignedDuration, Timestamp};
use wire::FaultStatus;

#[derive(Debug, Clone, PartialEq)]
pub struct Observed {
    pub now: Timestamp,
    pub run: ObservedRun,
    pub permissions: GameDayPermissions,
    /// The namespace is being deleted, which removes its Pods and their faults.
    pub is_namespace_terminating: bool,
    pub cluster: Option<ObservedCluster>,
    /// The operator, modeled as an instance, if it allows faults from this cluster's game days.
    pub operator: Option<ObservedInstance>,
    /// This run's operator fault request has not been withdrawn.
    pub is_operator_fault_requested: bool,
    /// An operator holds the Lease. Otherwise nothing is repaired and the cluster status is stale.
    pub has_operator_leader: bool,
    /// Other runs with a drill in progress, in any cluster.
    pub concurrent_runs: Vec<ConcurrentRun>,
    pub writer: WriterStatus,
    /// The name of a run on the same cluster that must finish first.
    pub preceding_run: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConcurrentRun {
    /// `namespace/name`.
    pub run: String,
    /// The drill targets the operator, which all clusters depend on.
    pub targets_operator: bool,
}

#[derive(Debug, Clone, PartialEq)]
pub struct ObservedRun {
    pub namespace: String,
    /// The run's UID, which prefixes its fault IDs.
    pub uid: String,
    /// The creation timestamp, or `None` for a dry run.
    pub created: Option<Timestamp>,
    pub spec: GameDayRunSpec,
    pub status: GameDayRunStatus,
    /// The run has a deletion timestamp.
    pub is_deleted: bool,
    pub has_finalizer: bool,
}

/// The global kill switch and the opt-ins of the operator, namespace and cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GameDayPermissions {
    /// The kill switch is not set.
    pub globally_enabled: bool,
    pub in_namespace: NamespaceOptIn,
    /// The highest blast class the cluster allows. It is 0 if the cluster or the operator has game
    /// days disabled.
    pub blast_class_max: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NamespaceOptIn {
    /// The label and RBAC permissions are present.
    Allowed,
    MissingLabel,
    /// RBAC permissions are missing, and possibly the label too.
    MissingRbac,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedCluster {
    pub uid: String,
    /// `metadata.generation`.
    pub generation: i64,
    pub mode: ClusterMode,
    /// `spec.failover.silenceSeconds`.
    pub detection_timeout: SignedDuration,
    /// `status.situation`.
    pub situation: String,
    /// `status.why`.
    pub message: String,
    /// Whether the Ready condition is True for the current generation.
    pub is_ready: bool,
    pub primary: Option<String>,
    /// Increases with every change of primary.
    pub epoch: u64,
    /// A failover or switchover is in progress.
    pub is_primary_changing: bool,
    /// `status.disruption.message`, also after `spec.maxDrainWait` has elapsed.
    pub disruption_blocker: Option<String>,
    /// The application credentials differ from those the test writer uses.
    pub is_account_changed: bool,
    /// The requested size of each volume.
    pub volume_bytes: u64,
    /// The desired instances.
    pub instances: Vec<ObservedInstance>,
    /// Instances being scaled down whose faults are not confirmed as reverted.
    pub scaling_down: Vec<ObservedInstance>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ClusterMode {
    #[default]
    Running,
    /// `spec.paused`: the operator makes no changes.
    Paused,
    /// `spec.offline`: the instances are stopped.
    Offline,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedInstance {
    /// The name of the instance and its Pod.
    pub name: String,
    pub pod: Option<ObservedPod>,
    pub agent: AgentFaultStatus,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedPod {
    pub uid: String,
    /// The Pod has a deletion timestamp.
    pub is_deleted: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AgentFaultStatus {
    /// The agent did not respond, or was not polled.
    Unreachable,
    Reachable(FaultStatus),
}

/// The state of the test writer, which records acknowledged writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriterStatus {
    /// No writer or write history exists.
    Absent,
    /// Creating the test tables, with the last error if any.
    Starting(Option<String>),
    /// Writing, or verifying the writes.
    Running(WriteStats),
    /// Stopped, with verification complete.
    Verified(VerificationResult),
}

/// The result of comparing acknowledged writes with the stored rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerificationResult {
    /// Totals for the whole run.
    pub writes: WriteStatistics,
    /// `None` if no write completed.
    pub series: Option<Box<WriteSeries>>,
    pub invariants: Vec<Invariant>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WriteStats {
    pub last_acknowledged: Option<Timestamp>,
    /// Totals since the latest drill started, or of all writes before the first drill.
    pub writes: WriteStatistics,
    /// The end of the longest write gap in that period.
    pub available_again: Option<Timestamp>,
}

impl Observed {
    /// All current and potential fault targets, including the operator.
    pub(crate) fn instances(&self) -> impl Iterator<Item = &ObservedInstance> {
        let instances = self.cluster.iter().flat_map(|it| &it.instances);
        let scaling_down = self.cluster.iter().flat_map(|it| &it.scaling_down);
        // A removed instance's faults end with its Pod, which is not recreated.
        let scaling_down = scaling_down.filter(|instance| instance.pod.is_some());
        instances.chain(scaling_down).chain(&self.operator)
    }

    pub(crate) fn instance(&self, name: &str) -> Option<&ObservedInstance> {
        self.instances().find(|instance| instance.name == name)
    }
}
