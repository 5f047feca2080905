//! Advances each replica toward the semi-sync set according to its state (sections 4, 8 and 10).
//! Data is overwritten only if it is proven unneeded or approved, and k other replicas are
//! attached.

use super::Steps;
use super::primary::{a_clone_runs, donor};
use crate::action::{Action, Directive};
use crate::by_hand;
use crate::consent;
use crate::observed::{Access, Observed, Rebuild, Seen};
use crate::reason::PodDeletionCause;
use crate::record::{Member, Ordinal, Record, Step};
use crate::semisync::attached;
use crate::standing::{Ground, Standing, standing};

/// Plans the commands for every instance except the primary.
pub(super) fn others(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    let Some(primary) = observed.record.primary_ordinal() else {
        return steps;
    };
    let mut clone_free = !a_clone_runs(observed);
    for ordinal in observed
        .instances
        .keys()
        .copied()
        .filter(|ordinal| *ordinal != primary)
    {
        // A surplus instance is managed normally while it is still a member.
        let out = observed.is_extra(ordinal) && observed.record.acker(ordinal).is_none();
        if out || is_leaving(observed, ordinal) {
            continue;
        }
        if by_hand::is_left_alone(observed, ordinal) {
            if standing(observed, ordinal) == Standing::ToKill {
                steps.order(observed, ordinal, Directive::FenceSelf);
            }
            continue;
        }
        if let Some(action) = on_old_generation(observed, ordinal) {
            steps.push(action);
            continue;
        }
        let standing = standing(observed, ordinal);
        if standing == Standing::ToClone {
            if !std::mem::take(&mut clone_free) {
                continue;
            }
            clone(observed, ordinal, &mut steps);
        } else {
            one(observed, ordinal, standing, &mut steps);
        }
        enforce(observed, ordinal, &mut steps);
    }
    steps
}

/// Sends the durability level to a server that needs it and gets no other command.
fn enforce(observed: &Observed, ordinal: Ordinal, steps: &mut Steps) {
    let ordered = |action: &Action| matches!(action, Action::Order { to, .. } if *to == ordinal);
    let to_hear = |server: &crate::observed::Server| {
        // The command that reverts drift also carries the level.
        super::level::is_to_hear(&observed.record, server) && !super::settings::drifted(server)
    };
    if observed.server(ordinal).is_some_and(to_hear) && !steps.others.iter().any(ordered) {
        steps.order(observed, ordinal, Directive::Enforce);
    }
}

fn is_leaving(observed: &Observed, ordinal: Ordinal) -> bool {
    observed
        .agent(ordinal)
        .is_some_and(|agent| agent.terminating)
}

fn clone(observed: &Observed, ordinal: Ordinal, steps: &mut Steps) {
    let Some(donor) = donor(observed) else {
        if waits_in_vain(observed, ordinal) {
            stop_primary(observed, steps);
        }
        return;
    };
    let Some(donor_uuid) = observed.server(donor).map(|server| server.uuid) else {
        return;
    };
    steps.order(observed, ordinal, Directive::Clone { donor, donor_uuid });
    if Some(donor) == observed.record.primary_ordinal() {
        // Every command carries the list of unlocked replication accounts (section 14).
        let k = super::primary::k_enforced(observed);
        steps.order(observed, donor, Directive::SemiSync { k });
    } else {
        // The donor's account list may predate the recipient or its volume generation.
        steps.order(observed, donor, Directive::Enforce);
    }
}

/// Detects a deadlock: commits wait for a replica that must be cloned first, and cloning from a
/// donor with waiting commits hangs (section 3, fact 16).
fn waits_in_vain(observed: &Observed, joiner: Ordinal) -> bool {
    let long = observed.spec.silence_milliseconds;
    let settled = observed
        .agent(joiner)
        .is_some_and(|agent| agent.settled_milliseconds >= long);
    let gone = |ordinal: Ordinal| match observed.instances.get(&ordinal).map(|i| &i.agent) {
        Some(Seen::Unknown(silence)) => silence.milliseconds >= long,
        Some(Seen::Present(_) | Seen::Absent) | None => {
            standing(observed, ordinal) == Standing::ToClone
        }
    };
    settled
        && observed
            .primary_server()
            .is_some_and(|server| server.stalled)
        && observed
            .record
            .ackers
            .iter()
            .all(|member| gone(member.ordinal))
}

/// Crash recovery commits the waiting transactions, and k members receive them before clients can
/// read them (section 9).
fn stop_primary(observed: &Observed, steps: &mut Steps) {
    if let Some(primary) = observed.record.primary_ordinal() {
        steps.order(observed, primary, Directive::Stop);
    }
}

fn one(observed: &Observed, ordinal: Ordinal, standing: Standing, steps: &mut Steps) {
    let (Some(primary), Some(server)) = (&observed.record.primary, observed.primary_server())
    else {
        return;
    };
    match standing {
        Standing::ToBoot => steps.order(observed, ordinal, Directive::Boot),
        Standing::ToKill | Standing::TakesWrites(_) => {
            steps.order(observed, ordinal, Directive::FenceSelf);
        }
        Standing::ToDetach => steps.order(observed, ordinal, Directive::Fence),
        Standing::ToFollow => {
            let within = server.written();
            let follow = Directive::Follow {
                source: primary.ordinal,
                source_uuid: primary.uuid,
                within,
            };
            steps.order(observed, ordinal, follow);
        }
        // A member's received transactions count in a failover (fo-2), so it must leave K before
        // any are discarded (R5).
        Standing::RelayLogsDamaged(_) | Standing::LacksRows(_) | Standing::ErrantInRelayLogs(_)
            if observed.record.acker(ordinal).is_some() => {}
        // Relay log damage is local, because receivers verify event checksums.
        Standing::RelayLogsDamaged(_) | Standing::ErrantInRelayLogs(_) => {
            let kept = server.written();
            steps.order(observed, ordinal, Directive::DiscardRelayLogs { kept });
        }
        Standing::BeyondBinlogs(_) | Standing::LacksRows(_) => {
            if observed.spec.rebuild == Rebuild::Auto {
                new_generation(observed, ordinal, steps);
            }
        }
        // Truncation keeps the data and saves what it removes, so policy `Manual` allows it.
        Standing::ToTrim { epoch, kept, .. } => {
            steps.order(observed, ordinal, Directive::Trim { epoch, kept });
        }
        Standing::ToDiscard {
            epoch,
            kept,
            ground,
            ..
        } => {
            if observed.spec.rebuild == Rebuild::Auto || ground == Ground::Consented {
                rebuild(observed, ordinal, epoch, kept, steps);
            }
        }
        Standing::ToAdmit => steps.order(
            observed,
            ordinal,
            Directive::Admit {
                source_uuid: primary.uuid,
            },
        ),
        // The old primary may still have the primary label (decision 0004).
        Standing::ToServe if is_being_left(observed, ordinal) => {}
        Standing::ToServe => steps.order(observed, ordinal, Directive::ServeReads),
        Standing::ErrantUnproven { .. } => close(observed, ordinal, steps),
        Standing::NoPod
        | Standing::PodTrouble(_)
        | Standing::Unreachable(_)
        | Standing::ApplierStopped(_)
        | Standing::Busy(_)
        | Standing::VolumeUnreadable(_)
        | Standing::StartFails(_)
        | Standing::ToStop
        | Standing::Fenced(_)
        | Standing::ToClone
        | Standing::Full(_)
        | Standing::CatchingUp
        | Standing::Admissible
        | Standing::Reincarnated
        | Standing::StillReached
        | Standing::Acker => {}
    }
}

/// Whether this is the old primary of a promotion in progress, which must reject logins.
fn is_being_left(observed: &Observed, ordinal: Ordinal) -> bool {
    observed
        .record
        .transition
        .as_ref()
        .is_some_and(|transition| {
            transition.step == Step::Promoting && transition.from == Some(ordinal)
        })
}

/// Takes an instance with unproven errant transactions offline, leaving its data intact (re-4).
fn close(observed: &Observed, ordinal: Ordinal, steps: &mut Steps) {
    if observed
        .server(ordinal)
        .is_some_and(|server| server.access == Access::Reads)
    {
        steps.order(observed, ordinal, Directive::CloseReads);
    }
}

/// Re-clones in place if k other members are attached, otherwise onto a new volume (section 10).
fn rebuild(
    observed: &Observed,
    ordinal: Ordinal,
    epoch: u64,
    kept: gtid::GtidSet,
    steps: &mut Steps,
) {
    let k = observed.record.k as usize;
    if attached(observed)
        .into_iter()
        .filter(|acker| *acker != ordinal)
        .count()
        >= k
    {
        steps.order(observed, ordinal, Directive::Discard { epoch, kept });
        return;
    }
    if !others_come(observed, ordinal) {
        new_generation(observed, ordinal, steps);
    }
}

/// Whether k other replicas are members or about to be, which makes a new volume unnecessary.
fn others_come(observed: &Observed, except: Ordinal) -> bool {
    let primary = observed.record.primary_ordinal();
    let others = observed.instances.keys().copied();
    others
        .filter(|ordinal| *ordinal != except && Some(*ordinal) != primary)
        .filter(|ordinal| ordinal.0 < observed.spec.replicas)
        .filter(|ordinal| comes(&standing(observed, *ordinal)))
        .count()
        >= observed.record.k as usize
}

/// Rebuilds on a new volume. The old one is retained, so no other replica is required.
fn new_generation(observed: &Observed, ordinal: Ordinal, steps: &mut Steps) {
    let claim = observed
        .instances
        .get(&ordinal)
        .and_then(|instance| instance.claim.present());
    if claim.is_none_or(|claim| claim.generation < observed.record.generation(ordinal)) {
        return; // the new generation is recorded already
    }
    steps.record(observed.on_new_volume(ordinal));
}

/// Records a new volume generation for an approved rebuild.
pub(super) fn given_up(observed: &Observed) -> Option<Record> {
    consent::given_up(observed)?.record(observed)
}

/// Deletes a Pod that uses an older volume generation than recorded.
fn on_old_generation(observed: &Observed, ordinal: Ordinal) -> Option<Action> {
    let instance = observed.instances.get(&ordinal)?;
    let pod = instance.pod.present().filter(|pod| !pod.deleting)?;
    let wanted = observed.record.generation(ordinal);
    // The new generation's PVC is created together with its Pod.
    let old = match &instance.claim {
        Seen::Present(claim) => claim.generation < wanted,
        Seen::Absent => wanted > 0 && pod.outdated,
        Seen::Unknown(_) => false,
    };
    let given_up = instance
        .claim
        .present()
        .is_some_and(|claim| claim.deleting || observed.record.given_up(&claim.uid).is_some());
    let cause = PodDeletionCause::Rebuild {
        generation: wanted,
        deletes_pvc: given_up,
    };
    old.then(|| Action::DeletePod {
        ordinal,
        uid: pod.uid.clone(),
        why: cause.to_string(),
    })
}

/// Adds a replica to K before its acknowledgements are enabled (section 4). The same write closes
/// the `deposed` entry of a verified former primary.
pub(super) fn admit(observed: &Observed) -> Option<Record> {
    let record = &observed.record;
    if record
        .transition
        .as_ref()
        .is_some_and(|transition| !transition.out.is_empty())
    {
        return None;
    }
    let ordinal = (0..observed.spec.replicas)
        .map(Ordinal)
        .filter(|ordinal| {
            Some(*ordinal) != record.primary_ordinal() && !is_leaving(observed, *ordinal)
        })
        .find(|ordinal| standing(observed, *ordinal) == Standing::Admissible)?;
    let agent = observed.agent(ordinal)?;
    let server = agent.server()?;
    let brings_to_k = record.ackers.len() + 1 == record.k as usize;
    if brings_to_k && !crate::semisync::holds(observed, ordinal, observed.primary_server()?) {
        return None;
    }
    let member = Member {
        ordinal,
        uuid: server.uuid,
        incarnation: agent.incarnation.clone(),
    };
    let mut next = record.next();
    next.deposed.retain(|deposed| deposed.uuid != member.uuid);
    next.ackers.push(member);
    next.ackers.sort();
    Some(next)
}

/// Clears the `deposed` entries once every replica is a healthy member, since none can then return
/// with errant transactions. This includes surplus instances, which a scale-up may bring back.
pub(super) fn close_deposed(observed: &Observed) -> Option<Record> {
    let record = &observed.record;
    if record.deposed.is_empty() || record.transition.is_some() {
        return None;
    }
    let others = observed.instances.keys().copied();
    let all_verified = others
        .filter(|ordinal| Some(*ordinal) != record.primary_ordinal())
        .all(|ordinal| standing(observed, ordinal) == Standing::Acker);
    all_verified.then(|| crate::record::Record {
        deposed: Vec::new(),
        ..record.next()
    })
}

/// Whether the instance is acknowledging, or will be without needing a clone.
pub(crate) fn comes(standing: &Standing) -> bool {
    match standing {
        Standing::ToBoot
        | Standing::ToTrim { .. }
        | Standing::ToFollow
        | Standing::CatchingUp
        | Standing::Admissible
        | Standing::Reincarnated
        | Standing::ToAdmit
        | Standing::StillReached
        | Standing::ToServe
        | Standing::Acker => true,
        Standing::NoPod
        | Standing::PodTrouble(_)
        | Standing::Unreachable(_)
        | Standing::ApplierStopped(_)
        | Standing::RelayLogsDamaged(_)
        | Standing::LacksRows(_)
        | Standing::Busy(_)
        | Standing::Full(_)
        | Standing::VolumeUnreadable(_)
        | Standing::ToClone
        | Standing::StartFails(_)
        | Standing::ToStop
        | Standing::Fenced(_)
        | Standing::ToKill
        | Standing::TakesWrites(_)
        | Standing::ToDetach
        | Standing::ErrantInRelayLogs(_)
        | Standing::BeyondBinlogs(_)
        | Standing::ToDiscard { .. }
        | Standing::ErrantUnproven { .. } => false,
    }
}
