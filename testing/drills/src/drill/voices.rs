//! The situations, conditions and events that each drill must produce. Where timing allows several
//! outcomes, any listed one is accepted.

use katazuke_core::Situation::{
    self, AckedDataUncertain, Degraded, DiskFull, FailingOver, PrimaryUnclear, Resuming,
    StatusBehind, SwitchingOver, WritesWaiting,
};

/// A condition that must appear in the status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Condition {
    /// Its type.
    pub(super) kind: &'static str,
    /// `True`, `False` or `Unknown`.
    pub(super) status: &'static str,
    /// Its reason; `None`: whichever.
    pub(super) reason: Option<&'static str>,
}

/// How the operator must report a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Voice {
    /// The cluster is not Healthy for a while.
    Says {
        /// One of these is judged: in the log, and counted by a metric.
        situations: &'static [Situation],
        /// It is in the status.
        condition: Condition,
        /// One of these is told.
        events: &'static [&'static str],
    },
    /// Repaired without affecting the cluster: an event, its log line and an API write metric.
    Mends {
        /// It is told.
        event: &'static str,
        /// What is written for it.
        writes: &'static str,
    },
    /// A spec change is rejected: a condition, its metric, an event and its log line.
    Refuses {
        /// It is in the status.
        condition: Condition,
        /// It is told.
        event: &'static str,
    },
    /// The fault affects only the operator and appears only in its log.
    OfTheOperator {
        /// A line of its log.
        line: &'static str,
    },
    /// The cluster must stay Healthy.
    Silent {
        /// Why that is right.
        because: &'static str,
    },
}

const fn says(
    situations: &'static [Situation],
    condition: Condition,
    events: &'static [&'static str],
) -> Voice {
    Voice::Says {
        situations,
        condition,
        events,
    }
}

const fn mends(event: &'static str, writes: &'static str) -> Voice {
    Voice::Mends { event, writes }
}

const fn of_the_operator(line: &'static str) -> Voice {
    Voice::OfTheOperator { line }
}

const fn silent(because: &'static str) -> Voice {
    Voice::Silent { because }
}

const fn is(kind: &'static str, status: &'static str, reason: Option<&'static str>) -> Condition {
    Condition {
        kind,
        status,
        reason,
    }
}

const UNHEALTHY: Condition = is("Healthy", "False", None);
const DEGRADED: Condition = is("Healthy", "False", Some("Degraded"));
const UNAVAILABLE: Condition = is("Available", "False", None);
const DRIFTED: Condition = is("Durable", "False", Some("DurabilityDegraded"));
const ROLLING_OUT: Condition = is("Ready", "False", Some("RollingOut"));

const FAILS_OVER: Voice = says(&[FailingOver], DEGRADED, &["FailoverStarted"]);
/// The operator itself routes clients to the new primary.
const IS_LED: Voice = says(&[FailingOver], DEGRADED, &["WritersLed"]);
/// The failover starts but stalls because the replicas are frozen.
const CANNOT_FAIL_OVER: Voice = says(&[FailingOver], UNAVAILABLE, &["FailoverStarted"]);
/// The operator that started the failover may die before publishing its event.
const GOES_ON_FAILING_OVER: Voice = says(&[FailingOver], DEGRADED, &["FailoverCompleted"]);
const SWITCHES_OVER: Voice = says(&[SwitchingOver], DEGRADED, &["SwitchoverStarted"]);
/// The old primary may survive long enough for a switchover.
const LEAVES: Voice = says(
    &[FailingOver, SwitchingOver],
    DEGRADED,
    &["FailoverStarted", "SwitchoverStarted"],
);
const RESUMES: Voice = says(&[Resuming], UNAVAILABLE, &["ResumeStarted"]);
/// Depends on whether a replica provably has every acknowledged write.
const LOSES: Voice = says(
    &[FailingOver, Resuming],
    UNAVAILABLE,
    &["FailoverStarted", "ResumeStarted"],
);
/// The operator restarts too, so the agents may resume the primary first.
const RETURNS: Voice = says(
    &[],
    UNHEALTHY,
    &["FailoverStarted", "ResumeStarted", "PrimaryResumedAlone"],
);
const WRITES_WAIT: Voice = says(
    &[WritesWaiting],
    is("Available", "False", Some("WritesWaiting")),
    &["WritesWaiting"],
);
const IS_UNCLEAR: Voice = says(
    &[PrimaryUnclear],
    is("Available", "Unknown", Some("PrimaryUnclear")),
    &["PrimarySuspected"],
);
const NOBODY_KNOWS: Voice = says(
    &[AckedDataUncertain],
    is("Available", "False", Some("AckedDataUncertain")),
    &["AckedDataUncertain"],
);
const IS_FULL: Voice = says(&[DiskFull], DEGRADED, &["DiskFull"]);
/// Depending on the load, commits either stall or are only slow.
const IS_SLOW: Voice = says(
    &[WritesWaiting, Degraded],
    UNHEALTHY,
    &["WritesWaiting", "ClusterDegraded"],
);
const IS_BEHIND: Voice = says(
    &[StatusBehind],
    is("Healthy", "False", Some("StatusBehind")),
    &["StatusBehind"],
);
const DEGRADES: Voice = says(&[Degraded], DEGRADED, &["ClusterDegraded"]);
const IS_ERRANT: Voice = says(&[Degraded], DEGRADED, &["ErrantUnproven"]);
const IS_CLONED: Voice = says(&[Degraded], DEGRADED, &["InstanceCloning"]);
const ACKNOWLEDGES_ALONE: Voice = says(&[Degraded], DRIFTED, &["ClusterDegraded"]);
const IS_CLOSED_AGAIN: Voice = says(&[Degraded], DEGRADED, &["SettingPutBack"]);
const DRIFTS: Voice = says(&[Degraded], DRIFTED, &["SettingPutBack"]);
const ROLLS_OUT: Voice = says(&[SwitchingOver], ROLLING_OUT, &["SwitchoverStarted"]);
const ROLLS_OUT_AND_LOSES: Voice = says(
    &[FailingOver, Resuming],
    ROLLING_OUT,
    &["FailoverStarted", "ResumeStarted"],
);
const IS_MADE_AGAIN: Voice = says(&[], UNHEALTHY, &["ObjectCreated"]);

const IS_REFUSED: Voice = Voice::Refuses {
    condition: is("Reconciled", "False", Some("SpecRefused")),
    event: "SpecRefused",
};

const ALL: &[(u16, &str, Voice)] = &[
    (1, "KillPrimaryMysqld", FAILS_OVER),
    (2, "DeletePrimaryPod", SWITCHES_OVER),
    (3, "ForceDeletePrimaryPod", LEAVES),
    (4, "FreezePrimary", FAILS_OVER),
    (5, "FreezePrimaryNode", FAILS_OVER),
    (6, "IsolatePrimary", FAILS_OVER),
    (7, "CutReplicationOnly", WRITES_WAIT),
    (8, "CutOperatorFromPrimary", IS_UNCLEAR),
    (10, "PrimaryNodePowerLoss", FAILS_OVER),
    (11, "PrimaryDiskLost", FAILS_OVER),
    (12, "PrimaryRestartWithUnacked", CANNOT_FAIL_OVER),
    (14, "ShutdownWhileWaiting", RESUMES),
    (15, "PrimaryDiskFull", IS_FULL),
    (16, "PrimarySlowFsync", IS_SLOW),
    (17, "PrimaryDiskFails", LEAVES),
    (18, "PrimaryOutOfMemory", FAILS_OVER),
    (19, "MaxConnections", silent("the agent bypasses the limit")),
    (21, "BacklogThenPrimary", FAILS_OVER),
    (23, "ReplicaPowerAndPrimaryDisk", NOBODY_KNOWS),
    (25, "OneReplicaDownThenPrimary", RESUMES),
    (26, "BothReplicasDown", WRITES_WAIT),
    (27, "ReplicaDiskFull", DEGRADES),
    (28, "ReplicaLag", FAILS_OVER),
    (30, "TornRelayLog", DEGRADES),
    (31, "RelayLogDamaged", DEGRADES),
    (32, "LongPartition", DEGRADES),
    (33, "ReplicaErrantWrite", IS_ERRANT),
    (34, "CloneDonorDies", IS_CLONED),
    (35, "CloneRecipientKilled", IS_CLONED),
    (37, "RestartEveryServerRolling", ROLLS_OUT),
    (38, "RestartEveryServerAtOnce", LOSES),
    (39, "AllNodesPowerLoss", RETURNS),
    (40, "AllPowerAndPrimaryDisk", NOBODY_KNOWS),
    (41, "AllPowerAndAckerDisk", RETURNS),
    (43, "FailoverTwice", FAILS_OVER),
    (46, "OperatorCrash", GOES_ON_FAILING_OVER),
    (47, "TwoOperators", FAILS_OVER),
    (48, "ApiServerDown", of_the_operator("the lease ran out")),
    (49, "StaleCache", FAILS_OVER),
    (50, "NoOperator", of_the_operator("leading")),
    (52, "ConflictStorm", FAILS_OVER),
    (53, "SecretDeleted", mends("ObjectCreated", "secrets")),
    (54, "ChildrenDeleted", IS_MADE_AGAIN),
    (55, "NodeDrain", DEGRADES),
    (57, "DnsLoss", silent("open connections need no DNS")),
    (58, "PodsMove", DEGRADES),
    (60, "SuperReadOnlyTamper", IS_CLOSED_AGAIN),
    (61, "SemiSyncTurnedOff", ACKNOWLEDGES_ALONE),
    (62, "SettingsDrift", DRIFTS),
    (65, "RollOutAndFailover", ROLLS_OUT_AND_LOSES),
    (66, "BadMyCnf", IS_REFUSED),
    (123, "ReplicaPowerAndPrimaryDiskFsynced", FAILS_OVER),
    (126, "BothReplicasStopped", WRITES_WAIT),
    (131, "RelayLogDamagedAtBoot", DEGRADES),
    (139, "AllNodesPowerLossFsynced", RETURNS),
    (140, "AllPowerAndPrimaryDiskFsynced", FAILS_OVER),
    (148, "ControllersAway", IS_LED),
    (171, "StatusRestored", IS_BEHIND),
];

/// The expected signals of a drill.
pub(super) fn of(number: u16) -> Option<&'static Voice> {
    let found = ALL.iter().find(|(of, _, _)| *of == number);
    found.map(|(_, _, voice)| voice)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drill::all;
    use testbed::host::{project_root, read};

    #[test]
    fn every_drill_has_a_voice_and_no_voice_is_left_over() {
        let drills = all().iter().map(|drill| (drill.number, drill.name));
        let voices = ALL.iter().map(|(number, name, _)| (*number, *name));
        assert_eq!(voices.collect::<Vec<_>>(), drills.collect::<Vec<_>>());
    }

    /// Reads the source file because this crate must not depend on the operator.
    #[test]
    fn every_event_that_is_waited_for_is_in_the_operators_catalogue() {
        let catalogue = read(&project_root().join("crates/operator/src/events.rs")).unwrap();
        for (_, fault, voice) in ALL {
            let events = match voice {
                Voice::Says { events, .. } => *events,
                Voice::Mends { event, .. } | Voice::Refuses { event, .. } => {
                    std::slice::from_ref(event)
                }
                Voice::OfTheOperator { .. } | Voice::Silent { .. } => &[],
            };
            for event in events {
                let variant = format!("\n    {event},\n");
                assert!(catalogue.contains(&variant), "{fault}: {event}");
            }
        }
    }
}
