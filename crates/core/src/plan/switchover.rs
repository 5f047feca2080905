//! Plans a switchover (so-1 to so-4). The primary is frozen (made read-only) only after the
//! transition is recorded, and becomes writable again only after the record ends it.

mod frozen;

use super::{Steps, failover};
use crate::action::Directive;
use crate::by_hand;
use crate::observed::{Access, Observed, Seen, Server};
use crate::primary::{PrimaryView, answered_without, provable, view};
use crate::reason::{
    CandidateDefect, DemotionCause, SwitchoverBlocker, SwitchoverReason, SwitchoverTrigger,
};
use crate::record::{Deposed, Kind, Member, Ordinal, Record, Step, Transition};
use crate::request;
use crate::room::Room;
use crate::semisync::{Fenced, FencedMember, is_attached};
use crate::standing::standing;
use crate::unsent::unsent;
use crate::waits::{FREEZE_AGAIN_AFTER_MILLISECONDS, froze_in_vain};

use frozen::{approaches, frozen, is_ending, is_late, refused};
pub(crate) use frozen::{freezes_in_vain, is_frozen, waits_for};

/// How long the freeze waits for running transactions.
const FREEZE_MILLISECONDS: u64 = 5_000;
/// The shorter freeze timeout for a terminating primary.
const FREEZE_HURRIED_MILLISECONDS: u64 = 1_000;
/// The target's maximum lag, which adds to the write downtime (so-1).
const LAG_SECONDS_MAX: u64 = 1;
/// The maximum lag when the primary is terminating and cannot wait.
const LAG_HURRIED_SECONDS_MAX: u64 = 10;

/// A pending switchover, requested or automatic.
struct Wish {
    id: String,
    to: Option<Ordinal>,
}

/// The ID prefixes of automatic switchovers, and their causes.
const OWN: [(&str, SwitchoverTrigger); 5] = [
    (LEAVING, SwitchoverTrigger::PodDeleted),
    (SCALE_DOWN, SwitchoverTrigger::ScaleDown),
    (FENCE, SwitchoverTrigger::ManualFence),
    (FULL, SwitchoverTrigger::DiskFull),
    (ROLLOUT, SwitchoverTrigger::RollingUpdate),
];
const LEAVING: &str = "leaving";
const SCALE_DOWN: &str = "scale-down";
const FENCE: &str = "fence";
const FULL: &str = "full";
const ROLLOUT: &str = "rollout";

/// Describes the cause of a switchover from its transition ID.
pub fn wanted_because(id: &str) -> String {
    let own = id.rsplit_once('-').and_then(|(what, version)| {
        version.parse::<u64>().ok()?;
        OWN.into_iter().find(|(own, _)| *own == what)
    });
    own.map_or_else(
        || SwitchoverTrigger::Request(id.to_owned()),
        |(_, trigger)| trigger,
    )
    .to_string()
}

impl Wish {
    fn own(observed: &Observed, what: &str) -> Self {
        Self {
            id: format!("{what}-{}", observed.record.version + 1),
            to: None,
        }
    }
}

fn wish(observed: &Observed) -> Option<Wish> {
    observed.record.primary.as_ref()?;
    if is_leaving(observed) {
        return Some(Wish::own(observed, LEAVING));
    }
    if let Some(request) = request::open(observed) {
        return Some(Wish {
            id: request.id.clone(),
            to: request.to,
        });
    }
    let extra = |primary: Ordinal| observed.is_extra(primary);
    if observed.record.primary_ordinal().is_some_and(extra) {
        return Some(Wish::own(observed, SCALE_DOWN));
    }
    if by_hand::primary_leaves(observed) {
        return Some(Wish::own(observed, FENCE));
    }
    if hands_over_when_full(observed) {
        return Some(Wish::own(observed, FULL));
    }
    super::pods::primary_is_last_outdated(observed).then(|| Wish::own(observed, ROLLOUT))
}

/// Whether the primary's volume is full and a member has enough free space to take over.
pub(crate) fn hands_over_when_full(observed: &Observed) -> bool {
    let primary = observed.record.primary_ordinal();
    let has_room = |member: &Member| {
        let agent = observed.agent(member.ordinal);
        agent.is_some_and(|agent| agent.room == Room::Enough)
    };
    primary.is_some_and(|primary| observed.is_full(primary))
        && observed.record.ackers.iter().any(has_room)
}

/// Checks the target and records the transition (so-1, so-2). A request for the current primary is
/// only marked as handled.
pub(super) fn begin(observed: &Observed) -> Option<Record> {
    let wish = wish(observed)?;
    let from = observed.record.primary_ordinal()?;
    let server = observed.primary_server()?;
    if observed.record.transition.is_some() {
        return None;
    }
    let alone = observed.spec.replicas == 1 && !observed.is_extra(from);
    // Only user requests are marked. Automatic triggers would cause a write on every pass.
    if is_asked(observed, &wish.id) && (wish.to == Some(from) || alone) {
        return Some(Record {
            handled_requests: request::handled_with(observed, &wish.id, wish.to),
            ..observed.record.next()
        });
    }
    if server.access != Access::Writes {
        return None;
    }
    let to = put_off(observed, &wish)
        .and_then(|()| candidate(observed, &wish))
        .ok()?;
    let next = observed.record.next();
    Some(Record {
        transition: Some(Transition {
            id: wish.id,
            kind: Kind::Switchover,
            step: Step::Demoting,
            since: next.version,
            from: Some(from),
            to: Some(to),
            out: Vec::new(),
        }),
        ..next
    })
}

/// The reason why a pending switchover cannot start, if any.
pub(crate) fn hindrance(observed: &Observed) -> Option<SwitchoverReason> {
    let wish = wish(observed)?;
    if wish.to.is_some() && wish.to == observed.record.primary_ordinal() {
        return None;
    }
    put_off(observed, &wish)
        .and_then(|()| candidate(observed, &wish))
        .err()
        .map(|blocker| SwitchoverReason::Blocked {
            id: wish.id,
            blocker,
        })
}

/// Whether the ID belongs to the user's current request.
fn is_asked(observed: &Observed, id: &str) -> bool {
    let request = observed.request.as_ref();
    request.is_some_and(|request| request.id == id)
}

/// Delays an automatic switchover after a failed attempt, so that it does not freeze the primary on
/// every pass.
fn put_off(observed: &Observed, wish: &Wish) -> Result<(), SwitchoverBlocker> {
    if is_ending(observed) || is_asked(observed, &wish.id) || !froze_in_vain(observed) {
        return Ok(());
    }
    Err(SwitchoverBlocker::RetryBackoff {
        seconds: FREEZE_AGAIN_AFTER_MILLISECONDS / 1000,
    })
}

/// Selects the switchover target (so-1).
fn candidate(observed: &Observed, wish: &Wish) -> Result<Ordinal, SwitchoverBlocker> {
    provable(observed).map_err(SwitchoverBlocker::Unsafe)?;
    let mut refusals = Vec::new();
    let mut fit: Vec<Ordinal> = Vec::new();
    for member in &observed.record.ackers {
        if wish.to.is_some_and(|to| to != member.ordinal) {
            continue;
        }
        match fitness(observed, member.ordinal) {
            Ok(()) if is_attached(observed, member) => fit.push(member.ordinal),
            Ok(()) => refusals.push((member.ordinal, CandidateDefect::Disconnected)),
            Err(defect) => refusals.push((member.ordinal, defect)),
        }
    }
    // Prefer the lowest MySQL version (a source must not be newer than its replicas), then no
    // pending fence, then the most applied transactions (the shortest write downtime).
    fit.sort_by_key(|ordinal| {
        let server = observed.server(*ordinal);
        let applied = server.map(|server| std::cmp::Reverse(server.executed.count()));
        let leaves = observed.is_fenced_by_hand(*ordinal);
        (server.map(|server| server.version), leaves, applied)
    });
    match (fit.first(), wish.to) {
        (Some(ordinal), _) => Ok(*ordinal),
        (None, Some(to)) if refusals.is_empty() => Err(SwitchoverBlocker::TargetNotAcker(to)),
        (None, None) if refusals.is_empty() => Err(SwitchoverBlocker::NoAckers),
        (None, _) => Err(SwitchoverBlocker::NoCandidate(refusals)),
    }
}

fn fitness(observed: &Observed, ordinal: Ordinal) -> Result<(), CandidateDefect> {
    if observed.is_extra(ordinal) {
        return Err(CandidateDefect::ScalingDown);
    }
    if by_hand::is_left_alone(observed, ordinal) {
        return Err(CandidateDefect::ManuallyFenced);
    }
    let instance = observed.instances.get(&ordinal);
    if instance.is_some_and(|instance| instance.pod.is_absent())
        || instance
            .and_then(|i| i.pod.present())
            .is_some_and(|pod| pod.deleting || pod.outdated)
        || observed
            .agent(ordinal)
            .is_some_and(|agent| agent.terminating)
    {
        return Err(CandidateDefect::Restarting);
    }
    if observed
        .agent(ordinal)
        .is_some_and(|agent| agent.room != Room::Enough)
    {
        return Err(CandidateDefect::LowDiskSpace);
    }
    if let Some(defect) = standing(observed, ordinal).unfit() {
        return Err(defect);
    }
    let replication = observed
        .server(ordinal)
        .and_then(|server| server.replication.as_ref());
    if let Some(unsent) = unsent(observed, ordinal) {
        return Err(CandidateDefect::MissingUnlogged(unsent));
    }
    match replication {
        None => Err(CandidateDefect::NotReplicating),
        Some(r) if !r.applier => Err(CandidateDefect::ApplierStopped),
        // Omit the actual lag, which would change the status on every pass.
        Some(r) if r.lag_seconds.is_some_and(|lag| lag > lag_max(observed)) => {
            Err(CandidateDefect::Lagging {
                seconds: lag_max(observed),
            })
        }
        Some(_) => Ok(()),
    }
}

fn lag_max(observed: &Observed) -> u64 {
    match is_leaving(observed) {
        true => LAG_HURRIED_SECONDS_MAX,
        false => LAG_SECONDS_MAX,
    }
}

/// The primary's Pod is being deleted.
fn is_leaving(observed: &Observed) -> bool {
    let Some(primary) = observed.record.primary_ordinal() else {
        return false;
    };
    let instance = observed.instances.get(&primary);
    let pod = instance.map(|instance| &instance.pod);
    // After a forced deletion, Services drop the Pod before the kubelet stops it.
    let is_gone = pod.is_some_and(Seen::is_absent) && observed.agent(primary).is_some();
    is_ending(observed) || is_gone || pod.and_then(Seen::present).is_some_and(|pod| pod.deleting)
}

/// Freezes the primary, fences the members and records the new primary (so-3, so-4).
pub(super) fn plan(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    let record = &observed.record;
    let (Some(transition), Some(primary)) = (&record.transition, &record.primary) else {
        return steps;
    };
    match view(observed, primary) {
        PrimaryView::Down { clean: false } => {
            steps.record(failover::begin(observed));
            return steps;
        }
        PrimaryView::Down { clean: true }
        | PrimaryView::DataGone
        | PrimaryView::Silent { .. }
        | PrimaryView::Stuck { .. } => {
            match frozen_set_is_fenced(observed, transition) {
                Some((chosen, ackers)) => {
                    steps.record(hand_over(observed, transition, &chosen, &ackers, false));
                }
                None => steps.record(lost_meanwhile(observed)),
            }
            return steps;
        }
        PrimaryView::Answers | PrimaryView::Starting => {}
    }
    let Some(server) = observed.primary_server() else {
        return steps;
    };
    if refused(observed, transition, primary.ordinal) {
        steps.record(Some(undo(observed, transition)));
        return steps;
    }
    match frozen(server, transition) {
        false => steps.order(observed, primary.ordinal, freeze(observed, transition)),
        true => collect(observed, transition, server, &mut steps),
    }
    steps
}

/// Starts a normal failover if the primary fails before the members are fenced.
fn lost_meanwhile(observed: &Observed) -> Option<Record> {
    let primary = observed.record.primary.as_ref()?;
    match crate::primary::suspicion(observed, primary) {
        crate::primary::Suspicion::Lost(_) => failover::begin(observed),
        crate::primary::Suspicion::None | crate::primary::Suspicion::Unclear(_) => None,
    }
}

fn freeze(observed: &Observed, transition: &Transition) -> Directive {
    Directive::Freeze {
        id: transition.id.clone(),
        wait_milliseconds: if is_ending(observed) {
            FREEZE_HURRIED_MILLISECONDS
        } else {
            FREEZE_MILLISECONDS
        },
    }
}

/// The handled requests after this switchover completes or aborts. Automatic ones are omitted.
fn handled(observed: &Observed, transition: &Transition) -> Vec<String> {
    match is_asked(observed, &transition.id) {
        true => {
            let named = observed.request.as_ref().and_then(|request| request.to);
            let to = transition.to.filter(|_| named.is_some());
            request::handled_with(observed, &transition.id, to)
        }
        false => observed.record.handled_requests.clone(),
    }
}

/// Records the abort. A later pass re-enables writes on the primary.
fn undo(observed: &Observed, transition: &Transition) -> Record {
    let next = observed.record.next();
    let handled_requests = handled(observed, transition);
    // The epoch is raised as in an aborted failover.
    let epoch = next.epoch + u64::from(answered_without(observed).is_none());
    Record {
        transition: None,
        epoch,
        handled_requests,
        ..next
    }
}

/// Waits until the target has applied all the primary's transactions, then fences the members.
fn collect(observed: &Observed, transition: &Transition, server: &Server, steps: &mut Steps) {
    let Some(to) = transition.to else { return };
    let complete = frozen_set_is_fenced(observed, transition)
        .filter(|(chosen, _)| chosen.received == server.executed);
    if let (Some((chosen, ackers)), Ok(())) = (complete, provable(observed)) {
        steps.record(hand_over(observed, transition, &chosen, &ackers, true));
        return;
    }
    let candidate = observed.server(to);
    let reached = candidate.is_some_and(|it| it.executed.contains(&server.executed));
    let gets_there = candidate.is_some_and(|it| approaches(it, server));
    if provable(observed).is_err() || !(reached || gets_there) || is_late(observed) {
        // Abort, because writes are down while the primary is frozen.
        steps.record(Some(undo(observed, transition)));
        return;
    }
    if reached {
        fence(observed, transition, server, steps);
    }
}

fn fence(observed: &Observed, transition: &Transition, server: &Server, steps: &mut Steps) {
    for member in &observed.record.ackers {
        let other = observed.server(member.ordinal);
        let complete = other.is_some_and(|it| it.received().contains(&server.executed));
        let fenced = crate::semisync::fenced_member(observed, member, transition.since).is_ok();
        // A disconnected member cannot catch up, so it is fenced immediately.
        let comes = other.is_some_and(|it| it.follows(server.uuid).is_some());
        if (complete || !comes) && !fenced && observed.agent(member.ordinal).is_some() {
            steps.order(observed, member.ordinal, Directive::Fence);
        }
    }
}

/// The target and its future members, once |K|−k+1 members including the target are fenced and it
/// has applied everything they received.
fn frozen_set_is_fenced(
    observed: &Observed,
    transition: &Transition,
) -> Option<(FencedMember, Vec<FencedMember>)> {
    let fenced = Fenced::proven_by(observed, transition.since).ok()?;
    let chosen = fenced
        .members()
        .iter()
        .find(|m| Some(m.member.ordinal) == transition.to)?
        .clone();
    if !chosen.executed.contains(&chosen.received)
        || !chosen.received.contains(&observed.record.watermark)
    {
        return None;
    }
    if fenced
        .members()
        .iter()
        .any(|m| !chosen.received.contains(&m.received))
    {
        return None;
    }
    let ackers = fenced
        .members()
        .iter()
        .filter(|m| m.member.ordinal != chosen.member.ordinal && m.received == chosen.received)
        .cloned()
        .collect();
    Some((chosen, ackers))
}

/// Records the new primary (so-4). `strict` means that the old primary confirmed freezing with
/// exactly the target's GTID set.
fn hand_over(
    observed: &Observed,
    transition: &Transition,
    chosen: &FencedMember,
    ackers: &[FencedMember],
    strict: bool,
) -> Option<Record> {
    let old = observed.record.primary.as_ref()?;
    let next = observed.record.next();
    let deposed = Deposed {
        uuid: old.uuid,
        epoch: next.epoch,
        kept: chosen.received.clone(),
        strict: strict && next.k >= 1,
        unasked: false,
        why: DemotionCause::Switchover {
            id: transition.id.clone(),
        }
        .to_string(),
    };
    Some(Record {
        epoch: next.epoch + 1,
        primary: Some(chosen.member.clone()),
        ackers: ackers.iter().map(|fenced| fenced.member.clone()).collect(),
        watermark: chosen.received.clone(),
        transition: Some(Transition {
            step: Step::Promoting,
            since: next.version,
            to: Some(chosen.member.ordinal),
            ..transition.clone()
        }),
        deposed: next.deposed.iter().cloned().chain([deposed]).collect(),
        handled_requests: handled(observed, transition),
        ..next
    })
}
