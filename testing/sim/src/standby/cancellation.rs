//! Models both sides of a cancelled move (sb-6): the administrator who cancels this cluster's
//! demotion, and a peer that cancels its own.

use std::collections::BTreeMap;
use std::time::Duration;

use katazuke_core::observed::{AcceptedRisks, Cancellation, SourceRequest};
use katazuke_core::record::Record;
use katazuke_core::replication::cancellation::CONFIRMATION_TIMEOUT;

/// How long a request that came too late stays in the spec.
const LEFT_OVER_MS: u64 = 3_000;
/// Spans the time from a recorded demotion to the peer's promotion.
const RACE_MS: u64 = 4_000;

/// The cancellation of this cluster's demotion.
#[derive(Debug, Clone, Default)]
pub(super) struct OwnCancellation {
    is_forced: bool,
    /// Drawn when the demotion is recorded, unless the cancellation is to come earlier.
    due_at: Option<u64>,
    is_requested: bool,
    removed_at: Option<u64>,
    /// The peer has recorded that it will not take over.
    pub(super) is_declined: bool,
    /// When each process learned of the withdrawal.
    asked_at: BTreeMap<usize, u64>,
}

impl OwnCancellation {
    pub(super) fn new(rng: &mut fastrand::Rng, request: SourceRequest, demote_at: u64) -> Self {
        Self {
            is_forced: request == SourceRequest::ForcePromote,
            due_at: (rng.u32(0..6) == 0).then(|| demote_at + rng.u64(0..RACE_MS)),
            ..Self::default()
        }
    }

    pub(super) fn advance(&mut self, rng: &mut fastrand::Rng, record: &Record, now: u64) {
        let has_moved = record.standby && !record.demotion.awaits_peer;
        if record.standby && self.due_at.is_none() {
            self.due_at = Some(now + rng.u64(0..RACE_MS * 2 / 3));
        }
        // After the move, `Force` would be no cancellation, but a deliberate second writer.
        self.is_requested |=
            self.due_at.is_some_and(|it| now >= it) && !(self.is_forced && has_moved);
        if has_moved {
            self.removed_at.get_or_insert(now + LEFT_OVER_MS);
        }
    }

    pub(super) fn request(&self, now: u64) -> Option<SourceRequest> {
        let request = if self.is_forced {
            SourceRequest::ForcePromote
        } else {
            SourceRequest::PromoteWhenDemoted(AcceptedRisks::default())
        };
        (self.is_requested && self.removed_at.is_none_or(|it| now < it)).then_some(request)
    }

    /// What the agent of a withdrawn primary reports.
    pub(super) fn answer(&mut self, id: usize, now: u64) -> Cancellation {
        let waited = Duration::from_millis(now - *self.asked_at.entry(id).or_insert(now));
        if self.is_declined {
            Cancellation::Confirmed
        } else if waited < CONFIRMATION_TIMEOUT {
            Cancellation::Awaited
        } else {
            Cancellation::Unconfirmed
        }
    }
}

/// The peer's cancellation of the move back.
#[derive(Debug, Clone)]
pub(super) struct PeerCancellation {
    /// From the peer's demotion to its withdrawal.
    pub(super) delay_ms: u64,
    /// This cluster's `promote` changes to `WhenCaughtUp` at the withdrawal, which needs no offer.
    pub(super) meets_promotion: bool,
    /// This cluster has announced that it will not take over.
    pub(super) is_declined: bool,
}

impl PeerCancellation {
    pub(super) fn new(rng: &mut fastrand::Rng) -> Self {
        Self {
            delay_ms: rng.u64(0..RACE_MS / 2),
            meets_promotion: rng.u32(0..4) > 0,
            is_declined: false,
        }
    }
}
