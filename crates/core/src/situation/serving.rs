//! Situation names, and the situations in which the recorded primary is running and has passed
//! failure detection.

use std::fmt;

use super::{Judgement, Situation, hindrances, judged};
use crate::flush::commits_hang;
use crate::observed::{Access, Observed, Reads, Server, WhenShort};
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
fn readers(observed: &Observed, access: Access) -> &'static str {
    match (observed.spec.reads, access) {
        (Reads::Strict, _) => "; reads wait as well (spec.reads is Strict)",
        (Reads::Available, Access::Reads) => {
            "; reads are let through: a row that is read now may vanish with this server"
        }
        (Reads::Available, Access::Closed | Access::Writes | Access::Opening) => "",
    }
}

/// Describes a full primary volume and whether a switchover is possible.
fn no_room(observed: &Observed, primary: Ordinal) -> String {
    let name = observed.name(primary);
    let hindrance = crate::plan::switchover_hindrance(observed);
    let next = match (hindrance, crate::plan::hands_over_when_full(observed)) {
        (Some(hindrance), _) => hindrance,
        (None, true) => "An acker that has room takes over".to_owned(),
        (None, false) => "No acker has room to take over".to_owned(),
    };
    format!(
        "the volume {} of {name} is full: writes fail or wait, or soon will; reads go on. {next}. Enlarge the volume{}",
        observed.claim_of(primary),
        hindrances(observed)
    )
}

/// Explains why a running primary does not accept writes yet.
fn opening(observed: &Observed, name: &str, server: &Server) -> Judgement {
    let attached = attached(observed).len();
    let (k, wanted) = (observed.record.k, k_wanted(observed.spec.replicas));
    let why = match (
        k > 0 || wanted == 0,
        attached >= k as usize,
        everything_held(observed, server),
    ) {
        (false, _, _) => format!(
            "{name} is opened when a commit waits for ackers: {wanted} wanted, {k} recorded, {attached} attached"
        ),
        (true, false, _) => {
            format!("{name} is opened with ackers attached: {k} needed, {attached} so far")
        }
        (true, true, false) => {
            format!("{name} is opened when everything it has is held by enough ackers: {k} needed")
        }
        (true, true, true) => format!("{name} is being opened"),
    };
    let readers = readers(observed, server.access);
    judged(
        Situation::Opening,
        format!("{why}{readers}{}", hindrances(observed)),
    )
}

/// Describes waiting commits while attached members receive no heartbeats.
fn cut_off(observed: &Observed, name: &str) -> String {
    let heard = heard(observed);
    let ackers = acknowledging(observed).into_iter();
    let silent = observed.names(ackers.filter(|acker| !heard.contains(acker)));
    format!(
        "{name} serves, but commits wait for ackers: {} needed; {silent} heard nothing from it for {} s",
        observed.record.k,
        observed.spec.silence_milliseconds / 1000
    )
}

/// Warns that k is still 0 in a multi-instance cluster. After a change from `Continue` to `Block`,
/// commits wait only once replicas are attached, because the record looks like a scale-up from one
/// instance.
fn still_alone(observed: &Observed, name: &str) -> String {
    if observed.record.k > 0 || k_wanted(observed.spec.replicas) == 0 {
        return String::new();
    }
    format!(
        "commits wait for no acker until {} of the others acknowledge and have caught up, whatever spec.durability.whenShort is: \
         an OK is worth {name} alone, and there is no automatic failover; ",
        ackers_before_raising(observed)
    )
}

/// Describes stalled commits with no known cause.
fn stalled(observed: &Observed, name: &str) -> String {
    format!(
        "{name} serves, but commits wait, and none has ended for seconds, though {} call themselves attached. \
         If it stays so, delete the Pod {name}: another instance takes over, and no acknowledged write is lost",
        observed.names(heard(observed))
    )
}

/// Classifies a cluster whose recorded primary is running.
pub(super) fn serving(observed: &Observed) -> Judgement {
    let (Some(primary), Some(server)) = (&observed.record.primary, observed.primary_server())
    else {
        return judged(
            Situation::PrimaryUnclear,
            "the recorded primary was not seen",
        );
    };
    let name = observed.name(primary.ordinal);
    let attached = attached(observed).len();
    let k = observed.record.k;
    if server.access != Access::Writes {
        return opening(observed, &name, server);
    }
    if observed.is_full(primary.ordinal) {
        return judged(Situation::DiskFull, no_room(observed, primary.ordinal));
    }
    if commits_hang(observed) {
        return judged(
            Situation::WritesWaiting,
            format!(
                "{name} serves, but commits wait for its volume{}{}",
                steady::missing_ackers(observed),
                hindrances(observed)
            ),
        );
    }
    let acknowledging = acknowledging(observed).len();
    if k == 0 && observed.spec.when_short == WhenShort::Continue && observed.record.epoch > 1 {
        let wanted = k_wanted(observed.spec.replicas);
        if wanted > 0 {
            return judged(
                Situation::Unprotected,
                format!(
                    "{name} serves alone, as spec.durability.whenShort: Continue asks: an OK is worth this one server, \
                     and there is no automatic failover; ackers that acknowledge: {acknowledging}, {wanted} end this{}{}",
                    steady::missing_ackers(observed),
                    hindrances(observed)
                ),
            );
        }
    }
    if !may_be_enough(observed, acknowledging) {
        return judged(
            Situation::WritesWaiting,
            format!(
                "{name} serves, but commits wait for ackers: {k} needed, {acknowledging} attached{}{}",
                steady::missing_ackers(observed),
                hindrances(observed)
            ),
        );
    }
    if !may_be_enough(observed, heard(observed).len()) {
        return judged(Situation::WritesWaiting, cut_off(observed, &name));
    }
    if server.stalled {
        return judged(Situation::WritesWaiting, stalled(observed, &name));
    }
    match steady::first_shortcoming(observed) {
        Some(why) => judged(
            Situation::Degraded,
            format!("{}{why}", still_alone(observed, &name)),
        ),
        None => judged(
            Situation::Healthy,
            format!(
                "{name} is primary of epoch {}, attached ackers: {attached}, a commit waits for {k}",
                observed.record.epoch
            ),
        ),
    }
}
