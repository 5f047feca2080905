//! The backup metrics. A value that is unknown has no series.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;

use super::{ClusterLabels, MetricRegistry, PerClusterFamily};

/// The names and help texts of the gauges, in the order of [`BackupValues::in_order`].
const GAUGES: [(&str, &str); 10] = [
    (
        "backup_last_success_timestamp_seconds",
        "When the newest backup was taken, as Unix time",
    ),
    (
        "backup_last_verified_timestamp_seconds",
        "When a backup last passed verification, as Unix time",
    ),
    (
        "backup_archive_lag_seconds",
        "Time since the archive last had every acknowledged transaction",
    ),
    (
        "backup_restorable_until_timestamp_seconds",
        "The latest time up to which the archive is complete, as Unix time",
    ),
    (
        "backup_restore_duration_seconds",
        "Duration of the test restore in the last passed verification",
    ),
    (
        "backup_restore_estimate_seconds",
        "Estimated duration of a restore of the latest transaction",
    ),
    (
        "backup_log_since_backup_bytes",
        "Uncompressed size of the binary logs archived since the newest backup",
    ),
    (
        "backup_last_gap_timestamp_seconds",
        "When the archive last recorded a gap or a fork, as Unix time",
    ),
    (
        "backup_needed",
        "1 while no backup can restore the latest transactions",
    ),
    (
        "backup_unrestored_predecessor",
        "1 if the cluster started without the data of an earlier one that has backups",
    ),
];

/// The values of one cluster, in seconds unless they are flags or bytes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct BackupValues {
    pub last_success: Option<i64>,
    pub last_verified: Option<i64>,
    pub archive_lag: Option<i64>,
    pub restorable_until: Option<i64>,
    pub restore_duration: Option<i64>,
    pub restore_estimate: Option<i64>,
    pub log_bytes: Option<i64>,
    pub last_gap: Option<i64>,
    pub needed: Option<i64>,
    pub unrestored_predecessor: Option<i64>,
}

impl BackupValues {
    fn in_order(&self) -> [Option<i64>; GAUGES.len()] {
        [
            self.last_success,
            self.last_verified,
            self.archive_lag,
            self.restorable_until,
            self.restore_duration,
            self.restore_estimate,
            self.log_bytes,
            self.last_gap,
            self.needed,
            self.unrestored_predecessor,
        ]
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
struct BackupConditionLabels {
    condition: String,
}

/// The `katazuke_backup_*` metrics.
pub(crate) struct BackupMetrics {
    gauges: [Family<ClusterLabels, Gauge>; GAUGES.len()],
    condition: PerClusterFamily<BackupConditionLabels, Gauge>,
}

impl BackupMetrics {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        Self {
            gauges: GAUGES.map(|(name, help)| registry.cluster_metric(name, help)),
            condition: registry.cluster_family(
                "backup_condition",
                "1 if a backup or restore condition is True, 0 if it is False",
                Gauge::default,
            ),
        }
    }

    /// Replaces all series of a cluster.
    pub(crate) fn set(
        &self,
        cluster: &ClusterLabels,
        values: &BackupValues,
        conditions: impl Iterator<Item = (String, bool)>,
    ) {
        for (gauge, value) in self.gauges.iter().zip(values.in_order()) {
            if let Some(value) = value {
                gauge.get_or_create(cluster).set(value);
            } else {
                gauge.remove(cluster);
            }
        }
        let series = conditions
            .map(|(condition, status)| (BackupConditionLabels { condition }, i64::from(status)));
        self.condition.set_all(cluster, series.collect());
    }

    pub(crate) fn remove_cluster(&self, cluster: &ClusterLabels) {
        for gauge in &self.gauges {
            gauge.remove(cluster);
        }
        self.condition.remove_cluster(cluster);
    }
}
