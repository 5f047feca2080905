//! Status conditions and per-instance reports. They are derived from the same snapshot as the
//! situation, so they cannot disagree with it.

use gtid::GtidSet;

use crate::by_hand;
use crate::flush::{commits_hang, slow};
use crate::last_use;
use crate::observed::{Access, Drift, Observed, PutOff, Role, WhenShort};
use crate::plan::verified_role;
use crate::primary::{PrimaryView, provable, view};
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
            "{recorded} of {wanted} instances are in the cluster; {}",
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
            format!("{wanted} of {wanted} instances are in the cluster"),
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
            "the primary takes writes and they are acknowledged",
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
            observed.drift_sentence(of, drift),
        );
    }
    if let Some(why) = observed
        .lacks_rows(counts)
        .or_else(|| observed.acknowledges_alone())
        .or_else(|| unsent::sentence(observed))
    {
        return condition("Durable", false, "DurabilityDegraded", why);
    }
    if let Some(why) = last_use::sentence(observed) {
        return condition("Durable", false, "VolumeBeingDeleted", why);
    }
    match (k >= wanted, wanted) {
        (false, _) if k == 0 && observed.spec.when_short == WhenShort::Continue => condition(
            "Durable",
            false,
            "Unprotected",
            "an acknowledged write is on one server alone, as spec.durability.whenShort: Continue asks",
        ),
        (false, _) => condition(
            "Durable",
            false,
            "TooFewAcknowledgements",
            format!(
                "an acknowledged write is on {} servers, {} are wanted",
                k + 1,
                wanted + 1
            ),
        ),
        (true, 0) => condition(
            "Durable",
            true,
            "SingleInstance",
            "spec.replicas is 1: an acknowledged write is on one volume alone",
        ),
        (true, _) => condition(
            "Durable",
            true,
            "Acknowledged",
            format!("an acknowledged write is on at least {} servers", k + 1),
        ),
    }
}

fn failover_possible(observed: &Observed) -> Condition {
    if observed.spec.replicas == 1 {
        return condition(
            "FailoverPossible",
            false,
            "SingleInstance",
            "spec.replicas is 1: there is nobody to fail over to",
        );
    }
    match provable(observed) {
        Ok(()) => condition(
            "FailoverPossible",
            true,
            "Provable",
            "enough ackers answer to prove what was acknowledged",
        ),
        Err(why) => condition("FailoverPossible", false, "NotProvable", why),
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
    if let Some(primary) = observed
        .record
        .primary
        .as_ref()
        .filter(|primary| primary.ordinal == ordinal)
    {
        let (situation, message) = match (view(observed, primary), observed.is_full(ordinal)) {
            (PrimaryView::Answers, true) => (
                "DiskFull",
                format!(
                    "its volume {} is full: writes fail or wait, or soon will. Enlarge the volume",
                    observed.claim_of(ordinal)
                ),
            ),
            (seen, _) => primary_line(&seen, role),
        };
        let message = match message.is_empty() {
            true => slow(observed, ordinal).unwrap_or_default(),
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
            .or_else(|| lags(observed, ordinal))
            .or_else(|| slow(observed, ordinal))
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

fn primary_line(view: &PrimaryView, role: Option<Role>) -> (&'static str, String) {
    match view {
        PrimaryView::Answers if role == Some(Role::Primary) => ("Primary", String::new()),
        PrimaryView::Answers => (
            "PrimaryClosed",
            "it runs and takes no traffic yet".to_owned(),
        ),
        PrimaryView::Starting => ("Starting", "mysqld is starting".to_owned()),
        PrimaryView::Down { .. } => (
            "Gated",
            "mysqld has ended and waits for an order".to_owned(),
        ),
        PrimaryView::Stuck { .. } => ("Stuck", "mysqld does not answer its agent".to_owned()),
        PrimaryView::Silent { why, .. } => ("Unreachable", why.clone()),
        PrimaryView::DataGone => (
            "DataGone",
            "its volume does not hold the recorded server's data".to_owned(),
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
