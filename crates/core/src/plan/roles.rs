//! Sets the role labels that Services select. A Pod has one only while its role is verified.
//!
//! The exceptions exist because kube-proxy applies one change immediately and delays the next by a
//! second (`minSyncPeriod`). To keep that second out of the write downtime:
//!
//! - A primary with a reachable agent keeps its label while it rejects logins, until it serves
//!   again or its successor is labeled.
//! - The successor is labeled before it accepts writes.
//! - It stops receiving read traffic one pass later, so that the primary Service changes first.

use crate::action::Action;
use crate::by_hand;
use crate::observed::{Access, Instance, Observed, Role, Seen, Server};
use crate::record::{Ordinal, Step, Transition};
use crate::waits::reads_are_let_through;

/// The label changes to make. An empty record changes none, because it may have been lost (R4).
pub(super) fn changes(observed: &Observed) -> Vec<Action> {
    if observed.record.version == 0 {
        return Vec::new();
    }
    observed
        .instances
        .iter()
        .filter_map(|(ordinal, instance)| {
            let has = instance.pod.present()?.role;
            let role = match (has, wanted(observed, *ordinal, instance, has)) {
                (Some(Role::Replica), Some(Role::Primary)) => Some(Role::Promoted),
                (_, role) => role,
            };
            (has != role).then_some(Action::Role { of: *ordinal, role })
        })
        .collect()
}

/// The first instance with an incorrect role label.
pub(crate) fn first_wrong(observed: &Observed) -> Option<Ordinal> {
    changes(observed)
        .into_iter()
        .find_map(|action| match action {
            Action::Role { of, .. } => Some(of),
            Action::Record(_)
            | Action::Order { .. }
            | Action::LeadWriters { .. }
            | Action::CreateInstance { .. }
            | Action::DeletePod { .. }
            | Action::KeepVolume { .. }
            | Action::UseVolume { .. }
            | Action::DeleteVolume(_) => None,
        })
}

/// The desired label. An unreachable instance may still serve clients, so it keeps its label unless
/// the record contradicts it. A replica keeps it for `silenceSeconds`.
fn wanted(
    observed: &Observed,
    ordinal: Ordinal,
    instance: &Instance,
    has: Option<Role>,
) -> Option<Role> {
    let Seen::Unknown(silence) = &instance.agent else {
        if is_about_to_open(observed, ordinal) {
            return Some(Role::Primary);
        }
        let kept = match has {
            Some(Role::Primary | Role::Promoted) => {
                holds_the_place(observed, ordinal).then_some(Role::Primary)
            }
            Some(Role::Replica) => is_being_promoted(observed, ordinal).then_some(Role::Replica),
            None => None,
        };
        return kept.or_else(|| verified(observed, ordinal));
    };
    let is_primary = observed.record.primary_ordinal() == Some(ordinal);
    match has {
        None => None,
        Some(Role::Primary | Role::Promoted) => {
            (is_primary && !observed.record.leaves_primary()).then_some(Role::Primary)
        }
        Some(Role::Replica) => {
            let brief = silence.milliseconds < observed.spec.silence_milliseconds;
            (!is_primary && brief && !by_hand::is_out(observed, ordinal)).then_some(Role::Replica)
        }
    }
}

/// Whether an instance keeps the primary label while not serving: the recorded primary does, and so
/// does its predecessor until the successor is labeled.
fn holds_the_place(observed: &Observed, ordinal: Ordinal) -> bool {
    let record = &observed.record;
    let Some(primary) = record.primary_ordinal() else {
        return false;
    };
    if primary == ordinal {
        return true;
    }
    let next = observed.instances.get(&primary);
    let next_has_it = next
        .and_then(|next| next.pod.present())
        .is_some_and(|pod| pod.role.is_some_and(Role::takes_writes));
    let promoting = |t: &Transition| t.step == Step::Promoting && t.from == Some(ordinal);
    let closed = observed
        .server(ordinal)
        .is_none_or(|server| server.access == Access::Closed);
    record.transition.as_ref().is_some_and(promoting) && !next_has_it && closed
}

/// Whether the new primary is only waiting for replicas. Labeling it now lets the Service update
/// while logins are rejected anyway.
fn is_about_to_open(observed: &Observed, ordinal: Ordinal) -> bool {
    let is_closed_source =
        |server: &Server| server.access == Access::Closed && server.replication.is_none();
    observed.record.primary_ordinal() == Some(ordinal)
        && observed.record.opens_primary()
        && observed.primary_server().is_some_and(is_closed_source)
}

/// A replica keeps its label during promotion, which saves one label change. It is offline, so
/// readers reconnect to another replica.
fn is_being_promoted(observed: &Observed, ordinal: Ordinal) -> bool {
    observed.record.primary_ordinal() == Some(ordinal)
        && observed.record.opens_primary()
        && verified(observed, ordinal).is_none()
}

/// The role that the instance's observed state confirms.
pub(crate) fn verified(observed: &Observed, ordinal: Ordinal) -> Option<Role> {
    let server = observed.server(ordinal)?;
    let primary = observed.record.primary.as_ref()?;
    if primary.ordinal == ordinal {
        let open = match server.access {
            Access::Writes => true,
            // Writes fail with a read-only error.
            Access::Reads => reads_are_let_through(observed),
            Access::Closed | Access::Opening => false,
        };
        let serves = server.uuid == primary.uuid && open;
        return (serves && !observed.record.leaves_primary()).then_some(Role::Primary);
    }
    serves_reads(observed, ordinal, server).then_some(Role::Replica)
}

/// Whether a replica can serve reads. Members keep serving while replication is interrupted by a
/// change of primary.
fn serves_reads(observed: &Observed, ordinal: Ordinal, server: &Server) -> bool {
    let Some(primary) = &observed.record.primary else {
        return false;
    };
    let Some(replication) = &server.replication else {
        return false;
    };
    let between = observed
        .record
        .transition
        .as_ref()
        .is_some_and(|transition| match transition.step {
            Step::Fencing | Step::Demoting => replication.source == Some(primary.uuid),
            Step::Promoting => observed.record.acker(ordinal).is_some(),
            Step::Removing => false,
        });
    let attached = server.follows(primary.uuid).is_some();
    server.access == Access::Reads
        && !by_hand::is_out(observed, ordinal)
        && !observed.is_stuck(ordinal)
        && replication.applier_error.is_none()
        && server.filtered.is_none()
        && (attached || between)
}
