//! Situation names, and the situations in which the recorded primary is running and has passed
//! failure detection.

use std::fmt;

use super::{Diagnosis, Situation, hindrances};
use crate::flush::commits_hang;
use crate::observed::{Access, Observed, Reads, Server, WhenShort};
use crate::reason::{OpeningReason, PrimaryReason, Reason, ServingReason, StorageReason};
use crate::record::Ordinal;
use crate::semisync::{
    ackers_before_raising, acknowledging, attached, everything_held, heard, k_wanted, may_be_enough,
};
use crate::steady;

impl Situation {
    /// Whether the primary is running and not being replaced. Instances are removed only then.
    pub(crate) fn serves(self) -> bool {
        match self {
            Self::Opening
            | Self::WritesWaiting
            | Self::Unprotected
            | Self::DiskFull
            | Self::Degraded
            | Self::Healthy => true,
            Self::Deleting
            | Self::StatusBehind
            | Self::Paused
            | Self::Offline
            | Self::Bootstrapping
            | Self::FailingOver
            | Self::SwitchingOver
            | Self::Promoting
            | Self::Diverged
            | Self::AckedDataMissing
            | Self::AckedDataUncertain
            | Self::ApplierBroken
            | Self::Blocked
            | Self::PrimaryUnclear
            | Self::Resuming => false,
        }
    }

    /// The stable name used in the status, condition reasons, metrics and docs.
    pub fn word(self) -> &'static str {
        match self {
            Self::Deleting => "Deleting",
            Self::StatusBehind => "StatusBehind",
            Self::Paused => "Paused",
            Self::Offline => "Offline",
            Self::Bootstrapping => "Bootstrapping",
            Self::FailingOver => "FailingOver",
            Self::SwitchingOver => "SwitchingOver",
            Self::Promoting => "Promoting",
            Self::Diverged => "Diverged",
            Self::AckedDataMissing => "AckedDataMissing",
            Self::AckedDataUncertain => "AckedDataUncertain",
            Self::ApplierBroken => "ApplierBroken",
            Self::Blocked => "Blocked",
            Self::PrimaryUnclear => "PrimaryUnclear",
            Self::Resuming => "Resuming",
            Self::Opening => "Opening",
            Self::DiskFull => "DiskFull",
            Self::WritesWaiting => "WritesWaiting",
            Self::Unprotected => "Unprotected",
            Self::Degraded => "Degraded",
            Self::Healthy => "Healthy",
        }
    }
}

impl fmt::Display for Situation {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(self.word())
    }
}

/// Describes read access on a primary that does not accept writes yet (section 9).
fn readers(observed: &Observed, access: Access) -> Option<OpeningReason> {
    match (observed.spec.reads, access) {
        (Reads::Strict, _) => Some(OpeningReason::ReadsBlocked),
        (Reads::Available, Access::Reads) => Some(OpeningReason::ReadsAllowed),
        (Reads::Available, Access::Closed | Access::Writes | Access::Opening) => None,
    }
}

/// Describes a full primary volume and whether a switchover is possible.
fn no_room(observed: &Observed, primary: Ordinal) -> Diagnosis {
    let hindrance = crate::plan::switchover_hindrance(observed);
    let next = match (hindrance, crate::plan::hands_over_when_full(observed)) {
        (Some(blocked), _) => Reason::from(blocked),
        (None, true) => StorageReason::SwitchingToFreeSpace.into(),
        (None, false) => StorageReason::NoReplicaWithSpace.into(),
    };
    Diagnosis::new(Situation::DiskFull, StorageReason::PrimaryFull(primary))
        .with([next])
        .with(hindrances(observed))
}

/// Explains why a running primary does not accept writes yet.
fn opening(observed: &Observed, server: &Server) -> Diagnosis {
    let attached = attached(observed).len();
    let (k, wanted) = (observed.record.k, k_wanted(observed.spec.replicas));
    let why = match (
        k > 0 || wanted == 0,
        attached >= k as usize,
        everything_held(observed, server),
    ) {
        (false, _, _) => OpeningReason::SemiSyncPending {
            desired: wanted,
            connected: attached,
        },
        (true, false, _) => OpeningReason::TooFewReplicas {
            connected: attached,
        },
        (true, true, false) => OpeningReason::ReplicasCatchingUp,
        (true, true, true) => OpeningReason::EnablingWrites,
    };
    Diagnosis::new(Situation::Opening, why)
        .with(readers(observed, server.access))
        .with(hindrances(observed))
}

/// Describes waiting commits while attached members receive no heartbeats.
fn cut_off(observed: &Observed) -> ServingReason {
    let heard = heard(observed);
    let ackers = acknowledging(observed).into_iter();
    ServingReason::Partitioned(ackers.filter(|acker| !heard.contains(acker)).collect())
}

/// Warns that k is still 0 in a multi-instance cluster. After a change from `Continue` to `Block`,
/// commits wait only once replicas are attached, because the record looks like a scale-up from one
/// instance.
fn still_alone(observed: &Observed) -> Option<ServingReason> {
    if observed.record.k > 0 || k_wanted(observed.spec.replicas) == 0 {
        return None;
    }
    Some(ServingReason::SemiSyncPending {
        required: ackers_before_raising(observed),
    })
}

/// Classifies a cluster whose recorded primary is running.
pub(super) fn serving(observed: &Observed) -> Diagnosis {
    let (Some(primary), Some(server)) = (&observed.record.primary, observed.primary_server())
    else {
        return Diagnosis::new(Situation::PrimaryUnclear, PrimaryReason::NotObserved);
    };
    let with_causes = |situation, summary: ServingReason| {
        Diagnosis::new(situation, summary)
            .with(steady::missing_ackers(observed))
            .with(hindrances(observed))
    };
    let attached = attached(observed).len();
    let k = observed.record.k;
    if server.access != Access::Writes {
        return opening(observed, server);
    }
    if observed.is_full(primary.ordinal) {
        return no_room(observed, primary.ordinal);
    }
    if commits_hang(observed) {
        return with_causes(Situation::WritesWaiting, ServingReason::SlowVolume);
    }
    let acknowledging = acknowledging(observed).len();
    if k == 0 && observed.spec.when_short == WhenShort::Continue && observed.record.epoch > 1 {
        let wanted = k_wanted(observed.spec.replicas);
        if wanted > 0 {
            let summary = ServingReason::Unprotected {
                desired: wanted,
                connected: acknowledging,
            };
            return with_causes(Situation::Unprotected, summary);
        }
    }
    if !may_be_enough(observed, acknowledging) {
        let summary = ServingReason::TooFewReplicas {
            connected: acknowledging,
        };
        return with_causes(Situation::WritesWaiting, summary);
    }
    if !may_be_enough(observed, heard(observed).len()) {
        return Diagnosis::new(Situation::WritesWaiting, cut_off(observed));
    }
    if server.stalled {
        return Diagnosis::new(
            Situation::WritesWaiting,
            ServingReason::Stalled(heard(observed)),
        );
    }
    match steady::first_shortcoming(observed) {
        Some(reasons) => {
            let unprotected = still_alone(observed).map(Reason::from);
            Diagnosis {
                situation: Situation::Degraded,
                reasons: unprotected.into_iter().chain(reasons).collect(),
            }
        }
        None => Diagnosis::new(
            Situation::Healthy,
            ServingReason::Healthy {
                connected: attached,
            },
        ),
    }
}
