//! Status conditions and per-instance reports. They are derived from the same snapshot as the
//! situation, so they cannot disagree with it.

use gtid::GtidSet;

use crate::by_hand;
use crate::flush::{commits_hang, slow};
use crate::last_use;
use crate::message::Render;
use crate::observed::{Access, Drift, Observed, PutOff, Role, WhenShort};
use crate::plan::verified_role;
use crate::primary::{PrimaryView, provable, view};
use crate::reason::{
    ConditionDetail, ExternalChange, PrimaryFailure, PrimaryReason, StorageReason,
};
use crate::record::Ordinal;
use crate::route;
use crate::semisync::{heard, k_wanted, may_be_enough};
use crate::situation::{Judgement, Situation};
use crate::standing::{Standing, standing};
use crate::steady::{lacks, lags};
use crate::unsent;

/// A Kubernetes condition, without times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    /// `Ready`, `Available`, `Healthy`, `Durable`, `FailoverPossible`, …
    pub kind: &'static str,
    /// `None` is Unknown.
    pub status: Option<bool>,
    /// A CamelCase reason from a fixed list.
    pub reason: &'static str,
    /// The human-readable message.
    pub message: String,
}

impl Condition {
    /// The status as Kubernetes spells it.
    pub fn status_word(&self) -> &'static str {
        match self.status {
            Some(true) => "True",
            Some(false) => "False",
            None => "Unknown",
        }
    }
}

/// The reason of `Ready` while a changed spec is being rolled out.
pub const ROLLING_OUT: &str = "RollingOut";

/// An entry of `status.instances`. It omits values that change on every pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InstanceReport {
    /// The instance's ordinal.
    pub ordinal: Ordinal,
    /// Its verified role.
    pub role: Option<Role>,
    /// `Primary`, `Acker`, `Replica`, `Cloning`, `Gated`, `Unreachable`, `ErrantUnproven`, …
    pub situation: &'static str,
    /// The GTIDs that the instance has and the primary lacks; `None` if not yet compared.
    pub errant: Option<GtidSet>,
    /// What the instance is waiting for, or its problem.
    pub message: String,
}

/// All conditions, always the same kinds in the same order.
pub fn conditions(observed: &Observed, judgement: &Judgement) -> Vec<Condition> {
    vec![
        ready(observed, judgement),
        available(observed, judgement),
        healthy(judgement),
        durable(observed),
        failover_possible(observed),
    ]
}

fn condition(
    kind: &'static str,
    status: bool,
    reason: &'static str,
    message: impl Into<String>,
) -> Condition {
    Condition {
        kind,
        status: Some(status),
        reason,
        message: message.into(),
    }
}

/// Returns `Unknown` if the primary is unreachable or the HA record is stale, because the servers
/// may still be serving.
fn unknown(kind: &'static str, judgement: &Judgement) -> Option<Condition> {
    let is_unknown = matches!(
        judgement.situation,
        Situation::PrimaryUnclear | Situation::StatusBehind
    );
    is_unknown.then(|| nobody_knows(kind, judgement))
}

fn nobody_knows(kind: &'static str, judgement: &Judgement) -> Condition {
    Condition {
        kind,
        status: None,
        reason: judgement.situation.word(),
        message: judgement.why.clone(),
    }
}

fn serves_writes(observed: &Observed) -> bool {
    observed.primary_server().is_some_and(|server| {
        server.access == Access::Writes
            && !server.stalled
            && !server.drift.iter().any(Drift::closes)
    }) && may_be_enough(observed, heard(observed).len())
        && !commits_hang(observed)
}

/// Whether a writable primary may be failing clients: its volume is nearly full, or the Service
/// does not route to it.
fn serves_perhaps(observed: &Observed) -> bool {
    let primary = observed.record.primary_ordinal();
    primary.is_some_and(|primary| observed.is_full(primary)) || route::is_astray_for_long(observed)
}

/// Whether the primary serves reads before k replicas hold all its data (section 9).
fn lets_readers_through(observed: &Observed) -> bool {
    observed
        .primary_server()
        .is_some_and(|server| server.access == Access::Reads && server.replication.is_none())
}

/// `Ready` follows kstatus: the spec has been applied. Losing a replica later affects only
/// `Healthy`.
fn ready(observed: &Observed, judgement: &Judgement) -> Condition {
    if let Some(unknown) = unknown("Ready", judgement) {
        return unknown;
    }
    let recorded = ordinals(observed)
        .filter(|ordinal| is_or_was_in(observed, *ordinal))
        .count();
    let wanted = observed.spec.replicas as usize;
    let outdated = observed
        .instances
        .values()
        .any(|instance| instance.pod.present().is_some_and(|pod| pod.outdated));
    let k = k_wanted(observed.spec.replicas);
    if !serves_writes(observed) || serves_perhaps(observed) {
        return condition("Ready", false, "NotServing", judgement.why.clone());
    }
    if recorded < wanted || observed.record.k != k {
        let why = format!(
            "{} {}",
            ConditionDetail::Joined(recorded).render(observed),
            judgement.why
        );
        return condition("Ready", false, "InstancesJoining", why);
    }
    let is_put_off = observed.put_off != PutOff::default();
    match outdated || is_put_off || restarts_last(observed) {
        true => condition("Ready", false, ROLLING_OUT, judgement.why.clone()),
        false => condition(
            "Ready",
            true,
            "Serving",
            ConditionDetail::Joined(wanted).render(observed),
        ),
    }
}

/// Whether a rollout is still waiting for a restarted mysqld to respond.
fn restarts_last(observed: &Observed) -> bool {
    let is_away = |of| observed.server(of).is_none() && !by_hand::is_out(observed, of);
    observed.is_rolling_out && ordinals(observed).any(is_away)
}

fn ordinals(observed: &Observed) -> impl Iterator<Item = Ordinal> + use<> {
    (0..observed.spec.replicas).map(Ordinal)
}

/// Whether the instance is a member, or was one until it became unreachable or was manually fenced.
fn is_or_was_in(observed: &Observed, ordinal: Ordinal) -> bool {
    let record = &observed.record;
    let recorded = record.acker(ordinal).is_some() || record.primary_ordinal() == Some(ordinal);
    let served = observed
        .instances
        .get(&ordinal)
        .and_then(|instance| instance.claim.present())
        .is_some_and(|claim| claim.served);
    let is_away = observed.agent(ordinal).is_none() || by_hand::is_out(observed, ordinal);
    recorded || (served && is_away)
}

fn available(observed: &Observed, judgement: &Judgement) -> Condition {
    if let Some(unknown) = unknown("Available", judgement) {
        return unknown;
    }
    match serves_writes(observed) {
        true if serves_perhaps(observed) => nobody_knows("Available", judgement),
        true => condition(
            "Available",
            true,
            "PrimaryServes",
            ConditionDetail::Writable.render(observed),
        ),
        false if lets_readers_through(observed) => {
            condition("Available", false, "ReadsOnly", judgement.why.clone())
        }
        false => condition(
            "Available",
            false,
            judgement.situation.word(),
            judgement.why.clone(),
        ),
    }
}

fn healthy(judgement: &Judgement) -> Condition {
    let healthy = judgement.situation == Situation::Healthy;
    condition(
        "Healthy",
        healthy,
        judgement.situation.word(),
        judgement.why.clone(),
    )
}

fn durable(observed: &Observed) -> Condition {
    let (k, wanted) = (observed.record.k, k_wanted(observed.spec.replicas));
    // Durability depends only on the primary and the semi-sync replicas.
    let counts = |of: Ordinal| {
        observed.record.primary_ordinal() == Some(of) || observed.record.acker(of).is_some()
    };
    if let Some((of, drift)) = observed
        .drifts()
        .find(|(of, drift)| counts(*of) && !drift.closes())
    {
        return condition(
            "Durable",
            false,
            "DurabilityDegraded",
            ExternalChange::Setting(of, drift.clone()).render(observed),
        );
    }
    if let Some(why) = observed
        .lacks_rows(counts)
        .or_else(|| observed.acknowledges_alone())
        .or_else(|| unsent::sentence(observed))
    {
        return condition("Durable", false, "DurabilityDegraded", why.render(observed));
    }
    if let Some(why) = last_use::sentence(observed) {
        return condition("Durable", false, "VolumeBeingDeleted", why);
    }
    match (k >= wanted, wanted) {
        (false, _) if k == 0 && observed.spec.when_short == WhenShort::Continue => condition(
            "Durable",
            false,
            "Unprotected",
            ConditionDetail::Unprotected.render(observed),
        ),
        (false, _) => condition(
            "Durable",
            false,
            "TooFewAcknowledgements",
            ConditionDetail::TooFewCopies {
                desired: wanted + 1,
            }
            .render(observed),
        ),
        (true, 0) => condition(
            "Durable",
            true,
            "SingleInstance",
            ConditionDetail::SingleCopy.render(observed),
        ),
        (true, _) => condition(
            "Durable",
            true,
            "Acknowledged",
            ConditionDetail::Replicated.render(observed),
        ),
    }
}

fn failover_possible(observed: &Observed) -> Condition {
    if observed.spec.replicas == 1 {
        return condition(
            "FailoverPossible",
            false,
            "SingleInstance",
            ConditionDetail::NoReplica.render(observed),
        );
    }
    match provable(observed) {
        Ok(()) => condition(
            "FailoverPossible",
            true,
            "Provable",
            ConditionDetail::FailoverPossible.render(observed),
        ),
        Err(blocker) => condition(
            "FailoverPossible",
            false,
            "NotProvable",
            blocker.render(observed),
        ),
    }
}

/// One report per instance, ordered by ordinal.
pub fn instances(observed: &Observed) -> Vec<InstanceReport> {
    observed
        .instances
        .keys()
        .map(|ordinal| report(observed, *ordinal))
        .collect()
}

fn report(observed: &Observed, ordinal: Ordinal) -> InstanceReport {
    let role = verified_role(observed, ordinal);
    let slow_volume = || slow(observed, ordinal).map(|reason| reason.render(observed));
    if let Some(primary) = observed
        .record
        .primary
        .as_ref()
        .filter(|primary| primary.ordinal == ordinal)
    {
        let (situation, message) = match (view(observed, primary), observed.is_full(ordinal)) {
            (PrimaryView::Answers, true) => (
                "DiskFull",
                StorageReason::PrimaryFull(ordinal).render(observed),
            ),
            (seen, _) => primary_line(observed, &seen, role),
        };
        let message = match message.is_empty() {
            true => slow_volume().unwrap_or_default(),
            false => message,
        };
        return InstanceReport {
            ordinal,
            role,
            situation,
            errant: Some(GtidSet::default()),
            message,
        };
    }
    let standing = standing(observed, ordinal);
    InstanceReport {
        ordinal,
        role,
        situation: word(&standing),
        errant: errant(&standing),
        message: lacks(observed, ordinal)
            .map(|reasons| reasons.render(observed))
            .or_else(|| lags(observed, ordinal).map(|reason| reason.render(observed)))
            .or_else(slow_volume)
            .unwrap_or_default(),
    }
}

fn errant(standing: &Standing) -> Option<GtidSet> {
    match standing {
        Standing::ErrantInRelayLogs(errant)
        | Standing::ErrantUnproven { errant, .. }
        | Standing::ToTrim { errant, .. }
        | Standing::ToDiscard { errant, .. } => Some(errant.clone()),
        // The comparison with the primary has not finished.
        Standing::NoPod
        | Standing::PodTrouble(_)
        | Standing::Unreachable(_)
        | Standing::ApplierStopped(_)
        | Standing::RelayLogsDamaged(_)
        | Standing::LacksRows(_)
        | Standing::Busy(_)
        | Standing::VolumeUnreadable(_)
        | Standing::ToBoot
        | Standing::StartFails(_)
        | Standing::ToStop
        | Standing::Fenced(_)
        | Standing::ToKill
        | Standing::TakesWrites(_)
        | Standing::ToDetach
        | Standing::ToFollow
        | Standing::Full(_) => None,
        Standing::ToClone
        | Standing::BeyondBinlogs(_)
        | Standing::CatchingUp
        | Standing::Admissible
        | Standing::Reincarnated
        | Standing::ToAdmit
        | Standing::StillReached
        | Standing::ToServe
        | Standing::Acker => Some(GtidSet::default()),
    }
}

fn primary_line(
    observed: &Observed,
    view: &PrimaryView,
    role: Option<Role>,
) -> (&'static str, String) {
    match view {
        PrimaryView::Answers if role == Some(Role::Primary) => ("Primary", String::new()),
        PrimaryView::Answers => (
            "PrimaryClosed",
            ConditionDetail::PrimaryNotServing.render(observed),
        ),
        PrimaryView::Starting => ("Starting", PrimaryReason::Starting.render(observed)),
        PrimaryView::Down { .. } => ("Gated", ConditionDetail::PrimaryStopped.render(observed)),
        PrimaryView::Stuck { .. } => ("Stuck", PrimaryFailure::Unresponsive.render(observed)),
        PrimaryView::Silent { why, .. } => (
            "Unreachable",
            PrimaryFailure::Unreachable(why.clone()).render(observed),
        ),
        PrimaryView::DataGone => (
            "DataGone",
            ConditionDetail::PrimaryDataLost.render(observed),
        ),
    }
}

fn word(standing: &Standing) -> &'static str {
    match standing {
        Standing::NoPod => "NoPod",
        Standing::PodTrouble(_) => "PodTrouble",
        Standing::Unreachable(_) => "Unreachable",
        Standing::ApplierStopped(_) => "ApplierStopped",
        Standing::RelayLogsDamaged(_) => "RelayLogsDamaged",
        Standing::LacksRows(_) => "LacksRows",
        Standing::Busy(_) => "Busy",
        Standing::VolumeUnreadable(_) => "VolumeUnreadable",
        Standing::ToClone => "Empty",
        Standing::ToBoot => "Gated",
        Standing::StartFails(_) => "StartFails",
        Standing::ToStop => "Leaving",
        Standing::Fenced(_) => "Fenced",
        Standing::ToKill => "OldPrimaryAlive",
        Standing::TakesWrites(_) => "TakesWrites",
        Standing::ToDetach | Standing::ToFollow => "Detached",
        Standing::BeyondBinlogs(_) => "BeyondBinlogs",
        Standing::ErrantInRelayLogs(_) | Standing::ToTrim { .. } | Standing::ToDiscard { .. } => {
            "Errant"
        }
        Standing::ErrantUnproven { .. } => "ErrantUnproven",
        Standing::Full(_) => "DiskFull",
        Standing::CatchingUp => "CatchingUp",
        Standing::Admissible => "Replica",
        Standing::Reincarnated => "Reincarnated",
        Standing::ToAdmit | Standing::StillReached | Standing::ToServe => "Joining",
        Standing::Acker => "Acker",
    }
}
