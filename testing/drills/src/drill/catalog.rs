//! The drill catalog. Drill numbers are stable and are not reused.

use serde_json::{Value, json};

use super::DrillError;
use super::context::DrillContext;
use super::scripts::{cluster_wide, disks, kubernetes, primary, replicas, stale_cache, tampering};

/// The cluster that a drill needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClusterSetup {
    /// Three instances, `Received`.
    Three,
    /// Three instances, `Fsynced`.
    ThreeFsynced,
}

impl ClusterSetup {
    /// Overrides for the default spec.
    pub(super) fn spec(self) -> Value {
        match self {
            Self::Three => json!({}),
            Self::ThreeFsynced => json!({"durability": {"acknowledge": "Fsynced"}}),
        }
    }
}

/// When a drill is selected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrillSchedule {
    /// By `cargo xtask e2e` without arguments.
    Always,
    /// With `--all`.
    Nightly,
}

type Script = fn(&mut DrillContext<'_>) -> Result<(), DrillError>;

/// One drill.
#[derive(Clone, Copy)]
pub struct Drill {
    /// Its number in the catalogue of faults.
    pub number: u16,
    /// Its name there.
    pub name: &'static str,
    /// The cluster that it needs.
    pub setup: ClusterSetup,
    /// When it is run.
    pub often: DrillSchedule,
    pub(super) script: Script,
}

impl std::fmt::Debug for Drill {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(to, "{} {}", self.number, self.name)
    }
}

const fn drill(number: u16, name: &'static str, often: DrillSchedule, script: Script) -> Drill {
    Drill {
        number,
        name,
        setup: ClusterSetup::Three,
        often,
        script,
    }
}

const fn fsynced(of: Drill) -> Drill {
    Drill {
        setup: ClusterSetup::ThreeFsynced,
        ..of
    }
}

const A: DrillSchedule = DrillSchedule::Always;
const N: DrillSchedule = DrillSchedule::Nightly;

const ALL: &[Drill] = &[
    drill(1, "KillPrimaryMysqld", N, primary::kill_mysqld),
    drill(2, "DeletePrimaryPod", A, primary::delete_pod),
    drill(3, "ForceDeletePrimaryPod", N, primary::force_delete_pod),
    drill(4, "FreezePrimary", N, primary::freeze_mysqld),
    drill(5, "FreezePrimaryNode", N, primary::freeze_node),
    drill(6, "IsolatePrimary", A, primary::isolate),
    drill(7, "CutReplicationOnly", A, primary::cut_replication),
    drill(8, "CutOperatorFromPrimary", A, primary::cut_operator),
    drill(10, "PrimaryNodePowerLoss", N, primary::node_power_loss),
    drill(11, "PrimaryDiskLost", N, primary::disk_lost),
    drill(
        12,
        "PrimaryRestartWithUnacked",
        N,
        primary::restart_with_waiters,
    ),
    drill(
        14,
        "ShutdownWhileWaiting",
        A,
        primary::shutdown_with_waiters,
    ),
    drill(15, "PrimaryDiskFull", N, primary::disk_full),
    drill(16, "PrimarySlowFsync", N, disks::slow_fsync),
    drill(17, "PrimaryDiskFails", N, primary::disk_fails),
    drill(18, "PrimaryOutOfMemory", N, primary::out_of_memory),
    drill(19, "MaxConnections", N, primary::max_connections),
    drill(21, "BacklogThenPrimary", N, replicas::backlog_then_primary),
    drill(
        23,
        "ReplicaPowerAndPrimaryDisk",
        N,
        disks::uncertain_after_replica_and_primary_loss,
    ),
    drill(
        25,
        "OneReplicaDownThenPrimary",
        A,
        replicas::one_down_then_primary,
    ),
    drill(26, "BothReplicasDown", A, replicas::both_down),
    drill(27, "ReplicaDiskFull", N, replicas::disk_full),
    drill(28, "ReplicaLag", N, disks::lag_then_primary),
    drill(30, "TornRelayLog", N, replicas::torn_relay_log),
    drill(31, "RelayLogDamaged", N, replicas::damaged_relay_log),
    drill(32, "LongPartition", N, replicas::long_partition),
    drill(33, "ReplicaErrantWrite", N, replicas::errant_write),
    drill(34, "CloneDonorDies", N, replicas::donor_dies),
    drill(35, "CloneRecipientKilled", N, replicas::recipient_dies),
    drill(
        37,
        "RestartEveryServerRolling",
        A,
        cluster_wide::rolling_restart,
    ),
    drill(38, "RestartEveryServerAtOnce", N, cluster_wide::all_killed),
    drill(39, "AllNodesPowerLoss", A, cluster_wide::all_power_loss),
    drill(
        40,
        "AllPowerAndPrimaryDisk",
        N,
        disks::uncertain_after_power_loss,
    ),
    drill(
        41,
        "AllPowerAndAckerDisk",
        N,
        disks::power_loss_and_replica_disk,
    ),
    drill(43, "FailoverTwice", N, cluster_wide::failover_twice),
    drill(46, "OperatorCrash", N, kubernetes::operator_dies),
    drill(47, "TwoOperators", N, kubernetes::two_operators),
    drill(48, "ApiServerDown", N, kubernetes::api_server_down),
    drill(49, "StaleCache", N, stale_cache::operator_with_stale_cache),
    drill(50, "NoOperator", N, kubernetes::no_operator),
    drill(52, "ConflictStorm", N, kubernetes::conflict_storm),
    drill(53, "SecretDeleted", N, kubernetes::secrets_deleted),
    drill(54, "ChildrenDeleted", N, kubernetes::children_deleted),
    drill(55, "NodeDrain", N, kubernetes::two_nodes_drained),
    drill(57, "DnsLoss", N, kubernetes::no_dns),
    drill(58, "PodsMove", N, kubernetes::pods_move),
    drill(60, "SuperReadOnlyTamper", N, tampering::super_read_only),
    drill(61, "SemiSyncTurnedOff", N, tampering::semi_sync_off),
    drill(62, "SettingsDrift", N, tampering::settings_drift),
    drill(
        65,
        "RollOutAndFailover",
        N,
        cluster_wide::rolling_restart_and_failover,
    ),
    drill(66, "BadMyCnf", N, cluster_wide::bad_config),
    fsynced(drill(
        123,
        "ReplicaPowerAndPrimaryDiskFsynced",
        N,
        disks::replica_power_and_primary_disk,
    )),
    drill(126, "BothReplicasStopped", N, replicas::both_stopped),
    drill(
        131,
        "RelayLogDamagedAtBoot",
        N,
        replicas::relay_log_damaged_at_boot,
    ),
    fsynced(drill(
        139,
        "AllNodesPowerLossFsynced",
        N,
        cluster_wide::all_power_loss,
    )),
    fsynced(drill(
        140,
        "AllPowerAndPrimaryDiskFsynced",
        N,
        disks::power_loss_and_primary_disk,
    )),
    drill(148, "ControllersAway", A, kubernetes::controllers_frozen),
    drill(171, "StatusRestored", N, kubernetes::status_restored),
];

/// Every drill, in order.
pub fn all() -> &'static [Drill] {
    ALL
}

/// The drill with this number.
pub fn by_number(number: u16) -> Result<&'static Drill, DrillError> {
    let found = ALL.iter().find(|drill| drill.number == number);
    found.ok_or_else(|| {
        let numbers: Vec<String> = ALL.iter().map(|drill| drill.number.to_string()).collect();
        DrillError::Unknown {
            number,
            numbers: numbers.join(", "),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drills_are_unique_and_sorted() {
        assert!(ALL.windows(2).all(|pair| pair[0].number < pair[1].number));
        let names: std::collections::BTreeSet<_> = ALL.iter().map(|drill| drill.name).collect();
        assert_eq!(names.len(), ALL.len());
        assert!(by_number(9999).is_err());
    }
}
