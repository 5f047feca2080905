//! The reasons and types of Kubernetes events.

use kube::runtime::events::EventType;

/// The `reason` of a Kubernetes event. The variant names are published, so they must not change.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr, strum::VariantArray,
)]
pub enum EventReason {
    /// The first primary was recorded.
    ClusterBootstrapped,
    ClusterHealthy,
    /// The primary is available, but the cluster is not fully healthy.
    ClusterDegraded,
    /// The primary is unreachable or missing.
    PrimarySuspected,
    /// A failover was recorded (fo-1).
    FailoverStarted,
    /// Enough semi-sync replicas are fenced that the old primary cannot confirm commits (fo-2).
    AckersFenced,
    /// A new primary was recorded (fo-5, so-4).
    PrimaryElected,
    /// The new primary was configured as the replication source (fo-6).
    PrimaryPromoted,
    /// The primary accepts writes.
    PrimaryOpened,
    /// The operator pinned the primary Service or created a fallback EndpointSlice for it.
    WritersLed,
    /// The old primary's mysqld was killed and stays stopped.
    PrimaryFenced,
    FailoverCompleted,
    /// The recorded primary is being restarted in place (re-1).
    ResumeStarted,
    /// A switchover was recorded (so-2).
    SwitchoverStarted,
    SwitchoverCompleted,
    SwitchoverRefused,
    /// A failover or switchover was aborted.
    TransitionAborted,
    /// An instance became a semi-sync replica.
    InstanceRejoined,
    /// An instance was removed from the semi-sync replicas.
    AckerRemoved,
    /// A Pod was created.
    InstanceCreated,
    /// A Pod was deleted.
    InstanceDeleted,
    /// An instance will be removed by a scale-down.
    InstanceLeaves,
    /// A manual fence took effect.
    InstanceFenced,
    /// A manual fence was removed.
    InstanceUnfenced,
    /// The requested instance cannot be fenced or does not exist.
    FenceRefused,
    /// An annotation with the operator's prefix is not recognized.
    AnnotationUnknown,
    /// An unused PVC was retained.
    VolumeKept,
    /// The protection label prevents a PVC from being deleted with its cluster.
    VolumeStillProtected,
    /// A larger size was requested for `spec.storage.autoExpand`.
    VolumeExpanding,
    /// A retained PVC is in use again.
    VolumeUsedAgain,
    /// A PVC was marked for deletion in the HA record.
    VolumeGivenUp,
    /// A PVC marked for deletion was deleted.
    VolumeDeleted,
    /// An instance's PVC is terminating. Its data will be lost when the Pod is deleted.
    VolumeBeingDeleted,
    InstanceCloning,
    InstanceCloned,
    /// An agent's background job failed.
    JobFailed,
    /// Unacknowledged transactions were saved and rolled back by a re-clone or relay log reset.
    TailArchived,
    /// Unacknowledged transactions were saved and rolled back by binlog truncation.
    TailTrimmed,
    /// An instance has a new archive of rolled-back transactions.
    TailKept,
    /// An archive of rolled-back transactions was removed.
    TailDropped,
    /// An instance has errant transactions that may have been acknowledged.
    ErrantUnproven,
    /// The primary committed empty transactions for errant GTIDs that changed no data.
    ErrantReconciled,
    /// An instance was marked because its data differs.
    RowsDiffer,
    /// A marked instance is moving to a new volume.
    RepairStarted,
    /// A marked instance was cloned from an unmarked one.
    RowsRepaired,
    /// A mark ended without a repair.
    DifferenceCleared,
    /// Too few semi-sync replicas can be fenced for a safe failover (fo-2).
    Blocked,
    /// No failover candidate has all the transactions of the others (fo-3).
    Diverged,
    /// The failover candidates lack acknowledged transactions (fo-3).
    AckedDataMissing,
    /// Acknowledged transactions may have been lost (docs/internals/clustering.md, section 11).
    AckedDataUncertain,
    /// An approval annotation was applied.
    ConsentHandled,
    /// An approval annotation does not match the cluster's state.
    ConsentRefused,
    /// The failover candidate cannot apply its relay log (fo-4).
    ApplierBroken,
    /// The HA record is older than one that an agent has seen (R4).
    StatusBehind,
    /// `status.ha` cannot be parsed.
    RecordUnreadable,
    /// A watched object cannot be deserialized.
    ObjectUnreadable,
    /// No operator leads the shard that the cluster's label names.
    ShardInactive,
    /// The `adopt-volumes` annotation is malformed or has no effect.
    AdoptionRefused,
    /// Commits are waiting for semi-sync replicas or the primary's disk.
    WritesWaiting,
    /// The primary's volume is full.
    DiskFull,
    /// Commits continue without enough semi-sync replicas, as the spec allows.
    Unprotected,
    DurabilityChanged,
    /// The promotion of a standby was recorded.
    StandbyPromoted,
    /// The demotion of a cluster to a standby was recorded.
    ClusterDemoted,
    /// A comparison found that a standby differs from its source.
    SourceDiffers,
    /// The primary serves reads while writes are still disabled.
    ReadsLetThrough,
    /// An agent rejected a command.
    OrderRefused,
    /// An agent command or API request failed.
    ActionFailed,
    /// Another field manager owns a field that the operator needs to set.
    FieldConflict,
    /// The operator forced ownership of a safety-critical field.
    FieldTaken,
    /// The operator reverted a change to a field that no other manager owns.
    FieldPutBack,
    /// A Secret had an address that was generated in another namespace.
    AddressCorrected,
    /// An object is being updated in a loop.
    ReconcileUnstable,
    /// The operator reverted a change to an enforced MySQL variable.
    SettingPutBack,
    /// The spec is invalid.
    SpecRefused,
    /// A configuration change is being applied without validation by mysqld.
    SettingsNotTried,
    /// A restart, upgrade or volume replacement waits for the maintenance window.
    MaintenancePostponed,
    /// It starts, in the window or on request.
    MaintenanceStarted,
    /// `spec.maxDrainWait` has elapsed, although an eviction would still cause harm.
    DrainWaitExpired,
    /// Client sessions that blocked a replica's applier were ended.
    ApplierUnblocked,
    /// The spec refers to an object that does not exist.
    ReferenceMissing,
    /// Reconciling the owned objects failed.
    ReconcileFailed,
    CertificateRenewed,
    /// A step in the replacement of the cluster's CA.
    CaRotation,
    /// A missing owned object was recreated.
    ObjectCreated,
    /// An owned object that is no longer needed was deleted.
    ObjectDeleted,
    /// A Pod cannot start.
    InstanceTrouble,
    /// An agent resumed the primary without an operator (docs/internals/clustering.md, section 12).
    PrimaryResumedAlone,
    /// An entry was added to `status.warnings`. Normally published under the warning's own reason.
    ClusterWarning,
    /// An agent corrected a problem. Normally published under the repair's own reason.
    InstanceRepaired,
    /// The operator created a MySQLBackup.
    BackupScheduled,
    /// A backup Job was created.
    BackupStarted,
    /// A backup Job was deleted before it finished, and will run again.
    BackupPostponed,
    /// A backup is in the store.
    BackupSucceeded,
    ArchivingResumed,
    /// The store has no earlier cluster to restore, so the cluster starts empty.
    NoPredecessor,
    /// The first restore Job was created.
    RestoreStarted,
    /// The cluster was initialized with the restored data.
    RestoreSucceeded,
    /// The operator created a MySQLBackup because the archive is interrupted.
    BackupNeeded,
    BackupFailed,
    /// A backup is in the store, but its test restore failed.
    BackupVerificationFailed,
    /// Scheduled backups are not being taken.
    BackupMissed,
    /// The store has objects that none of the cluster's keys decrypts.
    EncryptionKeyMissing,
    /// Binlog archiving has been failing for a minute.
    ArchivingFailed,
    /// A restore Job failed or cannot start.
    RestoreFailed,
    /// The restored data needs attention.
    RestoreWarning,
    /// A MySQLUser's connection Secret has a new password.
    PasswordRotated,
    /// A MySQLDatabase or MySQLUser has a problem. Published with the condition's reason.
    NotReady,
    /// A MySQLDatabase or MySQLUser was deleted, but its object in MySQL was not dropped.
    DropSkipped,
}

impl EventReason {
    /// The `type` field of the Event.
    pub fn event_type(self) -> EventType {
        match self {
            Self::ClusterBootstrapped
            | Self::ClusterHealthy
            | Self::AckersFenced
            | Self::PrimaryElected
            | Self::PrimaryPromoted
            | Self::PrimaryOpened
            | Self::FailoverCompleted
            | Self::SwitchoverStarted
            | Self::SwitchoverCompleted
            | Self::InstanceRejoined
            | Self::AckerRemoved
            | Self::InstanceCreated
            | Self::InstanceDeleted
            | Self::InstanceLeaves
            | Self::InstanceFenced
            | Self::InstanceUnfenced
            | Self::VolumeKept
            | Self::VolumeExpanding
            | Self::VolumeUsedAgain
            | Self::VolumeGivenUp
            | Self::VolumeDeleted
            | Self::InstanceCloning
            | Self::InstanceCloned
            | Self::RepairStarted
            | Self::RowsRepaired
            | Self::DifferenceCleared
            | Self::CertificateRenewed
            | Self::CaRotation
            | Self::DurabilityChanged
            | Self::MaintenancePostponed
            | Self::MaintenanceStarted
            | Self::StandbyPromoted
            | Self::ClusterDemoted
            | Self::ErrantReconciled
            | Self::TailKept
            | Self::TailDropped
            | Self::ObjectCreated
            | Self::BackupScheduled
            | Self::BackupStarted
            | Self::BackupPostponed
            | Self::BackupSucceeded
            | Self::ArchivingResumed
            | Self::NoPredecessor
            | Self::RestoreStarted
            | Self::RestoreSucceeded
            | Self::PasswordRotated
            | Self::ObjectDeleted => EventType::Normal,
            Self::PrimarySuspected
            | Self::WritersLed
            | Self::VolumeBeingDeleted
            | Self::VolumeStillProtected
            | Self::ClusterDegraded
            | Self::FailoverStarted
            | Self::ResumeStarted
            | Self::PrimaryFenced
            | Self::SwitchoverRefused
            | Self::TransitionAborted
            | Self::JobFailed
            | Self::TailArchived
            | Self::TailTrimmed
            | Self::ErrantUnproven
            | Self::RowsDiffer
            | Self::Blocked
            | Self::Diverged
            | Self::AckedDataMissing
            | Self::AckedDataUncertain
            | Self::ConsentHandled
            | Self::ConsentRefused
            | Self::FenceRefused
            | Self::AnnotationUnknown
            | Self::ApplierBroken
            | Self::SourceDiffers
            | Self::StatusBehind
            | Self::RecordUnreadable
            | Self::ObjectUnreadable
            | Self::ShardInactive
            | Self::AdoptionRefused
            | Self::WritesWaiting
            | Self::DiskFull
            | Self::Unprotected
            | Self::ReadsLetThrough
            | Self::OrderRefused
            | Self::ActionFailed
            | Self::FieldConflict
            | Self::FieldTaken
            | Self::FieldPutBack
            | Self::AddressCorrected
            | Self::ReconcileUnstable
            | Self::SettingPutBack
            | Self::SpecRefused
            | Self::SettingsNotTried
            | Self::ReferenceMissing
            | Self::ReconcileFailed
            | Self::InstanceTrouble
            | Self::ClusterWarning
            | Self::InstanceRepaired
            | Self::BackupNeeded
            | Self::BackupFailed
            | Self::BackupVerificationFailed
            | Self::BackupMissed
            | Self::EncryptionKeyMissing
            | Self::ArchivingFailed
            | Self::RestoreFailed
            | Self::RestoreWarning
            | Self::NotReady
            | Self::DropSkipped
            | Self::DrainWaitExpired
            | Self::ApplierUnblocked
            | Self::PrimaryResumedAlone => EventType::Warning,
        }
    }

    /// The `reason` field of the Event.
    pub fn name(self) -> &'static str {
        self.into()
    }
}
