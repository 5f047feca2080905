//! Restarts, promotes and configures the recorded primary. Writes are enabled only when k semi-sync
//! replicas hold all its data (section 9).

use super::{Steps, join};
use crate::action::{Action, Directive};
use crate::observed::{Access, Mysqld, Observed, Reads, Server};
use crate::primary::{answered_without, lets_nobody_in};
use crate::record::{Kind, Record, Step, Transition};
use crate::renewal::{Renewal, renewal};
use crate::semisync::{
    ackers_before_raising, acknowledging, attached, everything_held, holds, k_wanted,
    somebody_knocks,
};
use crate::standing::{RESTART_AFTER_MILLISECONDS, Standing, standing};
use crate::unsent::unsent;
use crate::waits::{goes_on_alone, reads_are_let_through};

/// Restarts the recorded primary in place (re-1).
pub(super) fn resume(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    let Some(primary) = &observed.record.primary else {
        return steps;
    };
    let Some(agent) = observed.agent(primary.ordinal) else {
        return steps;
    };
    match &agent.mysqld {
        Mysqld::Gated { failed_starts, .. }
            if *failed_starts > 0 && agent.settled_milliseconds < RESTART_AFTER_MILLISECONDS => {}
        Mysqld::Gated { .. } if agent.job.is_none() => {
            steps.order(observed, primary.ordinal, Directive::Resume);
            steps.extend(boot_members(observed));
        }
        Mysqld::Gated { .. } | Mysqld::Starting | Mysqld::Running(_) => {
            steps.extend(boot_members(observed));
        }
    }
    steps.extend(super::pods::restarts(observed));
    steps
}

/// Starts the members with their receivers stopped (section 11).
fn boot_members(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    for member in &observed.record.ackers {
        let Some(agent) = observed.agent(member.ordinal) else {
            continue;
        };
        let idle = agent.job.is_none()
            && agent
                .gated_data()
                .is_some_and(|data| data.undo.is_none() && data.uuid == Some(member.uuid));
        if idle
            && matches!(
                agent.mysqld,
                Mysqld::Gated {
                    failed_starts: 0,
                    ..
                }
            )
        {
            steps.order(observed, member.ordinal, Directive::Boot);
        }
    }
    steps
}

/// Promotes the newly recorded primary and enables writes (fo-6, so-5).
pub(super) fn promote(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    let record = &observed.record;
    if let (Some(renewal), Some(primary)) = (renewal(observed), record.primary_ordinal()) {
        match renewal {
            Renewal::Stop => steps.order(observed, primary, Directive::Stop),
            Renewal::Renew => steps.order(observed, primary, Directive::RenewUuid),
            Renewal::Boot => steps.order(observed, primary, Directive::Boot),
            Renewal::Record(record) => steps.record(Some(*record)),
            Renewal::Wait => {}
        }
        return steps;
    }
    let (Some(primary), Some(server)) = (&record.primary, observed.primary_server()) else {
        return steps;
    };
    let since = record
        .transition
        .as_ref()
        .map_or(0, |transition| transition.since);
    let opened = server.access == Access::Writes;
    let promoted = server.replication.is_none() && server.semi_sync.is_some();
    // A member with a new incarnation needs its own transition (R5), so this one must end.
    let lives_again = |member: &crate::record::Member| {
        standing(observed, member.ordinal) == Standing::Reincarnated
    };
    let others_wait = promoted && record.ackers.iter().any(lives_again);
    if server.as_of_version >= since && (opened || others_wait) {
        steps.record(Some(Record {
            transition: None,
            ..record.next()
        }));
        return steps;
    }
    steps.record(lower_k(observed));
    steps.record(super::leave::lower_k(observed));
    let is_source =
        server.replication.is_none() && server.semi_sync == (record.k > 0).then_some(record.k);
    if !(is_source && server.as_of_version >= since) {
        let promote = Directive::Promote {
            until: record.watermark.clone(),
            k: record.k,
        };
        steps.order(observed, primary.ordinal, promote);
        // Replicas may attach meanwhile, because promotion does not change the binlog. Their ACKs
        // must wait for source semi-sync. A writable former primary is killed immediately.
        let others = join::others(observed).others.into_iter();
        steps.others.extend(others.filter(goes_beside_a_promotion));
        return steps;
    }
    steps.record(join::admit(observed));
    steps.extend(join::others(observed));
    if attached(observed).len() >= record.k as usize && everything_held(observed, server) {
        steps.order(observed, primary.ordinal, Directive::Open { k: record.k });
    } else if somebody_knocks(observed) {
        steps.order(
            observed,
            primary.ordinal,
            Directive::SemiSync { k: record.k },
        );
    } else {
        readers(observed, server, &mut steps);
    }
    steps
}

/// Applies `spec.reads` to a primary that cannot accept writes yet (section 9).
fn readers(observed: &Observed, server: &Server, steps: &mut Steps) {
    let Some(primary) = observed.record.primary_ordinal() else {
        return;
    };
    match (observed.spec.reads, server.access) {
        (Reads::Strict, Access::Reads) => {
            steps.order(observed, primary, Directive::CloseReads);
        }
        (Reads::Available, Access::Closed) if reads_are_let_through(observed) => {
            steps.order(observed, primary, Directive::OpenReads);
        }
        (Reads::Available | Reads::Strict, _) => {}
    }
}

fn goes_beside_a_promotion(action: &Action) -> bool {
    match action {
        Action::Order { directive, .. } => {
            matches!(directive, Directive::Follow { .. } | Directive::FenceSelf)
        }
        Action::Record(_)
        | Action::Role { .. }
        | Action::LeadWriters { .. }
        | Action::CreateInstance { .. }
        | Action::DeletePod { .. }
        | Action::KeepVolume { .. }
        | Action::UseVolume { .. }
        | Action::DeleteVolume(_) => false,
    }
}

/// Maintains a running primary: semi-sync, write access and the application account.
pub(super) fn serve(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    let record = &observed.record;
    let (Some(primary), Some(server)) = (&record.primary, observed.primary_server()) else {
        return steps;
    };
    if lets_nobody_in(observed) {
        // Recovery commits the waiting transactions, and k members receive them before clients can
        // read them (section 9).
        steps.order(observed, primary.ordinal, Directive::Stop);
        return steps;
    }
    let wanted = k_enforced(observed);
    if server.replication.is_some() && matches!(server.access, Access::Closed | Access::Reads) {
        // The primary restarted before its promotion, or was given a source manually. Only a
        // writable primary may have one.
        let promote = Directive::Promote {
            until: record.watermark.clone(),
            k: wanted,
        };
        steps.order(observed, primary.ordinal, promote);
        return steps;
    }
    let ask_again =
        super::reconfigure::needs_order(observed) || super::adopt::needs_order(observed);
    // Every command carries the list of unlocked replication accounts (section 14).
    let opens = server.access != Access::Writes && may_open(observed, server);
    // A writable primary with an old version would put a `notStrict` mark on the wrong epoch.
    let behind = observed
        .agent(primary.ordinal)
        .is_some_and(|agent| agent.seen_version < record.version);
    let unaware = behind && server.access == Access::Writes;
    let refresh = !opens && (somebody_knocks(observed) || unaware);
    if ask_again || refresh || server.semi_sync != (wanted > 0).then_some(wanted) {
        steps.order(observed, primary.ordinal, Directive::SemiSync { k: wanted });
    } else if server.access != Access::Writes {
        if opens {
            steps.order(observed, primary.ordinal, Directive::Open { k: record.k });
        } else {
            readers(observed, server, &mut steps);
        }
    } else if !server.app_ready && attached(observed).len() >= record.k as usize {
        steps.order(observed, primary.ordinal, Directive::EnsureApp);
    }
    steps
}

fn may_open(observed: &Observed, server: &Server) -> bool {
    let record = &observed.record;
    // A scale-up keeps the current k, but a new cluster waits for its initial k.
    (record.k > 0 || k_wanted(observed.spec.replicas) == 0 || goes_on_alone(observed))
        && attached(observed).len() >= record.k as usize
        && everything_held(observed, server)
        && record
            .transition
            .as_ref()
            .is_none_or(|transition| transition.step == Step::Removing)
}

/// Records k = 0 for `whenShort: Continue` and cancels any membership change. The server follows
/// afterward (R3), which releases the waiting commits.
pub(super) fn lower_k(observed: &Observed) -> Option<Record> {
    let record = &observed.record;
    if record.k == 0 || !goes_on_alone(observed) {
        return None;
    }
    let kept = |transition: &Transition| transition.step == Step::Promoting;
    Some(Record {
        k: 0,
        transition: record.transition.clone().filter(kept),
        ..record.next()
    })
}

/// The k to configure on the server, which is raised before the record (R3). A transition gives the
/// raising command its own version, so that a late command cannot undo it (R2).
pub(super) fn k_enforced(observed: &Observed) -> u32 {
    match is_raising(&observed.record) {
        Some(_) => super::leave::k_to_reach(observed).max(observed.record.k),
        None => observed.record.k,
    }
}

/// The version at which the current increase of k started.
fn is_raising(record: &Record) -> Option<u64> {
    let transition = record.transition.as_ref()?;
    let raising = transition.kind == Kind::Reconfigure && transition.out.is_empty();
    raising.then_some(transition.since)
}

/// Starts raising k when enough members acknowledge, and aborts if they stop. Records it once the
/// server enforces it and k members hold everything (R3, R5). Leaving k = 0 starts a new, strict
/// epoch.
pub(super) fn raise_k(observed: &Observed) -> Option<Record> {
    let server = observed.primary_server()?;
    let wanted = super::leave::k_to_reach(observed);
    let record = &observed.record;
    // Count as `Continue` does, or k would be raised and lowered repeatedly.
    let ackers = acknowledging(observed);
    let ready = wanted > record.k
        && record.ackers.len() >= ackers_before_raising(observed)
        && ackers.len() >= wanted as usize;
    let holding = |ordinal: &&crate::record::Ordinal| holds(observed, **ordinal, server);
    let holders = ackers.iter().filter(holding).count();
    match (is_raising(record), &record.transition, ready) {
        // Commits wait from here on, so the replicas must have caught up.
        (None, None, true) if holders >= wanted as usize => Some(begin_to_raise(record)),
        (None, Some(_) | None, _) => None,
        (Some(_), _, false) => Some(Record {
            transition: None,
            ..record.next()
        }),
        (Some(since), _, true) => {
            let enforced = server.semi_sync == Some(wanted) && server.as_of_version >= since;
            (enforced && holders >= wanted as usize).then(|| Record {
                k: wanted,
                epoch: record.epoch + u64::from(record.k == 0),
                transition: None,
                ..record.next()
            })
        }
    }
}

/// Copies the primary's `notStrict` mark into the record, so that it survives the loss of the
/// agent. This is unnecessary with k = 0.
pub(super) fn note_not_strict(observed: &Observed) -> Option<Record> {
    answered_without(observed)?;
    let record = &observed.record;
    let noted = Some(record.epoch);
    (record.k > 0 && record.not_strict != noted).then(|| Record {
        not_strict: noted,
        ..record.next()
    })
}

/// Ends a non-strict epoch once k members hold all the primary's data, which re-enables failover.
pub(super) fn renew_epoch(observed: &Observed) -> Option<Record> {
    let server = observed.primary_server()?;
    let record = &observed.record;
    let proper = server.access == Access::Writes
        && record.k > 0
        && server.semi_sync == Some(record.k)
        && record.transition.is_none();
    let due = proper
        && answered_without(observed).is_some()
        && attached(observed).len() >= record.k as usize
        && everything_held(observed, server);
    due.then(|| Record {
        epoch: record.epoch + 1,
        not_strict: None,
        ..record.next()
    })
}

fn begin_to_raise(record: &Record) -> Record {
    let next = record.next();
    Record {
        transition: Some(Transition {
            id: format!("raise-{}", next.version),
            kind: Kind::Reconfigure,
            step: Step::Removing,
            since: next.version,
            from: None,
            to: None,
            out: Vec::new(),
        }),
        ..next
    }
}

/// Whether any instance is being cloned.
pub(super) fn a_clone_runs(observed: &Observed) -> bool {
    observed.instances.values().any(|instance| {
        instance.agent.present().is_some_and(|agent| {
            agent
                .job
                .as_ref()
                .is_some_and(|job| job.starts_with("Clone"))
        })
    })
}

/// Selects a clone donor: a healthy member, or else a primary without waiting commits (section 10).
pub(super) fn donor(observed: &Observed) -> Option<crate::record::Ordinal> {
    let primary = observed.record.primary_ordinal()?;
    let replica = observed
        .record
        .ackers
        .iter()
        .map(|member| member.ordinal)
        // The clone would also lack the unlogged GTIDs and could not replicate.
        .filter(|ordinal| unsent(observed, *ordinal).is_none())
        .find(|ordinal| {
            matches!(
                standing(observed, *ordinal),
                Standing::Acker | Standing::StillReached | Standing::ToServe
            )
        });
    replica.or_else(|| {
        observed
            .primary_server()
            .filter(|server| !server.waiters)
            .map(|_| primary)
    })
}
