//! Decides whether an unused PVC is retained or deleted.
//!
//! After a scale-down, a PVC is deleted only if `spec.deletion.onScaleDown` allows it and the
//! volume is empty or the primary has all its transactions. A replaced PVC is retained as long as
//! `spec.rebuild` specifies. A deletion is first recorded with a later volume generation (R1), so
//! no leader reuses the PVC and a late delete request is safe.

use gtid::GtidSet;

use crate::observed::{
    Agent, KeptBecause, LeftVolume, Mysqld, Observed, OnScaleDown, Seen, Silence, Volume,
};
use crate::plan::GONE_MILLISECONDS;
use crate::reason::{PvcDeletionBlocker, PvcRetentionCause};
use crate::record::Ordinal;

/// The decision about a PVC after a scale-down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Disposal {
    /// Record the PVC as pending deletion.
    Delete,
    /// Retain and annotate the PVC.
    Keep {
        /// The GTIDs on the volume, if known.
        gtids: Option<GtidSet>,
        /// The reason for retaining the PVC.
        why: PvcRetentionCause,
    },
    /// Wait until the agent responds or times out.
    NotYet,
}

/// Decides about the PVC of a surplus instance that is stopped and no longer a member.
pub(crate) fn disposal(observed: &Observed, ordinal: Ordinal) -> Disposal {
    let why = match (observed.spec.on_scale_down, compared(observed, ordinal)) {
        (OnScaleDown::Delete, Ok(())) => return Disposal::Delete,
        (OnScaleDown::Retain | OnScaleDown::Delete, Err(_)) if may_answer(observed, ordinal) => {
            return Disposal::NotYet;
        }
        (OnScaleDown::Delete, Err(blocker)) => PvcRetentionCause::DeletionUnsafe(blocker),
        (OnScaleDown::Retain, _) => PvcRetentionCause::Policy,
    };
    let gtids = observed
        .agent(ordinal)
        .filter(|agent| agent.gated_data().is_some())
        .and_then(Agent::received);
    Disposal::Keep { gtids, why }
}

/// Checks that the primary has every transaction on the volume. That stays true, because mysqld is
/// stopped and the primary's GTID set only grows.
fn compared(observed: &Observed, ordinal: Ordinal) -> Result<(), PvcDeletionBlocker> {
    let Some(agent) = observed.agent(ordinal) else {
        return Err(PvcDeletionBlocker::Unreachable);
    };
    let data = match (&agent.mysqld, &agent.volume) {
        (Mysqld::Starting | Mysqld::Running(_), _) => return Err(PvcDeletionBlocker::Running),
        (Mysqld::Gated { .. }, Volume::Locked) => {
            return Err(PvcDeletionBlocker::Locked);
        }
        (Mysqld::Gated { .. }, Volume::Unreadable(why)) => {
            return Err(PvcDeletionBlocker::Unreadable(why.clone()));
        }
        (
            Mysqld::Gated { .. },
            Volume::Empty | Volume::PartialInitialise | Volume::PartialClone,
        ) => return Ok(()),
        (Mysqld::Gated { .. }, Volume::Data(data)) => data,
    };
    let Some(primary) = observed.primary_server() else {
        return Err(PvcDeletionBlocker::PrimaryUnreachable);
    };
    let more = data.binlog.union(&data.relay).subtract(&primary.written());
    match more.is_empty() {
        true => Ok(()),
        false => Err(PvcDeletionBlocker::ErrantTransactions(more)),
    }
}

/// Whether the agent may still report: its volume is locked, or its Pod is running and it has been
/// unreachable only briefly.
fn may_answer(observed: &Observed, ordinal: Ordinal) -> bool {
    let Some(instance) = observed.instances.get(&ordinal) else {
        return false;
    };
    let runs = instance
        .pod
        .present()
        .is_some_and(|pod| !pod.ended && pod.trouble.is_none());
    match &instance.agent {
        Seen::Present(agent) => agent.volume == Volume::Locked,
        Seen::Absent => false,
        Seen::Unknown(Silence { milliseconds, .. }) => runs && *milliseconds < GONE_MILLISECONDS,
    }
}

/// The retention period of an unused PVC; `None` if it never expires. Only a PVC marked as replaced
/// expires, and only while its instance uses the newer one. If the instance was removed, this may
/// be its last volume with data.
pub fn kept_for_seconds(observed: &Observed, volume: &LeftVolume) -> Option<u64> {
    let LeftVolume {
        ordinal,
        generation,
        uid: _,
        kept,
    } = volume;
    let newest = observed.record.generation(*ordinal);
    let claim = observed.instances.get(ordinal)?.claim.present()?;
    let is_replaced = match &kept.as_ref()?.why {
        KeptBecause::Replaced(_) => *generation < newest && claim.generation == newest,
        KeptBecause::Other(_) => false,
    };
    let keep = observed.spec.keep_old_volume_seconds;
    (is_replaced && keep > 0).then_some(keep)
}

/// Proof that a PVC is recorded as pending deletion, will never be reused and is not used by any
/// Pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deletable {
    ordinal: Ordinal,
    generation: u32,
    uid: String,
}

impl Deletable {
    /// Returns the proof if it holds. The HA record must come from a live read.
    pub fn proven_by(observed: &Observed, volume: &LeftVolume) -> Option<Self> {
        let LeftVolume {
            ordinal,
            generation,
            uid,
            kept: _,
        } = volume;
        let record = &observed.record;
        let is_given_up = record.given_up(uid).is_some_and(|given_up| {
            given_up.instance == *ordinal && given_up.generation == *generation
        });
        let is_past = *generation < record.generation(*ordinal);
        let in_use = observed.instances.get(ordinal).is_some_and(|instance| {
            match (&instance.pod, &instance.claim) {
                (Seen::Absent, _) => instance.agent.present().is_some(),
                (Seen::Unknown(_), _) | (_, Seen::Unknown(_)) => true,
                (Seen::Present(_), Seen::Absent) => false,
                (Seen::Present(_), Seen::Present(claim)) => claim.uid == *uid,
            }
        });
        (is_given_up && is_past && !in_use).then(|| Self {
            ordinal: *ordinal,
            generation: *generation,
            uid: uid.clone(),
        })
    }

    /// The instance that used the PVC.
    pub fn ordinal(&self) -> Ordinal {
        self.ordinal
    }

    /// The volume generation.
    pub fn generation(&self) -> u32 {
        self.generation
    }

    /// The PVC's UID.
    pub fn uid(&self) -> &str {
        &self.uid
    }
}
