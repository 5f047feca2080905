//! The MySQLBackup status, and `status.backup` and `status.restore` of a MySQLCluster.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// MySQLCluster condition: new transactions reach the store.
pub const ARCHIVING: &str = "Archiving";
/// MySQLCluster condition: the last backup succeeded and none is overdue.
pub const BACKED_UP: &str = "BackedUp";
/// MySQLCluster condition: the last test restore succeeded.
pub const VERIFIED: &str = "Verified";
/// MySQLCluster condition: the cluster was initialized from `spec.restore` or from its predecessor.
pub const RESTORED: &str = "Restored";
/// MySQLBackup condition: the backup is in the store.
pub const BACKUP_COMPLETE: &str = "Complete";

/// The observed state of a MySQLBackup.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MySQLBackupStatus {
    /// Pending, Running, Succeeded or Failed. The last two are final.
    #[serde(default)]
    pub phase: BackupPhase,
    /// Current step while Running: Starting, Cloning, Uploading, Verifying or Pruning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stage: Option<String>,
    /// Progress, result, or the problem and the action required.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Complete is True once the backup is in the store.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// UID of the cluster that was backed up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_uid: Option<String>,
    /// Identifier in the store, for spec.restore.backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// When the Job was created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// The point in time that the backup contains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub taken_at: Option<Time>,
    /// When the backup succeeded or failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// Compressed size, rounded, such as 1.5Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<String>,
    /// Compressed size in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<u64>,
    /// Version of the server that was backed up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mysql_version: Option<String>,
    /// MySQL image of the Job that took the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Identifies the cluster spec that the Job used. After a failure, a changed spec ends the delay before the next automatic backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spec_hash: Option<String>,
    /// True if the backup failed and a retry cannot help until the cause is corrected.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub permanent_failure: bool,
    /// UIDs of earlier Jobs for this backup, which were interrupted by an eviction, a lost node or a change of primary.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interrupted_jobs: Vec<String>,
    /// Result of the test restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<VerificationStatus>,
}

/// The phase of a MySQLBackup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum BackupPhase {
    /// The Job has not been created.
    #[default]
    Pending,
    /// The Job exists.
    Running,
    /// The backup is in the store. Its verification may have failed.
    Succeeded,
    /// No backup was made.
    Failed,
}

impl BackupPhase {
    /// Whether the phase is final.
    pub const fn is_finished(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed)
    }
}

/// The result of restoring a backup and comparing table checksums.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VerificationStatus {
    /// Passed, Failed, or Skipped because of spec.backup.verifyEvery.
    pub result: VerificationResult,
    /// When the verification finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// Duration of the test restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore_seconds: Option<u64>,
    /// What was compared, or the problem and the action required.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// Whether a backup passed its test restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum VerificationResult {
    /// The test restore succeeded.
    Passed,
    /// The test restore failed or produced different data.
    Failed,
    /// No test restore was due.
    Skipped,
}

/// The backups of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterBackupStatus {
    /// Cron schedule in effect, in spec.backup.timeZone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// Earliest time from which every later archived time can be restored. The latest is the metric katazuke_backup_restorable_until_timestamp_seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restorable_from: Option<Time>,
    /// Up to five backups in the store, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub newest: Vec<StoredBackup>,
    /// The MySQL release series of the backups in the store, oldest first. A restore needs an image of its backup's series.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub series: Vec<BackupSeries>,
    /// An earlier cluster, as namespace/name/UID, whose backups are in the store although this cluster started without its data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unrestored_predecessor: Option<String>,
    /// Up to five periods for which a restore may have wrong rows, because instances differed, newest first. Such a restore is refused unless it is accepted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inexact_periods: Vec<InexactPeriod>,
    /// Client-side encryption, as the archiver last reported it. Absent until it has reported a key or an encrypted object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption: Option<BackupEncryptionStatus>,
    /// Estimated duration of a restore of the latest transaction, at the rates of the last verification and rounded up, such as 15m. Absent if unknown. The unrounded value is the metric katazuke_backup_restore_estimate_seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore_estimate: Option<String>,
}

/// The age keys of a cluster's backups and archived binary logs, named by their public keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupEncryptionStatus {
    /// The key that encrypts new objects. Absent if they are not encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_key: Option<String>,
    /// The recovery keys, each of which also decrypts new objects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recovery_keys: Vec<String>,
    /// The recovery keys that decrypt earlier objects in the store, but not new objects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_recovery_keys: Vec<String>,
    /// The keys that encrypted this cluster's objects in the store. Keep them in the Secret.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needed_keys: Vec<String>,
    /// The needed keys whose objects the archiver cannot decrypt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_keys: Vec<String>,
    /// True while the store has unencrypted backups or transactions of this cluster.
    pub plaintext_remains: bool,
}

/// Times for which a restore may have other rows than the primary had.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct InexactPeriod {
    /// Start of the period.
    pub from: Time,
    /// Time of the backup that ended the period. Absent until that backup exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// What differed, and why.
    pub cause: String,
}

/// The backups that were taken with one MySQL release series.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupSeries {
    /// Major and minor version, such as 8.4.
    pub version: String,
    /// The last image that took one of these backups, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// ID of the oldest of these backups.
    pub first_id: String,
    /// The point in time that it contains.
    pub first_taken_at: Time,
}

/// A backup in the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StoredBackup {
    /// Identifier in the store, for spec.restore.backup.
    pub id: String,
    /// Name of the MySQLBackup that requested it.
    pub name: String,
    /// The point in time that the backup contains.
    pub taken_at: Time,
    /// Compressed size in bytes.
    pub size_bytes: u64,
    /// Result of the test restore: Passed, Failed or Skipped.
    pub verification: VerificationResult,
    /// Why the backup may have wrong rows. Absent unless instances differed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inexact: Option<String>,
}

/// The progress and result of a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreStatus {
    /// Pending, Running, Failed, Initializing (the data is on the first volume) or Succeeded. The condition Restored has the details.
    #[serde(default)]
    pub phase: RestorePhase,
    /// The earlier cluster that was selected for the restore, as namespace/name/UID. Once it is set, spec.backup.restorePredecessor has no effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub predecessor: Option<String>,
    /// Current step while Running: Starting, Downloading, Replaying or Finishing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stage: Option<String>,
    /// Progress within the step, in increments of 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<u8>,
    /// Number of Jobs that have failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures: Option<u32>,
    /// When the restore is tried again. Absent in the phase Failed if a retry cannot help.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_at: Option<Time>,
    /// Identifies the spec with which the last Job failed. A changed spec is tried at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spec_hash: Option<String>,
    /// Identifies the spec.restore that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_hash: Option<String>,
    /// Identifies the spec.restore that was found to leave out no newer backups of a cluster with this name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checked_hash: Option<String>,
    /// What was restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<RestoreResult>,
}

/// The phase of a restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RestorePhase {
    /// The Job has not started.
    #[default]
    Pending,
    /// The Job is running.
    Running,
    /// The last Job failed.
    Failed,
    /// The data is on the first volume, and the first instance is starting.
    Initializing,
    /// The cluster was initialized with the restored data.
    Succeeded,
}

/// A completed restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreResult {
    /// ID of the backup that the restore started from.
    pub backup: String,
    /// Restored GTID set, truncated if long.
    pub gtids: String,
    /// Number of transactions replayed after the backup.
    pub replayed_transactions: u64,
    /// Commit time of the last replayed transaction, or else the time of the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovered_until: Option<Time>,
    /// Duration of the restore.
    pub seconds: u64,
    /// UID of the PVC that received the data.
    pub volume_uid: String,
    /// What needs attention, such as disabled scheduled events or prepared XA transactions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}
