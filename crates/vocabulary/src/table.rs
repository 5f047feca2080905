//! The table of all reasons, in the order of docs/reference/reasons.md.
//!
//! An entry has one line of Markdown, with the meaning and then the action if there is one. Its
//! variants follow, with their [`Level`] and optionally their [`Runbook`] and [`Outlook`]. The
//! variants are published under their own names, so they must not be renamed.
//!
//! A name in quotes adds no variant. It is a condition type, a phase, an annotation, or a reason
//! that has its variant in another section.

use crate::{Entry, Level, Outlook, Runbook, Section};

reasons! {
    /// While `Ready` is False or Unknown, its reason is one of these, a reason of [`Reconciled`](#reconciled), or `LoginsFailing`.
    "Ready" {
        /// The cluster is available, the spec is rolled out, and logins do not fail. The condition can stay True after a replica fails, and does not cover backups.
        "Ready";
        /// The primary serves clients, and every instance has joined.
        Serving: Ok;
        /// Clients cannot write. Look up the cluster's [situation](#situations-of-a-cluster).
        NotServing: Warning, outlook Working;
        /// A replica is starting or being cloned. Wait, unless the message reports an error.
        InstancesJoining: Notice, outlook Working;
        /// A [rolling restart](../guide/upgrade.md#rolling-restarts) or a volume replacement is applying the spec. The message says what it waits for.
        RollingOut: Notice, outlook Working;
        /// The promotion of a standby is requested, but has not finished. [Remove the obstacle](../guide/migrate.md#if-the-promotion-is-postponed) that the message names.
        PromotionPending: Warning;
        /// A demotion is requested, but the other cluster has not taken over yet. Remove the obstacle in `status.why`, or [cancel the move](../guide/regions.md#cancel-a-move).
        DemotionPending: Warning;
        /// The cluster and its source both accept writes, so their data diverges. [Demote one](../runbooks/KatazukeTwoWriters.md).
        TwoWriters: Critical, runbook TwoWriters, outlook Lasting;
        /// No operator has reconciled the resource. Check the operator's Pods and its `KATAZUKE_WATCH_NAMESPACE`.
        Unseen: Warning, runbook OperatorNotLeading;
        /// No operator leads the cluster's [shard](../guide/fleet.md#shards). MySQL keeps running without failover. Start that operator, or correct the label.
        ShardInactive: Warning;
        /// The operator cannot parse a value in the resource. MySQL keeps running without failover. Correct the value with `kubectl edit`.
        ObjectUnreadable: Warning;
    }

    /// `status.situation` summarizes the cluster, and `status.why` explains it. Situations are also reasons of `Healthy` and `Available`, and several are Events. A situation that is a Warning becomes Critical while the cluster is not `Available`.
    "Situations of a cluster" {
        /// No instance needs attention. The condition of this name is True only in this situation.
        Healthy: Ok;
        /// The primary serves, but something else is wrong. Read `status.why` and the [instances' situations](#situations-of-an-instance).
        Degraded: Warning;
        /// The operator initializes the first instance and clones the others. If `status.why` reports an error, [correct the manifest](../guide/storage.md#correct-a-new-cluster).
        Bootstrapping: Warning;
        /// The primary failed, or lost all its replicas while commits wait. The operator promotes a replica that has every acknowledged transaction.
        FailingOver, Promoting: Warning;
        /// A request, a rolling restart or a Pod deletion is moving the primary.
        SwitchingOver: Warning;
        /// The primary restarts in place. Writes resume when enough replicas have caught up.
        Resuming, Opening: Warning;
        /// Commits are blocked by missing replicas, full relay logs or a slow disk. [Restore the replicas, or find the other cause](../runbooks/KatazukeWritesUnavailable.md).
        WritesWaiting: Warning, outlook Stuck;
        /// Too few replicas remain, and `spec.durability.whenShort` is `Continue`. Commits have no second copy, and failover is off. Restore the replicas.
        Unprotected: Warning, runbook NotDurable;
        /// A volume is full. The primary switches over to a replica with space; without one, only reads work. [Expand the volumes](../guide/storage.md#expand-volumes).
        DiskFull: Warning, runbook DiskNearlyFull, outlook Stuck;
        /// The operator cannot reach the primary's agent, but has no evidence that MySQL failed, so it does not fail over. [Check the network](../runbooks/KatazukePrimaryUnclear.md).
        PrimaryUnclear: Warning, runbook PrimaryUnclear, outlook Stuck;
        /// The primary is lost, and too few replicas are reachable for a safe failover. [Restore the missing instances](../guide/failure-modes.md#blocked).
        Blocked: Warning, runbook DecisionNeeded, outlook Stuck;
        /// The reachable instances lack committed transactions. [Restore an instance that has them](../guide/failure-modes.md#ackeddatamissing).
        AckedDataMissing: Warning, runbook DecisionNeeded, outlook Lasting;
        /// The primary's data is gone, and the replicas may have lost committed transactions. [Recover manually](../guide/failure-modes.md#ackeddatauncertain).
        AckedDataUncertain: Warning, runbook DecisionNeeded, outlook Lasting;
        /// Two candidates for primary each have transactions that the other lacks. [Choose one](../guide/failure-modes.md#diverged).
        Diverged: Warning, runbook DecisionNeeded, outlook Lasting;
        /// The instance with all acknowledged transactions cannot apply them or cannot start. [Correct the MySQL error](../guide/failure-modes.md#applierbroken).
        ApplierBroken: Warning, runbook DecisionNeeded, outlook Lasting;
        /// The HA record, `status.ha`, is outdated. MySQL keeps running without failover. [Restore or rebuild the record](../guide/failure-modes.md#statusbehind).
        StatusBehind: Warning, runbook RecordUnusable, outlook Stuck;
        /// The HA record is damaged, so the operator does not act. [Restore a saved copy](../guide/failure-modes.md#statusbehind).
        RecordUnreadable: Warning, runbook RecordUnusable, outlook Lasting;
        /// `spec.paused` suspends the operator. To continue, set it to `false`.
        Paused: Notice, runbook PauseForgotten;
        /// `spec.offline` stops the instances. To continue, set it to `false`.
        Offline: Notice;
        /// The cluster is being deleted. If this persists, check the [deletion protection](../guide/deletion.md#protection).
        Deleting: Notice;
    }

    /// Each entry of `status.instances` has a situation and a message. The operator resolves those without an action by itself.
    "Situations of an instance" {
        /// The instance is the primary and serves clients.
        Primary: Ok;
        /// The primary runs, but does not serve clients yet.
        PrimaryClosed: Notice;
        /// The instance is a semi-sync replica, which acknowledges commits. This is a replica's normal state.
        Acker: Ok;
        /// The replica is catching up, is ready to become a semi-sync replica, or is becoming one.
        CatchingUp, Replica, Joining: Notice;
        /// The replica restarted or has a new server UUID, so its semi-sync membership is being renewed.
        Reincarnated: Notice;
        /// The instance does not replicate from the primary yet.
        Detached: Notice;
        /// mysqld is starting, or stays stopped until its GTIDs have been checked.
        Starting, Gated: Notice;
        /// A temporary operation, such as a clone, is running.
        Busy: Notice;
        /// The instance needs a clone, because it has no data.
        Empty: Notice;
        /// The instance needs a clone, because the primary purged binary logs that it needs.
        BeyondBinlogs: Warning, outlook Stuck;
        /// The Pod does not exist, or its agent does not answer. Restore its node, or [replace the instance](../guide/failure-modes.md#a-node-or-zone-does-not-return).
        NoPod, Unreachable: Warning;
        /// The Pod cannot start. Correct the Pod, or [replace the instance](../guide/failure-modes.md#a-node-or-zone-does-not-return).
        PodTrouble: Warning, outlook Stuck;
        /// mysqld fails to start. [Correct the error in the message](../guide/troubleshoot.md#mysqld-does-not-start).
        StartFails: Warning, outlook Stuck;
        /// The primary's mysqld is unresponsive, or its data is lost. The operator fails over if that is safe.
        Stuck, DataGone: Warning;
        /// The agent cannot read the data on the volume. Repair the disk, or [replace the volume](../guide/storage.md#replace-a-volume).
        VolumeUnreadable: Warning, outlook Stuck;
        /// The replica acknowledges transactions, but applies none. Temporary errors are retried. [Correct the cause](../guide/failure-modes.md#a-replica-stops-applying).
        ApplierStopped: Warning, outlook Stuck;
        /// The operator discards the damaged relay logs and fetches them again. Check the disk.
        RelayLogsDamaged: Warning, outlook Stuck;
        /// A replication filter skipped rows, so the instance needs a new clone. Rebuild it if the message asks. Filter only on external replicas.
        LacksRows: Warning, outlook Stuck;
        /// The instance has transactions that the primary lacks and no client saw commit. They are saved and rolled back.
        Errant: Warning, outlook Stuck;
        /// The instance has transactions that the primary lacks, and a client may have seen them commit. It stays offline. [Inspect and discard them](../guide/failure-modes.md#errantunproven).
        ErrantUnproven: Warning, runbook ErrantTransactions, outlook Stuck;
        /// mysqld is about to be killed, because it runs on a former primary or is unexpectedly writable.
        OldPrimaryAlive, TakesWrites: Warning;
        /// The instance is stopping, or is stopped, for a [manual fence](../guide/scale.md#fence-an-instance). Unfence it when you have finished.
        Leaving, Fenced: Notice;
    }

    "Availability and durability" {
        /// The primary Service leads to a primary that serves clients.
        "Available";
        /// The primary accepts writes, or serves the reads of a standby.
        PrimaryServes, Standby: Ok;
        /// The primary serves only reads while it waits for semi-sync replicas. Restore the replicas.
        ReadsOnly: Warning;
        /// The cluster is read-only and waits for its source to accept writes, so neither may be writable. [Finish or cancel the move](../guide/regions.md).
        Demoted: Warning;
        /// Commits have the number of copies expected for the cluster's size.
        "Durable", Acknowledged: Ok;
        /// The only instance has the only copy of the data, and no failover is possible.
        SingleInstance: Ok;
        /// Commits have fewer copies than expected. Restore the replicas, or wait for new ones to join.
        TooFewAcknowledgements: Warning;
        /// A changed setting, a filter or an import without binary logging puts commits at risk. Follow the message.
        DurabilityDegraded: Warning;
        /// A PVC in use was deleted, and its data will be lost with its Pod. See [a PVC was deleted](../guide/failure-modes.md#a-pvc-was-deleted).
        VolumeBeingDeleted: Warning;
        /// Enough replicas are reachable for a failover without loss.
        "FailoverPossible", Provable: Ok;
        /// A failover now could not be proven safe. Restore the replicas that the message names.
        NotProvable: Warning;
        /// The creation of the cluster advances. The condition disappears afterward. Its reason `Blocked` means that the message reports an obstacle.
        "Progressing";
        /// The first instance is being created, or it serves while the replicas join.
        Creating, AddingReplicas: Ok;
        /// The creation, or a backup or restore Job, has stopped making progress. Check the Pods, volumes and store.
        Stalled: Warning;
    }

    "Logins" {
        /// The application account [can log in](../guide/applications.md#the-login-check) to the primary and run a statement. A standby lacks this condition.
        "LoginsSucceed", LoginSucceeded: Ok;
        /// MySQL refuses the application's new sessions. Correct the named setting or limit.
        LoginsFailing: Critical, runbook LoginsFailing, outlook Lasting;
        /// A setting or limit makes MySQL refuse new sessions. Correct it.
        LoginsRefused: Warning, runbook LoginsFailing;
        /// No primary accepts writes, or it has only just begun to.
        NotChecked: Ok;
        /// The agent cannot test the account, for example because it requires a client certificate.
        CannotCheck: Ok;
    }

    /// The message of `UpToDate` names what differs in the Pods. While a changed spec is not applied, its reason is one of [`Reconciled`](#reconciled).
    "UpToDate" {
        /// Every Pod has the current spec and the operator's agent.
        UpToDate: Ok;
        /// A [rolling restart](../guide/upgrade.md#rolling-restarts) applies a changed spec or a new agent.
        RolloutRunning: Ok;
        /// The rolling restart [waits for its turn](../guide/fleet.md#the-pace-of-restarts). If the spec has changed, `Reconciled` is Unknown meanwhile.
        RolloutQueued: Notice, outlook Working;
        /// The rolling restart waits for the [maintenance window](../guide/upgrade.md#maintenance-windows).
        WaitingForWindow: Ok;
        /// The cluster has old agents and no maintenance window. [Update them](../guide/upgrade.md#upgrade-the-agents).
        AgentsOutdated: Notice;
        /// A new agent or MySQL image failed to start in the named cluster, so no other gets it. [Remove the cause](../guide/fleet.md#if-a-rollout-stops).
        RolloutStopped: Warning, outlook Lasting;
    }

    /// While `Reconciled` is False, `Ready` is False too.
    "Reconciled" {
        /// The Services, Secrets, configuration and PVCs match the spec.
        Reconciled, AsWanted: Ok;
        /// The spec is invalid, exceeds a quota, or has settings that mysqld rejects. Correct the named field, or raise the quota.
        SpecRefused: Warning, outlook Lasting;
        /// A changed image has not passed its check yet. Wait, unless the message reports an error.
        ImageCheckPending: Warning;
        /// The new MySQL version would break the listed objects, or they could not be checked. [Correct them, or force the upgrade](../guide/upgrade.md#schemas-and-accounts).
        UpgradeHeld: Warning;
        /// The cluster runs neither MySQL 8.4 nor 9.7. [Move to a supported series](../guide/upgrade.md#leave-an-unsupported-series).
        UnsupportedMySQLSeries: Warning;
        /// The API server, an admission policy or another field manager blocks an update. New settings wait for their ConfigMap, and a newly exposed Service for those settings. Allow any update that is blocked.
        ApiRefused, SettingsWait: Warning;
        /// An object that the cluster needs has another owner. For example, clusters `shop` and `shop-primary` both need Service `shop-primary`. Create the cluster under another name.
        NameTaken: Warning, outlook Lasting;
        /// The Secrets that the spec refers to exist.
        "ReferencesResolved", AllFound: Ok;
        /// An object that the spec refers to does not exist. Create it.
        SecretMissing, ReferenceMissing: Warning;
        /// A Secret lacks a key or has an unusable value. Correct the named Secret.
        SecretIncomplete, SecretUnusable, SourceSecretInvalid: Warning;
        /// The operator could not issue a certificate. Check the CA Secret and the clock.
        CertificateFailed: Warning;
        /// The cluster's CA has expired. Existing connections continue. [Replace the CA](../runbooks/KatazukeCertificateEnding.md).
        AuthorityExpired: Warning;
        /// The certificate in `spec.tls.secretName` is missing or fails verification, so the previous one stays in use. [Correct it](../guide/tls.md#use-your-own-certificate).
        ServerCertificateInvalid: Warning;
        /// Your certificate is used two to three minutes after its CA was distributed. Make clients trust that CA by then.
        ServerCertificatePending: Warning;
        /// The StorageClass or a quota rejects the size. The rest of the spec still applies. Allow the size, or revert it.
        VolumeCannotGrow: Warning;
        /// A repair or volume replacement waits for its new PVC, while the instance keeps running. Provide the named volume, node or quota.
        NewVolumePending: Warning;
        /// A volume replacement waits for its StorageClass. Correct the name, or create the class.
        StorageClassMissing: Warning;
        /// The operator may not read the StorageClass of a volume replacement. Check the name, then bind a PVC of that class.
        StorageClassUnknown: Warning;
        /// PVCs are larger than the spec says, or have another class. The condition stays True. Correct the spec, or [replace the volumes](../guide/storage.md#change-the-class-or-shrink-volumes).
        VolumesLarger, VolumeClassDiffers: Notice;
        /// A PVC is terminating. See [a PVC was deleted](../guide/failure-modes.md#a-pvc-was-deleted).
        ClaimDeleted: Warning;
    }

    /// See [field ownership](field-ownership.md).
    "Other controllers" {
        /// Another field manager owns a field that the operator needs, and the operator left it alone. Remove the field from the other manager's configuration.
        FieldConflict, Yielded: Warning;
        /// No other field manager owns such a field.
        NoConflict: Ok;
        /// An object is updated in a loop, so its updates are rate limited. Stop the other writer.
        ReconcileUnstable, WrittenTooOften: Warning;
        /// No object is updated in a loop.
        Stable: Ok;
        /// The operator took over a safety-critical field, or reverted a change to a field or to an enforced MySQL variable. Use the spec's field, if one exists.
        FieldTaken, FieldPutBack, SettingPutBack: Warning;
    }

    "Volume expansion and drains" {
        /// Nothing is known to prevent [automatic expansion](../guide/storage.md#expand-automatically). The condition exists only with `autoExpand`.
        "VolumesCanGrow", NoKnownObstacle: Ok;
        /// A volume has reached both `maxSize` and the threshold. Raise the maximum, or delete data.
        VolumeLimitReached: Warning;
        /// The StorageClass, a ResourceQuota or a LimitRange rejects the next size. Allow it.
        VolumeExpansionRejected: Warning;
        /// The storage driver reports an error, or has not finished in ten minutes. Read the PVC's Events.
        VolumeResizeStuck: Warning;
        /// The file system has not grown in ten minutes. If the driver cannot expand it online, run `kubectl katazuke restart`.
        VolumeResizeNeedsRestart: Warning;
        /// The file system is over twice as large as the PVC, as with NFS or host paths, so its usage is ignored.
        VolumeUsageUnknown: Warning;
        /// [Node drains](../guide/platforms.md#node-drains) wait for an instance to return, for replicas to catch up, or for a topology change to end. `status.disruption` has these reasons.
        InstanceUnavailable, ReplicaBehind, TopologyChanging: Notice;
        /// Drains wait until an instance has its copy of the data, or a backup or another cluster has cloned it.
        CopyInProgress, DonorInUse: Notice;
        /// After a [binary log filter](../guide/configure.md#binary-log-filters), drains wait until a comparison finds all instances equal.
        FilteredWrites: Notice;
        /// `spec.maxDrainWait` has elapsed, so evictions are allowed although they still cause harm.
        DrainWaitExpired: Warning;
    }

    "Comparisons" {
        /// A recent [comparison](../guide/consistency.md) found the same data on all instances.
        "InstancesEqual", Equal: Ok;
        /// An instance's data differs. Wait for the [repair](../guide/consistency.md#repair), or make the decision that the message asks for.
        RowsDiffer: Warning, runbook InstancesDiffer;
        /// A comparison is advancing, or an instance was not part of the last one.
        Comparing, NotCompared: Ok;
        /// The objects in the message could not be compared, for example because they do not use InnoDB.
        Incomplete: Notice, runbook InstancesNotCompared;
        /// The last comparison ended more than two intervals, and at least a day, ago. [Compare now](../guide/consistency.md#compare-now).
        "Overdue";
        /// Automatic comparisons are off, or no primary is available to compare.
        Disabled, NoPrimary: Ok;
        /// The instances have different non-unique indexes. [Correct the index](../guide/consistency.md#correct-an-index).
        IndexesDiffer: Warning;
        /// An instance that differs is moving to a new volume, has been re-cloned, or no longer needs a repair.
        RepairStarted, RowsRepaired, DifferenceCleared: Ok;
    }

    /// `status.backupState` is `OK`, `Unknown` or one of these reasons. A MySQLBackup uses the same reasons.
    "Backups and archiving" {
        /// The binary logs are being [archived](../guide/backup.md), which point-in-time recovery needs.
        Archiving: Ok;
        /// The last backup succeeded, and none is overdue.
        "BackedUp", BackupSucceeded: Ok;
        /// The last test restore succeeded.
        "Verified", VerificationPassed: Ok;
        /// No test restore has run yet.
        NotVerified: Ok;
        /// The condition of a MySQLBackup that says whether the backup is in the store.
        "Complete";
        /// The phases of a MySQLBackup or a restore. A backup that succeeded may still have failed its verification.
        "Pending", "Failed", Running, Succeeded: Ok;
        /// The results of a backup's test restore. It is skipped if none was due.
        "Passed", "Failed", "Skipped";
        /// A backup Job starts, clones an instance, uploads the copy, tests it, and deletes expired backups.
        "Starting", Cloning, Uploading, Verifying, Pruning: Ok;
        /// A backup waits for the clone of an instance, a writable primary, an earlier backup, or archiving.
        "InstanceCloning", "NoPrimary", Queued, NotArchiving: Ok;
        /// Archiving waits for a writable primary.
        NotStarted, NoWritablePrimary: Notice;
        /// Nothing can be restored until `spec.backup` is set and the first backup completes.
        NoBackup: Notice;
        /// The current data is not restorable until a new backup completes, which the operator starts.
        BackupNeeded: Warning, runbook BackupNeeded;
        /// A backup is needed because binary logs were purged before they were archived, or the cluster continued without some archived transactions.
        ArchiveGap, HistoryForked: Warning;
        /// A backup is needed because MySQL was upgraded, or the newest backup came from an instance whose data differs.
        VersionChanged, DonorDiffers: Warning;
        /// The operator started this backup on schedule, or early because of a long replay, `afterLogSize` or a new key.
        Schedule, LongReplay, LogSize, EncryptionKeyChanged: Ok;
        /// The last backup failed. Correct the cause in the message.
        BackupFailed: Warning;
        /// Scheduled backups are not being taken. Check `Archiving` and any pending MySQLBackup.
        Overdue, BackupMissed: Warning;
        /// The schedule, or another option of a backup or restore, is invalid. Correct the spec.
        InvalidSchedule, InvalidOption: Warning;
        /// The cluster has no backup store. Set `spec.backup`.
        NotConfigured: Notice;
        /// The MySQLCluster that the resource names does not exist. Correct the name.
        ClusterNotFound: Warning;
        /// The CRDs or RBAC rules for backups are missing. Upgrade the Helm release, or apply all of `deploy/`.
        NotInstalled: Warning;
        /// The archiver's Pod does not run or answer. Correct the cause in the message.
        ArchiverUnavailable: Warning;
        /// The archive lacks recent transactions of the primary or of a new backup. Check the archiver's log and the store's throughput.
        Lagging, ArchiveBehind: Warning;
        /// The primary lacks archived transactions. After a forced failover, archiving resumes with the next write.
        PrimaryBehindArchive: Warning;
        /// A transaction on the server differs from the archived one with its GTID. Change `spec.backup.store.url` to start a new archive.
        GtidReused: Warning;
        /// `gtid_executed` has too many intervals. Fill its gaps with empty transactions.
        GtidSetTooLarge: Warning;
        /// Another archiver or backup Job writes to this cluster's part of the store. If this recurs, stop the other one.
        SegmentConflict, BackupSuperseded: Warning;
        /// The store refuses the credentials or is unreachable. Archiving catches up if the binary logs still exist. Correct the Secret, URL or network.
        StoreAccessDenied, StoreUnavailable: Warning;
        /// The store has no space. Enlarge it, or lower `keepFor` and take a backup.
        StoreFull: Warning;
        /// The store lacks conditional writes or the configured encryption. Use [another store](../guide/backup.md#stores).
        StoreUnsupported: Warning;
        /// The bucket keeps deleted backups as versions. Add a lifecycle rule that deletes noncurrent versions.
        StoreVersioned: Warning;
        /// An object in the store is damaged or missing. Recover it. Otherwise take a new backup, or restore another backup or an earlier time.
        ObjectDamaged: Warning;
        /// Objects are in an archive storage class. Retrieve them, and remove the lifecycle rule.
        ObjectOffline: Warning;
        /// An instance refuses the backup account, which its agent then restores. If this persists, read the instance's log.
        BackupAccountRejected: Warning;
        /// No instance could be copied, for example because it lags, has errant transactions or runs another MySQL version. Check the named instances.
        CloneFailed, DonorLagging, DonorErrant, VersionMismatch: Warning;
        /// The binary log does not reproduce the named table. [Compare the instances](../guide/consistency.md).
        ChecksumMismatch: Warning;
        /// A table in the copy cannot be read. Run `CHECK TABLE` on the instances.
        TableUnreadable: Warning;
        /// The Job's volume is full. Raise `spec.backup.scratch.size` for a backup, or `spec.storage.size` for a restore.
        VolumeFull: Warning;
        /// The Job or its Pod cannot start. Correct the named quota, policy, ServiceAccount, Secret or resources.
        JobNotCreated, PodNotStarted: Warning;
        /// The Job's Pod was evicted, lost its node, was terminated, or ran out of time.
        Evicted, PodLost, Interrupted, DeadlineExceeded: Warning;
        /// The Job ran out of memory. Raise the limit that the message names.
        OOMKilled: Warning;
        /// The Job, its temporary mysqld, a statement or a file operation failed. Read the message and the Job's log.
        JobCrashed, MysqldFailed, MySQLError, IOError: Warning;
        /// No key decrypts some objects. Append the named key, or a recovery key of that time, to [`identities`](../guide/encryption.md#restore).
        EncryptionKeyMissing: Warning;
        /// The encryption Secret is malformed. Correct the named file and line.
        EncryptionKeyInvalid: Warning;
        /// The archiver still runs without the encryption Secret. Set `spec.paused` to `false`, or correct the problem in `Reconciled`.
        EncryptionNotApplied: Warning;
        /// New backups are no longer encrypted. Set `encryptionSecretName` again, or keep the keys for older backups.
        EncryptionTurnedOff: Warning;
        /// A recovery key no longer decrypts new backups. Put it back in `recipients`, or [add another](../guide/encryption.md#add-a-recovery-key).
        RecoveryKeyRemoved: Warning;
        /// The operator created a MySQLBackup, created its Job, or deleted the Job to run it again later.
        BackupScheduled, BackupStarted, BackupPostponed: Ok;
        /// A backup is in the store, but its test restore failed. [Find the cause](../runbooks/KatazukeBackupVerificationFailed.md).
        BackupVerificationFailed: Warning;
        /// Archiving has been failing for a minute.
        ArchivingFailed: Warning;
        /// Archiving works again.
        ArchivingResumed: Ok;
    }

    /// A restore also reports the store, key and Job failures above.
    "Restores" {
        /// The cluster was initialized with [restored data](../guide/restore.md).
        Restored: Ok;
        /// The restore downloads a backup, replays binary logs and finishes. Then the first instance starts.
        Restoring, Downloading, Replaying, Finishing, Initializing: Ok;
        /// The restore waits until `spec.paused` and `spec.offline` are false.
        Suspended: Ok;
        /// The operator searches the store for a former cluster with this name.
        FindingPredecessor: Ok;
        /// The store has no former cluster to restore, so the cluster starts empty.
        NoPredecessor: Ok;
        /// `requirePredecessor` is set, but the store has no former cluster. Correct the store, namespace or name. To start empty, remove the field.
        PredecessorMissing: Warning;
        /// A cluster with this name still archives, perhaps in another Kubernetes cluster. Stop it, or use another `spec.backup.store.url`.
        PredecessorRunning: Warning;
        /// A newer cluster took writes, but was lost before its first backup. Adopt its volumes. **Listing it in `ignore-backups` abandons those writes.**
        PredecessorNotBackedUp: Warning;
        /// The newest former cluster started empty, two ran at once, or `spec.restore` would leave out a former cluster's data. List the unwanted one in `ignore-backups`.
        PredecessorAmbiguous: Warning;
        /// PVCs of a deleted cluster exist, and may be newer than the archive. [Adopt them, or set `ignore-volumes`](../guide/deletion.md#reuse-retained-volumes) to restore a backup.
        VolumeExists: Warning;
        /// An agent or another restore is using the volume.
        VolumeInUse: Warning;
        /// The volume with the restored data is gone. Delete and recreate the cluster.
        VolumeLost: Warning;
        /// The target lies beyond the end of the archive, which may have stopped advancing. Repair archiving, or choose an earlier target.
        TargetNotArchived, ArchiveStopped: Warning;
        /// The backups cannot produce the requested state. Correct the named target, image or setting.
        TargetUnreachable: Warning;
        /// The backup was deleted during the restore, which is retried. If this recurs, [hold](../guide/backup.md#hold-a-backup) the backup.
        BackupExpired: Warning;
        /// Some times may restore with wrong rows, for example because instances differed. Choose an exact time, or [accept wrong rows](../guide/restore.md#inexact-restores).
        RestoreInexact: Warning;
        /// A [search for a transaction](../guide/restore.md#search-for-a-transaction) ended early. Read the message, and search again.
        SearchStopped: Warning;
        /// The first restore Job was created, or the cluster has its data.
        RestoreStarted, RestoreSucceeded: Ok;
        /// A restore Job failed or cannot start, or the restored data needs attention. Read the Event.
        RestoreFailed, RestoreWarning: Warning;
    }

    /// A [standby](../guide/migrate.md) replicates from a source. The first entries are the values of `status.source.phase`.
    "Standbys" {
        /// The standby copies the data, waits for its own primary, or starts replication.
        "Seeding", "Waiting", "Connecting";
        /// The standby replicates from a source that accepts writes.
        "Following";
        /// The source cannot be queried, or replication is not running. The agent retries. Correct the cause in `status.why`.
        "Unreachable", "Stopped";
        /// The standby has transactions that the source lacks. See [if the standby has diverged](../guide/regions.md#if-the-standby-has-diverged).
        "Diverged";
        /// The source is read-only, and the standby is applying, or has applied, its last transactions.
        "CatchingUp", "CaughtUp";
        /// The cluster is leaving, or has left, its source.
        "Promoting", "Promoted";
        /// The cluster checks its new source, stops writes, and then waits for that source to accept writes.
        "DemotionPending", "Demoting", "Demoted";
        /// The standby's data equals the source's.
        "SourceMatches", "Equal";
        /// The comparison with the source has not finished.
        Pending: Ok;
        /// The standby's data differs, which prevents the promotion. [Correct the difference](../guide/migrate.md#compare-with-the-source).
        Different, SourceDiffers: Warning;
        /// The comparison skipped objects. Compare those objects yourself.
        "Incomplete";
        /// No account can write to the read-only source.
        "SourceWritesStopped";
        /// An account may still write to the source despite `read_only`. [Stop the writers](../guide/migrate.md#if-the-promotion-is-postponed).
        PossibleWrites: Warning;
        /// The condition exists only while it is False: the source is a replica, which prevents the promotion. Point `spec.source.host` at the primary.
        "SourceIsPrimary";
        /// The cluster accepts writes despite `spec.source`. [Decide which cluster is the primary](../runbooks/KatazukeSourceIgnored.md).
        SourceIgnored: Warning, runbook SourceIgnored;
        /// A promotion would lock out the source's clients. Copy `user` and `password` from the source's application Secret.
        AppSecretDiffers: Warning;
        /// The operator recorded a promotion or a demotion.
        StandbyPromoted, ClusterDemoted: Ok;
    }

    /// The [checks before a migration](../guide/migrate.md#1-prepare-the-source) report obstacles, which prevent the copy, and warnings. The messages name the objects.
    "Checks of a source" {
        /// The source does not meet a requirement, or a check could not finish. Follow the message.
        RequirementNotMet, CheckIncomplete: Warning;
        /// The source's data does not fit. Raise `spec.storage.size`.
        VolumeTooSmall: Warning;
        /// Tables of other engines cannot be copied consistently. Convert them to InnoDB.
        NonInnodbTables: Warning;
        /// The cluster has no keyring. Alter the tables with `ENCRYPTION='N'`, and use encrypted volumes.
        EncryptedTables: Warning;
        /// Tables have a `DATA DIRECTORY`. Copy their rows into tables without it.
        ExternalTables: Warning;
        /// Tables have Percona Server's compressed columns. Alter them with `COLUMN_FORMAT DEFAULT`.
        CompressedColumns: Warning;
        /// The cluster's MySQL version rejects some definitions. Change them on the source.
        UnsupportedDefinitions: Warning;
        /// The cluster lacks a parser, plugin, component or function that the source uses. Use an image with the library, and set `plugin_load_add` or `spec.components`.
        FullTextParserMissing, SourceExtensionsMissing, SourceAccountsLackPlugin: Warning;
        /// A logical copy cannot create objects that use a user-defined spatial reference system or a loadable function. Use a clone, or change the objects.
        ReferenceSystemMissing, LoadableFunctionMissing: Warning;
        /// A logical copy omits the named accounts, objects or spatial reference systems. Create them after the promotion.
        SourceAccountsNotCopied, SourceObjectsNotCopied, SourceReferenceSystemsNotCopied: Warning;
        /// The source may purge binary logs before the standby receives them. Raise its retention.
        SourceBinlogRetentionShort: Warning;
        /// A crash of the source can lose transactions that the standby has received. Set `sync_binlog=1` there.
        SourceBinlogNotSynced: Warning;
        /// A large row would stop replication. Remove `replica_max_allowed_packet` from `spec.config`.
        SourcePacketsTooLarge: Warning;
        /// Settings, or `partial_revokes` and thus the meaning of grants, differ from the source's. Copy the values to `spec.config`.
        SourceSettingsDiffer, SourceGrantsChangeMeaning: Warning;
        /// The replication account may be unable to get a consistent snapshot, or to see who writes. Grant it `RELOAD` or `PROCESS`.
        SourceAccountLacksReload, SourceAccountLacksProcess: Warning;
        /// Accounts use `mysql_native_password`, so their logins would fail. Enable the plugin, or change the accounts as the message says.
        SourceAccountsUseNativePassword: Warning;
        /// Accounts have names that Katazuke reserves. Rename them on the source.
        SourceAccountsReserved: Warning;
        /// Accounts are restricted to hosts that may not match on this cluster. Change the hosts with `RENAME USER`.
        SourceAccountsUseHostNames, SourceAccountsUseAddresses: Warning;
        /// Accounts require client certificates that the cluster does not trust. Use a password and `REQUIRE SSL`.
        SourceAccountsRequireCertificate: Warning;
        /// Accounts with `SUPER` or `CONNECTION_ADMIN` can read stale data during a failover, and write despite `read_only`. Revoke them from application accounts.
        SourceAccountsBypassFencing: Warning;
        /// Accounts have privileges that the cluster lacks. Granting one on the source after the copy stops replication.
        SourcePrivilegesMissing: Warning;
        /// The application Secret names an account of the source, which cannot take, or would gain, the Secret's password and privileges. Set another `user` in the Secret.
        SourceAppAccountConflicts, SourceAppAccountShared: Warning;
        /// The promotion replaces the source's application account. Give both application Secrets the same user, password and database.
        SourceAppAccountReplaced: Warning;
    }

    /// Warnings appear in `status.warnings` and as Events.
    "Warnings about settings and Pods" {
        /// The named settings take effect when the Pod is replaced.
        SettingsPendingRestart: Notice;
        /// mysqld rejected settings and keeps their previous values. Correct them.
        SettingsRejected: Warning;
        /// Lines of an option file have no effect, or are refused and withheld from mysqld. Remove them.
        SettingsIgnored, SettingsOmitted: Warning;
        /// mysqld failed to start with the new configuration, and uses the last working one. Correct the configuration, or delete the Pod to retry.
        ConfigRolledBack: Warning;
        /// The settings enable table encryption or a keyring, which Katazuke does not support. Use [encrypted volumes](../guide/encryption.md#volumes-and-other-data).
        EncryptionUnsupported: Warning;
        /// Plugins or components are not in effect. Correct `plugin_load_add` or `spec.components`.
        ExtensionsNotLoaded: Warning;
        /// The time zone tables could not be loaded. Correct the cause in the message.
        TimeZonesNotLoaded: Warning;
        /// The spec names no memory, so the buffer pool is 128M and replicas lag under load. [Set the resources](../guide/configure.md#mysql-settings-and-resources).
        MemoryNotSet: Warning;
        /// mysqld can be, or was, killed for lack of memory. Raise the limit, or reduce the buffers.
        MemoryLimitTooLow, MysqldOutOfMemory: Warning;
        /// An autoscaler, a resize or a LimitRange gave the container a lower memory limit than the spec. Put the intended limit in the spec.
        MemoryLimitBelowSpec: Warning;
        /// An autoscaler, a resize or a LimitRange gave the container a memory limit that is not in the spec. Put the intended limit in the spec.
        MemoryLimitNotInSpec: Notice;
        /// The CPU limit [slows mysqld down](../guide/slow.md#cpu-throttling) in over half of a minute's scheduling periods. The warning ends after five minutes below a quarter. Raise or remove it.
        CpuThrottled: Warning;
        /// A quantity probably has the wrong unit. Write sizes with `Mi` or `Gi`, and millicores with `m`.
        SizeTooSmall, CpuTooLarge: Warning;
        /// All connections were in use within the last minute. Reduce the pools, or raise `max_connections`.
        ConnectionsExhausted: Warning, runbook ConnectionsExhausted;
        /// A sidecar keeps its Pod unready, so drains and restarts wait. Check the container, or correct `spec.podTemplate`.
        SidecarFailing: Warning;
        /// The loss of the named node would stop writes. [Move a replica](../guide/configure.md#instances-that-share-a-node-or-zone).
        InstancesShareNode: Warning;
        /// The loss of the named zone would stop writes. [Move a replica](../guide/configure.md#instances-that-share-a-node-or-zone).
        InstancesShareZone: Notice;
        /// MySQL cannot clone between the instances, so repairs and backups can fail. [Choose one architecture](../guide/platforms.md#one-architecture-per-cluster).
        MixedArchitectures: Warning;
    }

    "Warnings about data and space" {
        /// A volume is filling up, and the message says what uses the space. [Expand it](../guide/storage.md#expand-volumes), or delete data.
        VolumeFilling: Warning, runbook DiskFilling;
        /// A game day is filling the volume, which causes no expansion.
        VolumeFilledByGameDay: Warning;
        /// [Binary logs](../guide/storage.md#log-space) crowd the volume, or were purged early for that reason. Expand the volume, or lower their retention.
        BinlogsFillingVolume, BinlogsPurgedEarly: Warning, runbook DiskFilling;
        /// Binary logs cannot be purged, so the volume may fill up. Remove the named cause, or expand the volume.
        BinlogPurgeBlocked: Warning, runbook DiskFilling;
        /// A replica's relay logs approach or have reached their limit, which delays or stops commits. Check its applier, and postpone bulk writes.
        RelayLogFilling, RelayLogFull: Warning, runbook DiskFilling;
        /// The agent truncated the general or slow query log to free space.
        QueryLogTruncated: Warning;
        /// Such tables make replicas lag. [Add a primary key](../guide/applications.md#add-a-primary-key).
        TablesWithoutPrimaryKey: Notice;
        /// MEMORY tables lose their rows at a restart, and can differ between instances. [Copy the rows into InnoDB tables](../guide/storage.md#memory-tables).
        MemoryTables: Warning;
        /// Changes of the named tables can have another effect on replicas and in restores. Follow the message.
        UnsafeForeignKeys: Warning;
        /// The agent cannot read the table definitions, so the three warnings above may be outdated. Read the instance's log.
        TablesNotChecked: Notice;
        /// A replica has additional channels, whose transactions are errant. Remove them with `RESET REPLICA ALL FOR CHANNEL`.
        ExtraReplicationChannels: Warning;
        /// Scheduled events may not run on the new primary. Check them with `SHOW EVENTS`.
        ScheduledEventsNotEnabled: Warning;
        /// No scheduled event runs, because the named one-time events might run twice. Disable or drop them, then turn `event_scheduler` on.
        EventSchedulerStopped: Warning;
    }

    "Warnings about accounts, TLS and the proxy" {
        /// `RENAME USER` changed the application account, so Katazuke creates the Secret's account again. Set `user` in the Secret to the new name.
        AppAccountRenamed: Warning, runbook LoginsFailing;
        /// An account with the Secret's user name has another host and password. Drop it, or give it the Secret's password.
        AppAccountShadowed: Warning, runbook LoginsFailing;
        /// Views or stored programs fail because their definer was renamed. [Create it again](../guide/applications.md#restricting-the-account).
        AppDefinerMissing: Warning, runbook LoginsFailing;
        /// The agent restored the application account after its login failed. To do without it, set `spec.appAccount.enabled` to `false`.
        AppAccountRestored: Warning;
        /// The account's old password still works. Once no client uses it, run the statement in the Event.
        AppPasswordRetained: Warning;
        /// Accounts [have no MySQLUser](../guide/users.md#deletion). Those of this cluster are locked. Those from another cluster or an earlier release can log in. Declare or drop them.
        AccountsNotDeclared: Warning;
        /// The agent locked the account that the Secret named before. Drop it once it is no object's definer.
        FormerAppAccountLocked: Warning;
        /// Clients may not have the new password when the old one ends. Set `spec.password.gracePeriod` to at least `5m`.
        GracePeriodTooShort: Warning;
        /// The agent restored its own accounts after a change to the grant tables. Leave the `mysql` schema out of imported dumps.
        SystemAccountsRestored: Warning;
        /// Administrator logins and replication may fail. If no import is running, delete the Pod.
        SystemAccountsDamaged: Warning;
        /// A Service that was exposed under 0.5.0, or outside the spec, accepts plaintext logins. [Set `require_secure_transport`](../guide/tls.md#expose-the-primary).
        ExposedWithoutTls: Warning;
        /// Clients of the named Secret may be using another cluster. See [copied namespaces](../guide/deletion.md#copying-to-another-namespace).
        SecretNamesAnotherCluster, AddressCorrected: Warning;
        /// The [CA is being replaced](../guide/tls.md#replace-the-ca).
        CaRotationInProgress: Notice, runbook CertificateEnding;
        /// The replacement of the CA took a step.
        CaRotation: Ok;
        /// The replacement of the CA waits for your confirmation, or for a Secret or instance. Follow the message.
        CaRotationNeedsConfirmation, CaRotationBlocked: Warning, runbook CertificateEnding;
        /// Less than a sixth of your certificate's lifetime remains. Renew it.
        ServerCertificateExpiring: Warning, runbook CertificateEnding;
        /// Clients that verify the proxy's host name cannot connect. Add the name to the certificate in `spec.tls.secretName`.
        ProxyNameNotInCertificate: Warning;
        /// No proxy Pod has been available for two minutes. [Check the Pods](../runbooks/KatazukeProxyUnavailable.md).
        ProxyUnavailable: Warning;
        /// The named objects depend on the connection, so a switchover closes sessions. [Change them, or declare them harmless](../guide/proxy.md#stored-programs).
        ProxySessionsCannotMove: Warning;
        /// A change of the proxy Pods waits for a rolling restart, a switchover or the maintenance window.
        ProxyUpdatePending: Notice;
        /// A rolling restart waits up to five minutes for a rollout of the proxies.
        RestartWaitsForProxy: Warning;
    }

    "Other Events of a cluster" {
        /// The cluster got its first primary, or became healthy.
        ClusterBootstrapped, ClusterHealthy: Ok;
        /// `spec.paused` suspended the operator, so the cluster cannot fail over.
        ClusterPaused: Notice;
        /// The pause has ended.
        ClusterResumed: Ok;
        /// The cluster became degraded.
        ClusterDegraded: Warning;
        /// The primary is unreachable or missing.
        PrimarySuspected: Warning;
        /// An unplanned change of primary began.
        FailoverStarted: Warning;
        /// The new primary of a failover accepts writes.
        FailoverCompleted: Ok;
        /// A planned change of primary began or ended.
        SwitchoverStarted, SwitchoverCompleted: Ok;
        /// The old primary can no longer confirm commits, because the replicas left it.
        AckersFenced: Ok;
        /// The old primary's mysqld was killed, and stays stopped.
        PrimaryFenced: Warning;
        /// The new primary was chosen, became the replication source, and accepts writes.
        PrimaryElected, PrimaryPromoted, PrimaryOpened: Ok;
        /// A failover or switchover was aborted, often by a long transaction. A requested switchover is not retried. Wait for the named session, or kill it.
        TransitionAborted: Warning;
        /// The primary is restarting in place, or its agent resumed it without an operator.
        ResumeStarted, PrimaryResumedAlone: Warning;
        /// The primary serves reads while writes are still disabled.
        ReadsLetThrough: Warning;
        /// Role labels or endpoints are overdue, so the operator routes the primary Service itself. See [stale endpoints](../guide/failure-modes.md#stale-service-endpoints).
        WritersLed: Warning;
        /// The agent ended sessions that blocked a switchover or replication. Keep transactions and table locks short.
        BlockingSessionsEnded, ApplierUnblocked: Warning;
        /// A replica joined or left the semi-sync replicas.
        InstanceRejoined, AckerRemoved: Ok;
        /// The [acknowledgement level](../guide/durability.md#acknowledgement-level) changed.
        DurabilityChanged: Ok;
        /// An instance's Pod was created or deleted.
        InstanceCreated, InstanceDeleted: Ok;
        /// The operator has finished a `restore --replace`.
        Replaced: Ok;
        /// The operator cannot finish a `restore --replace`, so the cluster is stopped or runs without failover. Correct the cause in the message.
        ReplacementBlocked: Warning;
        /// The clone of an instance began or ended.
        InstanceCloning, InstanceCloned: Ok;
        /// A manual fence took effect or was removed.
        InstanceFenced, InstanceUnfenced: Ok;
        /// A scale-down will remove the instance. If it stalls, restore the other replicas.
        InstanceLeaves: Ok;
        /// The Node of an instance's local volume was deleted, so the instance is cloned onto a new PVC. The old PVC is retained.
        NodeLost: Warning;
        /// A Pod cannot start. Correct the cause in the Event.
        InstanceTrouble: Warning;
        /// Errant transactions were saved and [rolled back](kubectl-plugin.md#rolled-back).
        TailArchived, TailTrimmed: Warning;
        /// A file of rolled-back transactions was saved or deleted.
        TailKept, TailDropped: Ok;
        /// The primary committed empty transactions for errant GTIDs that changed no data.
        ErrantReconciled: Ok;
        /// Automatic expansion requested a larger size.
        VolumeExpanding: Ok;
        /// An unused PVC was [retained](../guide/deletion.md#volumes-that-were-replaced), or is in use again.
        VolumeKept, VolumeUsedAgain: Ok;
        /// A PVC was marked for deletion, or deleted.
        VolumeGivenUp, VolumeDeleted: Ok;
        /// A [label](../guide/deletion.md#protection) blocks the deletion of a PVC and its namespace. **Removing it permanently deletes the data.**
        VolumeStillProtected: Warning;
        /// Work waits for the [maintenance window](../guide/upgrade.md#maintenance-windows), or starts.
        MaintenancePostponed, MaintenanceStarted: Ok;
        /// The operator recreated a missing object, deleted an obsolete one, or renewed a certificate.
        ObjectCreated, ObjectDeleted, CertificateRenewed: Ok;
        /// An agent rejected a command, or its background task, such as a clone, failed. If this recurs, read the instance's log.
        OrderRefused, JobFailed: Warning;
        /// A command or API request failed, and is retried. Correct the named cause. For an unknown field of `status.ha`, apply the operator's CRDs. **Deleting a former cluster's PVC that is in the way destroys its data.**
        ActionFailed, ReconcileFailed: Warning;
        /// An approval annotation was applied.
        ConsentHandled: Warning;
        /// A [request](#request-annotations) is malformed, or does not match the cluster's state. Correct or remove it.
        ConsentRefused, SwitchoverRefused, FenceRefused, AdoptionRefused: Warning;
        /// An annotation with Katazuke's prefix is not recognized. Correct its spelling.
        AnnotationUnknown: Warning;
        /// An agent reported a warning or a repair without a usable reason of its own. Read the Event.
        ClusterWarning, InstanceRepaired: Warning;
    }

    /// These are the reasons of their `Ready` condition, and their Events.
    "MySQLDatabase and MySQLUser" {
        /// MySQL matches the spec.
        "Reconciled";
        /// The cluster does not exist.
        "ClusterNotFound";
        /// The cluster is paused or offline, or is protected in a terminating namespace.
        ClusterSuspended: Notice, outlook Intended;
        /// Changes wait for the cluster's promotion.
        ClusterIsStandby: Notice, outlook Intended;
        /// The primary is unreachable or read-only, or has too few semi-sync replicas. The operator retries.
        Postponed: Notice;
        /// Another resource owns the name. See [existing databases and accounts](../guide/users.md#existing-databases-and-accounts).
        Conflict: Warning;
        /// The name already exists in MySQL. See [existing databases and accounts](../guide/users.md#existing-databases-and-accounts).
        NotAdopted: Warning, outlook Lasting;
        /// The name is reserved, or a privilege is not allowed. Correct the spec.
        Forbidden: Warning, outlook Lasting;
        /// A referenced key is missing or invalid. Correct the Secret or ConfigMap.
        InvalidReference: Warning;
        /// A Secret with the required name belongs to something else. Use another name.
        SecretConflict: Warning;
        /// A statement or a Kubernetes request failed, or the resource has another problem. Read the message.
        SQLError, APIError, NotReady: Warning;
        /// A [password rotation](../guide/users.md#passwords) waits for a replica.
        WaitingForReplicas: Notice;
        /// A password rotation waits for the previous grace period.
        RotationPostponed: Notice, outlook Intended;
        /// The connection Secret has a new password.
        PasswordRotated: Ok;
        /// The account has another password on the source, which postpones a move. Supply the same password on both sides.
        PasswordDiffers: Warning;
        /// The account has another password on the source, which a promotion would change. Supply the same password on both sides.
        PromotionChangesPassword: Warning, outlook Intended;
        /// The [init SQL](../guide/users.md#init-sql) is running.
        InitSQLRunning: Notice, outlook Working;
        /// The script may have taken partial effect, and is not repeated. [Check the database](../guide/users.md#init-sql).
        InitSQLFailed, InitSQLInterrupted: Warning, outlook Lasting;
        /// Views and stored programs from init SQL may fail. Follow the message of this cluster warning.
        InitSQLDefinerLacksPrivileges: Warning;
        /// The resource was deleted, but its database or account was not dropped. If it is unwanted, drop it with SQL.
        DropSkipped: Warning;
    }

    "Game days" {
        /// The cluster has `spec.gameDays`, and the operator has game days enabled.
        "GameDaysAllowed", Armed: Ok;
        /// Game days are disabled in the operator. [Enable them](../guide/game-days-install.md), or remove `spec.gameDays`.
        OperatorNotArmed: Warning;
        /// A GameDay is `Ready`, and has `spec.suspend`, a next run, or no schedule.
        "Suspended", Scheduled, ByHand: Ok;
        /// The schedule is invalid, or matches no date. Correct it.
        ScheduleUnreadable, NeverComes: Warning;
        /// A run started now would fail a safety check. Correct the named cause.
        WouldBeRefused: Warning;
        /// A GameDayRun waits for approval or another run, or for the cluster to stabilize.
        "Waiting", "Steadying";
        /// The run injects a fault, waits for recovery, reverts faults, checks the writes, and has its verdict.
        "Injecting", "Recovering", "Undoing", "Verifying", "Finished";
        /// All expectations were met.
        "Pass", RunPassed: Ok;
        /// An expectation or invariant failed. Read `status.findings`.
        "Fail", RunFailed: Warning;
        /// A fault had no effect or ended early, or the writes could not be verified.
        "Invalid", RunInvalid: Warning;
        /// The run was stopped, timed out, or was interrupted by maintenance or an unrelated failure.
        "Aborted", RunAborted: Warning;
        /// A safety check failed before any fault.
        "Refused", RunRefused: Warning;
        /// The invariants: every committed write is present, no unexpected row exists, no two servers accepted writes at once, and all instances have the same rows.
        NoAcknowledgedLost, NothingFromNowhere, OneServerAtATime, InstancesAgree: Ok;
        /// A run was created, started, or deleted because of the history limit.
        RunCreated, RunStarted, RunDeleted: Ok;
        /// A scheduled run was not created within its window, and is not repeated.
        RunMissed: Warning;
        /// A fault is about to be injected, or its drill met the expectations.
        DrillStarted, DrillPassed: Ok;
        /// An agent or a PodDisruptionBudget rejected a fault, or a fault could not be reverted.
        FaultRefused: Warning;
        /// The report's ConfigMap was rejected. The results remain in the status.
        ReportNotKept: Warning;
        /// The test tables could not be dropped. Drop them with SQL.
        TablesLeft: Warning;
        /// A reconciliation failed and is retried. This is not a verdict.
        PassFailed: Warning;
    }

    /// `kubectl katazuke status -A` adds these to the names above.
    "Causes in the fleet view" {
        /// The cluster's status is absent or out of date. Check the operator.
        NoStatus, StatusOutdated: Warning, runbook OperatorNotLeading;
        /// The cluster cannot be parsed. Check that the plugin has the operator's version.
        Unreadable: Warning, runbook NotReconciled;
        /// Some instances are not ready. Run `kubectl katazuke status` for the cluster.
        InstancesNotReady: Warning;
        /// The cluster's namespace is being deleted. See [when the namespace is deleted](../guide/deletion.md#when-the-namespace-is-deleted).
        NamespaceTerminating: Notice;
    }

    /// Set these on a MySQLCluster, with the prefix `mysql.katazuke.dev/`. The first six are [approvals](../guide/failure-modes.md#manual-recovery), which run once and **can permanently lose data**. Copy their values from the status.
    "Request annotations" {
        /// Promotes an instance without the transactions that it lacks, in `Blocked`, `AckedDataMissing` or `AckedDataUncertain`.
        "accept-loss";
        /// Promotes one of the instances in `Diverged`.
        "choose";
        /// Saves and rolls back the transactions of an instance in `ErrantUnproven`.
        "discard";
        /// Rebuilds the HA record in `StatusBehind`.
        "adopt";
        /// Declares [one instance's rows correct](../guide/consistency.md#decide-which-rows-are-correct).
        "trust";
        /// [Re-clones an instance](../guide/storage.md#replace-a-volume) onto a new PVC, as in `instance=NAME volume=PVC_UID`. The old one [expires](../guide/deletion.md#volumes-that-were-replaced).
        "rebuild";
        /// Requests a [switchover](../guide/scale.md#switch-over). The value is a new ID and an optional target, as in `maintenance-1 to=shop-1`. An ID has at most 128 bytes, without spaces or `=`. A repetition of the last 20 requests is ignored.
        "switchover";
        /// Lists the instances to [fence](../guide/scale.md#fence-an-instance), separated by commas.
        "fenced";
        /// Starts the postponed work with this `status.maintenance.id`.
        "start-maintenance";
        /// Each new value requests an [update of the agents](../guide/upgrade.md#upgrade-the-agents). If it ends with a space and `ignore-window`, the update does not wait for the maintenance window.
        "update-agents";
        /// Upgrades to this MySQL series, such as `9.7`, despite `UpgradeHeld`.
        "force-upgrade";
        /// With `true`, an [upgrade of the operator](../guide/upgrade.md#if-the-upgrade-waits) does not wait for this cluster's unsupported agents.
        "allow-old-agents";
        /// Lists the UIDs of former clusters whose backups are neither restored automatically nor reported.
        "ignore-backups";
        /// Names the UID of a deleted cluster whose PVCs a restore leaves unused.
        "ignore-volumes";
        /// With `true`, a restore proceeds although it [may have wrong rows](../guide/restore.md#inexact-restores).
        "accept-inexact-restore";
        /// Names the UID of a former cluster whose volumes to adopt. Prefer [`spec.adopt`](../guide/deletion.md#reuse-retained-volumes).
        "adopt-volumes";
    }
}
