//! The reasons why a serving cluster is degraded.

use gtid::GtidSet;

use crate::by_hand;
use crate::flush;
use crate::observed::{Observed, Pod, Replication};
use crate::plan::GONE_MILLISECONDS;
use crate::record::Ordinal;
use crate::semisync::{ackers_before_raising, acknowledging, hears_nothing, k_wanted};
use crate::standing::{Ground, Standing, is_want_of_room, remedy, standing};
use crate::waits::lags_for_long;

/// Greater lag is reported, because it means stale reads and a slow failover.
const LAG_SECONDS_MAX: u64 = 30;

/// The most important reason for `Degraded`; `None` if the cluster is healthy.
pub(crate) fn first_shortcoming(observed: &Observed) -> Option<String> {
    let primary = observed.record.primary_ordinal()?;
    if let Some(why) = crate::primary::adopted_unproven(observed) {
        return Some(why);
    }
    if let Some(why) = crate::route::sentence(observed) {
        return Some(why);
    }
    // Unlogged GTIDs block a switchover, so they are reported first.
    if let Some(why) = crate::unsent::sentence(observed) {
        return Some(why);
    }
    if let Some(why) = crate::plan::switchover_hindrance(observed) {
        return Some(why);
    }
    if let Some((of, drift)) = observed.drifts().next() {
        return Some(observed.drift_sentence(of, drift));
    }
    if let Some(why) = observed
        .outsider()
        .or_else(|| observed.lacks_rows(|_| true))
    {
        return Some(why);
    }
    if let Some(why) = observed
        .acknowledges_alone()
        .or_else(|| observed.primary_that_follows())
    {
        return Some(why);
    }
    if let Some(why) = without_a_pod(observed).or_else(|| too_few_are_heard(observed)) {
        return Some(why);
    }
    for ordinal in (0..observed.spec.replicas)
        .map(Ordinal)
        .filter(|ordinal| *ordinal != primary && !by_hand::is_left_alone(observed, *ordinal))
    {
        if let Some(why) = lacks(observed, ordinal) {
            let stays = of_a_member_that_is_gone(observed, ordinal);
            let roll_out = roll_out(observed);
            return Some(format!(
                "{roll_out}{}: {why}{stays}",
                observed.name(ordinal)
            ));
        }
    }
    if let Some(why) = crate::plan::first_that_leaves(observed) {
        return Some(why);
    }
    if let Some(why) = crate::plan::is_being_deleted(observed) {
        return Some(why);
    }
    if let Some(why) = crate::plan::level_lacks(observed) {
        return Some(why);
    }
    let k = k_wanted(observed.spec.replicas);
    if observed.record.k != k {
        return Some(format!(
            "ackers that a commit waits for: {}, wanted are {k} as soon as {} are recorded and have caught up",
            observed.record.k,
            ackers_before_raising(observed)
        ));
    }
    unlabelled(observed)
        .or_else(|| outdated(observed))
        // Report causes before effects, and faults before manual fences.
        .or_else(|| flush::sentences(observed).next())
        .or_else(|| cut_off(observed))
        .or_else(|| lagging(observed))
        .or_else(|| by_hand::first(observed))
        // `judge` also appends this when another reason comes first.
        .or_else(|| crate::last_use::sentence(observed))
}

/// The progress of a rollout, if any, which can explain an unavailable instance.
fn roll_out(observed: &Observed) -> String {
    let pods = observed.instances.values();
    let pods: Vec<&Pod> = pods.filter_map(|it| it.pod.present()).collect();
    let outdated = pods.iter().filter(|pod| pod.outdated).count();
    match observed.is_rolling_out && outdated > 0 {
        true => format!(
            "the changed spec is rolled out, {outdated} of {} instances are to be restarted for it; ",
            observed.spec.replicas
        ),
        false => String::new(),
    }
}

/// Reports a force-deleted Pod whose processes are still running.
fn without_a_pod(observed: &Observed) -> Option<String> {
    let (ordinal, _) = observed
        .instances
        .iter()
        .filter(|(ordinal, _)| !observed.is_extra(**ordinal))
        .find(|(_, instance)| instance.pod.is_absent() && instance.agent.present().is_some())?;
    Some(format!(
        "the Pod of {} was deleted, and its agent answers still: a new Pod is made when the old one's processes have ended",
        observed.name(*ordinal)
    ))
}

/// Reports fewer than k confirmed members. Commits may still succeed, or block at any time.
fn too_few_are_heard(observed: &Observed) -> Option<String> {
    let k = observed.record.k as usize;
    let heard = acknowledging(observed).len();
    let primary = observed.name(observed.record.primary_ordinal()?);
    (heard < k).then(|| {
        format!(
            "{heard} of the {k} ackers that a commit needs are heard, and as far as {primary} knows none has waited for long{}",
            missing_ackers(observed)
        )
    })
}

/// Describes each member that is not acknowledging, and its pending removal.
pub(crate) fn missing_ackers(observed: &Observed) -> String {
    let mut words = String::new();
    let ordinals = observed.record.ackers.iter().map(|member| member.ordinal);
    let acknowledging = acknowledging(observed);
    for ordinal in ordinals.filter(|ordinal| !acknowledging.contains(ordinal)) {
        let Some(why) = lacks(observed, ordinal) else {
            continue;
        };
        let stays = of_a_member_that_is_gone(observed, ordinal);
        words = format!("{words}; {}: {why}{stays}", observed.name(ordinal));
    }
    words
}

/// Describes when an unreachable or faulty member leaves K; empty for other instances.
fn of_a_member_that_is_gone(observed: &Observed, ordinal: Ordinal) -> String {
    let Some(member) = observed.record.acker(ordinal) else {
        return String::new();
    };
    let agent = observed.agent(ordinal);
    let at_once = agent.is_some_and(|it| crate::plan::is_worth_nothing(observed, member, it));
    if !(at_once || agent.is_none() || observed.is_stuck(ordinal)) {
        return String::new();
    }
    let why = crate::plan::removal_waits_for(observed, ordinal)
        .or_else(|| crate::plan::kept_because(observed, member));
    match why {
        Some(why) => format!("; {why}"),
        None if at_once => "; it leaves the acker set".to_owned(),
        None if observed.is_stuck(ordinal) => format!(
            "; it leaves the acker set when its mysqld has not answered for {} s",
            GONE_MILLISECONDS / 1000
        ),
        None => format!(
            "; it leaves the acker set when it was not heard for {} s",
            GONE_MILLISECONDS / 1000
        ),
    }
}

/// Reports a missing application account, a primary on an old version or a wrong role label.
fn unlabelled(observed: &Observed) -> Option<String> {
    if observed
        .primary_server()
        .is_some_and(|server| !server.app_ready)
    {
        return Some("the application's account is to be made".to_owned());
    }
    let primary = observed.record.primary_ordinal()?;
    let version = observed.record.version;
    if observed
        .agent(primary)
        .is_some_and(|agent| agent.seen_version < version)
    {
        return Some(format!(
            "{} is to hear of version {version} of the record",
            observed.name(primary)
        ));
    }
    let ordinal = crate::plan::wrongly_labelled(observed)?;
    Some(format!(
        "the role label of {} is to be set",
        observed.name(ordinal)
    ))
}

fn outdated(observed: &Observed) -> Option<String> {
    let is_outdated = |pod: &Pod| pod.outdated;
    let is_out = |ordinal: &Ordinal| by_hand::is_out(observed, *ordinal);
    let (ordinal, _) = observed
        .instances
        .iter()
        .filter(|(ordinal, _)| !is_out(ordinal))
        .find(|(_, instance)| instance.pod.present().is_some_and(is_outdated))?;
    let fenced = observed.instances.keys().copied().find(is_out);
    let when = fenced.map_or_else(String::new, |fenced| {
        format!(" when {} is back", observed.name(fenced))
    });
    Some(format!(
        "{} runs with an older spec and is to be restarted{when}",
        observed.name(*ordinal)
    ))
}

/// A replica's problem, including the error of its last clone attempt; `None` if healthy.
pub(crate) fn lacks(observed: &Observed, ordinal: Ordinal) -> Option<String> {
    let standing = standing(observed, ordinal);
    let why = shortcoming(observed, ordinal, &standing)?;
    let agent = observed.agent(ordinal);
    let failure = agent.and_then(|agent| agent.job_failure.as_deref());
    Some(match failure.filter(|_| standing == Standing::ToClone) {
        Some(failure) => format!(
            "{why}; the last attempt failed: {failure}{}",
            remedy(failure)
        ),
        None => why,
    })
}

/// Reports a member that misses the primary's heartbeats. Both sides consider it connected until
/// `replica_net_timeout` expires.
fn cut_off(observed: &Observed) -> Option<String> {
    let primary = observed.record.primary_ordinal()?;
    let mut ackers = acknowledging(observed).into_iter();
    let of = ackers.find(|of| hears_nothing(observed, *of))?;
    Some(format!(
        "{}: it has heard nothing from the primary {} for {} s, and acknowledges nothing while that lasts: look at the network between the two",
        observed.name(of),
        observed.name(primary),
        observed.spec.silence_milliseconds / 1000
    ))
}

fn lagging(observed: &Observed) -> Option<String> {
    let mut ackers = observed.record.ackers.iter().map(|member| member.ordinal);
    ackers.find_map(|of| Some(format!("{}: {}", observed.name(of), lags(observed, of)?)))
}

/// Whether the current lag exceeds the threshold.
pub(crate) fn is_far_behind(replication: &Replication) -> bool {
    let lag = replication.lag_seconds;
    lag.is_some_and(|seconds| seconds > LAG_SECONDS_MAX)
}

/// Whether an otherwise healthy member is lagging, however briefly.
pub(crate) fn is_behind(observed: &Observed, ordinal: Ordinal) -> bool {
    let server = observed.server(ordinal);
    let replication = server.and_then(|server| server.replication.as_ref());
    replication.is_some_and(is_far_behind) && standing(observed, ordinal) == Standing::Acker
}

/// Reports persistent lag. Omits the value, which would change the status on every pass.
pub(crate) fn lags(observed: &Observed, ordinal: Ordinal) -> Option<String> {
    if !(is_behind(observed, ordinal) && lags_for_long(observed, ordinal)) {
        return None;
    }
    let replication = observed.server(ordinal)?.replication.as_ref()?;
    let cause = match &replication.applier_waits {
        Some(lock) => format!("Its applier says \"{lock}\": end the session there that holds it"),
        None => "Look there for a long transaction, or a disk that is slower than the primary's"
            .to_owned(),
    };
    Some(format!(
        "it acknowledges, but is more than {LAG_SECONDS_MAX} s behind in applying what it received: \
         its readers see the past, and it can take over only when it has caught up. {cause}"
    ))
}

const STILL_REACHED: &str =
    "it was the primary, and is opened for reads when no writer is led to it any more";

/// Describes a replica state; `None` for a healthy member.
pub(crate) fn shortcoming(
    observed: &Observed,
    ordinal: Ordinal,
    standing: &Standing,
) -> Option<String> {
    let anew = || observed.made_anew(ordinal);
    match standing {
        Standing::Acker => None,
        Standing::NoPod => Some("its Pod does not exist".to_owned()),
        Standing::PodTrouble(trouble) => Some(trouble.clone()),
        Standing::Unreachable(why) => Some(format!("not reachable: {why}")),
        Standing::ApplierStopped(error) if is_want_of_room(error) => Some(format!(
            "its applier stopped for want of room: {error}. It still acknowledges, and is started again within 30 s where the volume has room"
        )),
        Standing::ApplierStopped(error) => Some(format!(
            "its applier stopped: {error}. It still acknowledges; mend on this instance what the error names"
        )),
        Standing::RelayLogsDamaged(error) => Some(format!(
            "its relay logs are damaged ({error}); outside of the acker set they are thrown away and received anew from the primary"
        )),
        Standing::Busy(what) => Some(what.clone()),
        Standing::LacksRows(filter) => Some(format!(
            "its replication was filtered ({filter}), so that rows are missing here; outside of the acker set {}",
            anew()
        )),
        Standing::VolumeUnreadable(why) => Some(format!("its volume cannot be read: {why}")),
        Standing::ToClone => Some("its volume is empty and is to be cloned".to_owned()),
        Standing::ToBoot => Some("it is to be started".to_owned()),
        Standing::StartFails(why) | Standing::Fenced(why) | Standing::TakesWrites(why) => {
            Some(why.clone())
        }
        Standing::ToStop => Some("fenced by hand: its mysqld is to be stopped".to_owned()),
        Standing::ToKill => {
            Some("a server that is not the primary runs on and is to be stopped".to_owned())
        }
        Standing::ToDetach => Some(
            "it receives from a server that is not the primary, and is detached to be compared"
                .to_owned(),
        ),
        Standing::ToFollow => Some("it is to be attached to the primary".to_owned()),
        Standing::BeyondBinlogs(error) => Some(format!(
            "the primary has not kept the binlogs that it would need ({error}); {}",
            anew()
        )),
        Standing::ErrantInRelayLogs(errant) => Some(format!(
            "its relay logs hold {errant}, which nobody acknowledged; outside of the acker set they are archived and reset"
        )),
        Standing::ToTrim { errant, .. } if errant.is_empty() => {
            Some("its tail is cut off its binlog, and what is left is to be looked at".to_owned())
        }
        Standing::ToTrim { errant, ground, .. } => Some(format!(
            "its tail {errant} {}; it is archived and cut off its binlog",
            ground.words()
        )),
        Standing::ToDiscard {
            errant,
            why,
            ground,
            ..
        } => Some(discarded(errant, why, *ground, &anew())),
        Standing::ErrantUnproven { errant, why } => Some(format!(
            "it holds {errant}, which the primary has not, and it is not proved that this may go: nothing on its volume is touched before that is decided. {why}"
        )),
        Standing::Full(claim) => Some(format!(
            "its volume {claim} is full: what it receives waits for room. Enlarge the volume"
        )),
        Standing::CatchingUp => Some("it catches up with the primary".to_owned()),
        Standing::Admissible => Some("it is to be recorded as an acker".to_owned()),
        Standing::Reincarnated => {
            Some("it restarted and is to be recorded anew as an acker".to_owned())
        }
        Standing::ToAdmit => Some("its acknowledgements are to be switched on".to_owned()),
        Standing::StillReached => Some(STILL_REACHED.to_owned()),
        Standing::ToServe => Some("it is to be opened for reads".to_owned()),
    }
}

/// Describes a rollback that needs a re-clone.
fn discarded(errant: &GtidSet, why: &str, ground: Ground, anew: &str) -> String {
    if errant.is_empty() {
        return format!("{why}; {anew}");
    }
    let anew = match ground {
        // An approval overrides the rebuild policy.
        Ground::Consented => "the instance is cloned anew",
        Ground::Proved | Ground::Begun => anew,
    };
    format!(
        "its tail {errant} {}; it cannot be cut off, for {why}; so it is archived, and {anew}",
        ground.words()
    )
}
