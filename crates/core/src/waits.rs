//! Timeouts and timers. This crate has no clock, so the caller supplies the time. A change of
//! leader resets the timers, which only lengthens a wait or causes an extra retry.

use std::collections::{BTreeMap, BTreeSet};

use crate::flush::is_slow;
use crate::observed::{Access, Agent, Observed, Reads, Server, Waits, WhenShort};
use crate::plan::{freezes_in_vain, is_frozen};
use crate::primary::{PrimaryView, view};
use crate::record::Ordinal;
use crate::room::Room;
use crate::route::{is_astray, leads_writers_to};
use crate::semisync::{acknowledging, holds, k_needed};
use crate::standing::is_want_of_room;
use crate::steady::is_behind;

/// The delay before `whenShort: Continue` sets k = 0. It outlasts a replica's mysqld restart, and
/// is independent of `failover.silenceSeconds`.
pub const CONTINUE_AFTER_MILLISECONDS: u64 = 10_000;

/// The delay before `reads: Available` enables reads on a waiting primary (section 9).
pub const READS_AFTER_MILLISECONDS: u64 = 30_000;

/// A primary with a full volume is failed over if it has not switched over by then. A commit that
/// waits for disk space blocks the freeze.
pub const GIVEN_UP_WHEN_FULL_AFTER_MILLISECONDS: u64 = 10_000;

/// Lag is reported after this long, because a large transaction makes every replica lag briefly.
pub const LAGS_AFTER_MILLISECONDS: u64 = 30_000;

/// A slow volume is reported after this long, to ignore backups and checkpoints.
pub const SLOW_AFTER_MILLISECONDS: u64 = 30_000;

/// The retry interval for an applier stopped by a disk-full error. Retries are spaced out because a
/// table size limit gives the same error.
pub const APPLIES_AGAIN_AFTER_MILLISECONDS: u64 = 30_000;

/// The retry interval for an automatic switchover, since each failed freeze interrupts writes.
pub const FREEZE_AGAIN_AFTER_MILLISECONDS: u64 = 60_000;

/// How long a frozen primary waits for the target to catch up. A transaction can take far longer to
/// apply than it took to write.
pub const FROZEN_FOR_MILLISECONDS: u64 = 5_000;

/// How long a former primary rejects logins after leaving the primary Service. kube-proxy can lag
/// by a second (`minSyncPeriod`), and a client that connected then would fail every write.
pub const STILL_REACHED_MILLISECONDS: u64 = 2_000;

/// The timed conditions that currently hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holding {
    /// The primary responds, but too few members are attached or, before writes are enabled, caught
    /// up.
    pub short: bool,
    /// The primary responds and has no source, but does not accept writes.
    pub closed: bool,
    /// The primary is running on a full volume.
    pub full: bool,
    /// The primary, if the Kubernetes-managed endpoints of its Service lack it.
    pub astray: Option<Ordinal>,
    /// The members that are lagging.
    pub lagging: BTreeSet<Ordinal>,
    /// The instances with high fsync latency.
    pub slow: BTreeSet<Ordinal>,
    /// The instances whose applier stopped with a disk-full error.
    pub halted: BTreeSet<Ordinal>,
    /// The primary, if it is frozen for a switchover.
    pub frozen: Option<Ordinal>,
    /// The primary, if its freeze was rejected or has timed out.
    pub unfrozen: Option<Ordinal>,
    /// The former primaries that the primary Service still routes to.
    pub left: BTreeSet<Ordinal>,
}

/// The start time of each condition, on the caller's clock.
#[derive(Debug, Clone, Default)]
pub struct Since {
    short: Option<u64>,
    closed: Option<u64>,
    full: Option<u64>,
    astray: Option<u64>,
    lagging: BTreeMap<Ordinal, u64>,
    slow: BTreeMap<Ordinal, u64>,
    halted: BTreeMap<Ordinal, u64>,
    frozen: Option<u64>,
    /// The time of the last failure, because the condition itself clears immediately.
    unfrozen: BTreeMap<Ordinal, u64>,
    /// The last time at which the Service routed to each former primary.
    left: BTreeMap<Ordinal, u64>,
}

impl Since {
    /// Starts and stops the timers according to a snapshot.
    pub fn count(&mut self, observed: &Observed, now_milliseconds: u64) {
        let now = now_milliseconds;
        let Holding {
            short,
            closed,
            full,
            astray,
            lagging,
            slow,
            halted,
            frozen,
            unfrozen,
            left,
        } = holding(observed);
        self.short = short.then(|| self.short.unwrap_or(now));
        self.closed = closed.then(|| self.closed.unwrap_or(now));
        self.full = full.then(|| self.full.unwrap_or(now));
        self.frozen = frozen.map(|_| self.frozen.unwrap_or(now));
        self.astray = astray.map(|_| self.astray.unwrap_or(now));
        let since = |all: &BTreeMap<Ordinal, u64>, now_so: BTreeSet<Ordinal>| {
            let each = now_so.into_iter();
            each.map(|of| (of, all.get(&of).copied().unwrap_or(now)))
                .collect()
        };
        self.lagging = since(&self.lagging, lagging);
        self.slow = since(&self.slow, slow);
        self.halted = since(&self.halted, halted);
        // Allow one second for the retry, then restart the interval whatever the outcome.
        for since in self.halted.values_mut() {
            if now.saturating_sub(*since) > APPLIES_AGAIN_AFTER_MILLISECONDS + 1_000 {
                *since = now;
            }
        }
        let last = |all: &mut BTreeMap<Ordinal, u64>, now_so: BTreeSet<Ordinal>, longest: u64| {
            all.retain(|_, at| now.saturating_sub(*at) < longest);
            all.extend(now_so.into_iter().map(|of| (of, now)));
        };
        let unfrozen = unfrozen.into_iter().collect();
        last(
            &mut self.unfrozen,
            unfrozen,
            FREEZE_AGAIN_AFTER_MILLISECONDS,
        );
        last(&mut self.left, left, STILL_REACHED_MILLISECONDS);
    }

    /// The elapsed time of each timer.
    pub fn so_far(&self, now_milliseconds: u64) -> Waits {
        let until_now = |since: u64| now_milliseconds.saturating_sub(since);
        let all = |since: &BTreeMap<Ordinal, u64>| {
            let each = since.iter().map(|(of, since)| (*of, until_now(*since)));
            each.collect()
        };
        Waits {
            short_milliseconds: self.short.map_or(0, until_now),
            closed_milliseconds: self.closed.map_or(0, until_now),
            full_milliseconds: self.full.map_or(0, until_now),
            astray_milliseconds: self.astray.map_or(0, until_now),
            lagging_milliseconds: all(&self.lagging),
            slow_milliseconds: all(&self.slow),
            halted_milliseconds: all(&self.halted),
            frozen_milliseconds: self.frozen.map_or(0, until_now),
            unfrozen_milliseconds: all(&self.unfrozen),
            left_milliseconds: all(&self.left),
        }
    }
}

/// Evaluates the timed conditions in a snapshot.
pub fn holding(observed: &Observed) -> Holding {
    let record = &observed.record;
    let mut holding = Holding {
        short: false,
        closed: false,
        full: false,
        astray: record.primary_ordinal().filter(|_| is_astray(observed)),
        lagging: BTreeSet::new(),
        slow: BTreeSet::new(),
        halted: BTreeSet::new(),
        frozen: record.primary_ordinal().filter(|_| is_frozen(observed)),
        unfrozen: freezes_in_vain(observed),
        left: BTreeSet::new(),
    };
    let instances = observed.instances.keys().copied();
    holding.left = instances
        .clone()
        .filter(|of| is_left(observed, *of))
        .collect();
    holding.slow = instances
        .clone()
        .filter(|of| is_slow(observed, *of))
        .collect();
    holding.halted = instances.filter(|of| lacked_room(observed, *of)).collect();
    let (Some(primary), Some(server)) = (&record.primary, observed.primary_server()) else {
        return holding;
    };
    holding.full = observed.is_full(primary.ordinal);
    let ackers = record.ackers.iter().map(|member| member.ordinal);
    holding.lagging = ackers.filter(|of| is_behind(observed, *of)).collect();
    if record.leaves_primary() || view(observed, primary) != PrimaryView::Answers {
        return holding;
    }
    let open = server.access == Access::Writes;
    let ackers = acknowledging(observed)
        .into_iter()
        .filter(|ordinal| open || holds(observed, *ordinal, server))
        .count();
    holding.short = ackers < k_needed(observed) as usize;
    holding.closed = !open && server.replication.is_none();
    holding
}

/// Whether the primary has had too few semi-sync replicas for the given time, and still does.
pub(crate) fn is_short_for(observed: &Observed, milliseconds: u64) -> bool {
    observed.waits.short_milliseconds >= milliseconds && holding(observed).short
}

/// Whether `whenShort: Continue` applies now. A new cluster first waits for its initial k.
/// Unreachable members may still acknowledge, so a writable primary must report stalled commits.
pub fn goes_on_alone(observed: &Observed) -> bool {
    let record = &observed.record;
    let in_vain = |server: &Server| server.access != Access::Writes || server.stalled;
    observed.spec.when_short == WhenShort::Continue
        && (record.k > 0 || record.epoch > 1)
        && observed.primary_server().is_some_and(in_vain)
        && is_short_for(observed, CONTINUE_AFTER_MILLISECONDS)
}

/// Whether a primary that cannot accept writes yet may serve reads.
pub fn reads_are_let_through(observed: &Observed) -> bool {
    let record = &observed.record;
    observed.spec.reads == Reads::Available
        && (record.k > 0 || record.epoch > 1)
        && observed.waits.closed_milliseconds >= READS_AFTER_MILLISECONDS
        && holding(observed).closed
}

/// Whether a member has lagged for long enough to be reported.
pub(crate) fn lags_for_long(observed: &Observed, of: Ordinal) -> bool {
    let lagging = observed.waits.lagging_milliseconds.get(&of);
    lagging.is_some_and(|milliseconds| *milliseconds >= LAGS_AFTER_MILLISECONDS)
}

/// Whether a volume has been slow for long enough to be reported.
pub(crate) fn is_slow_for_long(observed: &Observed, of: Ordinal) -> bool {
    let slow = observed.waits.slow_milliseconds.get(&of);
    slow.is_some_and(|milliseconds| *milliseconds >= SLOW_AFTER_MILLISECONDS)
}

fn is_left(observed: &Observed, of: Ordinal) -> bool {
    let primary = observed.record.primary_ordinal();
    leads_writers_to(observed, of) && primary.is_some_and(|primary| primary != of)
}

/// Whether the primary Service may still route to this former primary.
pub(crate) fn is_still_reached(observed: &Observed, of: Ordinal) -> bool {
    let since = observed.waits.left_milliseconds.get(&of);
    is_left(observed, of)
        || since.is_some_and(|milliseconds| *milliseconds < STILL_REACHED_MILLISECONDS)
}

fn lacked_room(observed: &Observed, of: Ordinal) -> bool {
    let server = observed.server(of);
    let error = server.and_then(|server| server.replication.as_ref()?.applier_error.as_ref());
    error.is_some_and(|error| is_want_of_room(error))
}

/// Whether to restart an applier that stopped with a disk-full error.
pub(crate) fn applies_again(observed: &Observed, of: Ordinal) -> bool {
    let halted = observed.waits.halted_milliseconds.get(&of);
    let has_room = |agent: &Agent| agent.room == Room::Enough;
    halted.is_some_and(|milliseconds| *milliseconds >= APPLIES_AGAIN_AFTER_MILLISECONDS)
        && observed.agent(of).is_some_and(has_room)
}

/// Whether the primary has been frozen for the maximum time.
pub(crate) fn is_frozen_for_long(observed: &Observed) -> bool {
    observed.waits.frozen_milliseconds >= FROZEN_FOR_MILLISECONDS && is_frozen(observed)
}

/// Whether a switchover of this primary failed within the retry interval.
pub(crate) fn froze_in_vain(observed: &Observed) -> bool {
    let primary = observed.record.primary_ordinal();
    let since = primary.and_then(|of| observed.waits.unfrozen_milliseconds.get(&of));
    since.is_some_and(|milliseconds| *milliseconds < FREEZE_AGAIN_AFTER_MILLISECONDS)
}
