//! Sets the role labels that Services select. A Pod has one only while its role is verified.
//!
//! The exceptions exist because kube-proxy applies one change immediately and delays the next by a
//! second (`minSyncPeriod`). To keep that second out of the write downtime:
//!
//! - A primary keeps its label while it rejects logins or its container is killed, until it serves
//!   again or its successor is labeled.
//! - A replica keeps its label for `silenceSeconds` after losing its source.
//! - The successor is labeled before it accepts writes.
//! - It stops receiving read traffic one pass later, so that the primary Service changes first.

use gtid::Uuid;

use crate::action::Action;
use crate::observed::{ClientAccess, Instance, Observed, ReceiverState, Role, Seen, Server};
use crate::record::{Ordinal, Transition, TransitionPhase, Version};
use crate::replication::read_lag::{is_excluded_for_lag, is_excluded_for_mark};
use crate::requests::manual_fence;
use crate::waits::may_serve_reads_early;

/// The label changes to make. An empty record changes none, because it may have been lost (R4).
pub(crate) fn label_changes(observed: &Observed) -> Vec<Action> {
    if observed.record.version == Version(0) {
        return Vec::new();
    }
    observed
        .instances
        .iter()
        .filter_map(|(ordinal, instance)| {
            let current = instance.pod.present()?.role;
            let role = match (current, desired_role(observed, *ordinal, instance, current)) {
                (Some(Role::Replica), Some(Role::Primary)) => Some(Role::Promoted),
                (_, role) => role,
            };
            (current != role).then_some(Action::SetRoleLabel {
                ordinal: *ordinal,
                role,
            })
        })
        .collect()
}

/// Whether the instance has a Pod that the primary Service should select.
pub(crate) fn needs_primary_label(observed: &Observed, ordinal: Ordinal) -> bool {
    observed.instances.get(&ordinal).is_some_and(|instance| {
        instance.pod.present().is_some_and(|pod| {
            desired_role(observed, ordinal, instance, pod.role) == Some(Role::Primary)
        })
    })
}

/// The first instance with an incorrect role label.
pub(crate) fn first_mislabeled(observed: &Observed) -> Option<Ordinal> {
    label_changes(observed)
        .into_iter()
        .find_map(|action| match action {
            Action::SetRoleLabel { ordinal, .. } => Some(ordinal),
            Action::WriteRecord(_)
            | Action::SendCommand { .. }
            | Action::PinPrimaryService { .. }
            | Action::SetFallbackEndpoint { .. }
            | Action::CreateInstance { .. }
            | Action::DeletePod { .. }
            | Action::PreparePvc { .. }
            | Action::DeletePreparedPvc { .. }
            | Action::RetainPvc { .. }
            | Action::ReusePvc { .. }
            | Action::DeletePvc(_) => None,
        })
}

/// The desired label. An unreachable instance may still serve clients, so it keeps its label unless
/// the record contradicts it. A replica keeps it for `silenceSeconds`.
fn desired_role(
    observed: &Observed,
    ordinal: Ordinal,
    instance: &Instance,
    current: Option<Role>,
) -> Option<Role> {
    let Seen::Unknown(failure) = &instance.agent else {
        if is_about_to_enable_writes(observed, ordinal) {
            return Some(Role::Primary);
        }
        let kept = match current {
            Some(Role::Primary | Role::Promoted) => {
                keeps_primary_label(observed, ordinal).then_some(Role::Primary)
            }
            Some(Role::Replica) => is_being_promoted(observed, ordinal).then_some(Role::Replica),
            None => None,
        };
        let is_fresh = |role: &Role| {
            *role != Role::Replica
                || !(is_excluded_for_lag(observed, ordinal)
                    || is_excluded_for_mark(observed, ordinal))
        };
        return kept.or_else(|| verified_role(observed, ordinal).filter(is_fresh));
    };
    let is_primary = observed.record.primary_ordinal() == Some(ordinal);
    match current {
        None => None,
        Some(Role::Primary | Role::Promoted) => {
            let is_killed = instance.pod.present().is_some_and(|pod| pod.killed);
            let keeps = if is_killed {
                keeps_primary_label(observed, ordinal)
            } else {
                is_primary && !observed.record.is_replacing_primary()
            };
            keeps.then_some(Role::Primary)
        }
        Some(Role::Replica) => {
            let brief = failure.milliseconds < observed.spec.silence_milliseconds;
            (!is_primary && brief && !manual_fence::is_active(observed, ordinal))
                .then_some(Role::Replica)
        }
    }
}

/// Whether an instance keeps the primary label while not serving: the recorded primary does, and so
/// does its predecessor until the successor is labeled.
fn keeps_primary_label(observed: &Observed, ordinal: Ordinal) -> bool {
    let record = &observed.record;
    let Some(primary) = record.primary_ordinal() else {
        return false;
    };
    if primary == ordinal {
        return true;
    }
    let next = observed.instances.get(&primary);
    let successor_labeled = next
        .and_then(|next| next.pod.present())
        .is_some_and(|pod| pod.role.is_some_and(Role::receives_writes));
    let promoting =
        |t: &Transition| t.step == TransitionPhase::Promoting && t.from == Some(ordinal);
    let closed = observed
        .server(ordinal)
        .is_none_or(|server| server.access == ClientAccess::Closed);
    record.transition.as_ref().is_some_and(promoting) && !successor_labeled && closed
}

/// Whether the new primary is only waiting for replicas. Labeling it now lets the Service update
/// while logins are rejected anyway.
fn is_about_to_enable_writes(observed: &Observed, ordinal: Ordinal) -> bool {
    let is_closed_source =
        |server: &Server| server.access == ClientAccess::Closed && server.replication.is_none();
    observed.record.primary_ordinal() == Some(ordinal)
        && observed.record.is_promoting()
        && observed.primary_server().is_some_and(is_closed_source)
}

/// A replica keeps its label during promotion, which saves one label change. It is offline, so
/// readers reconnect to another replica.
fn is_being_promoted(observed: &Observed, ordinal: Ordinal) -> bool {
    observed.record.primary_ordinal() == Some(ordinal)
        && observed.record.is_promoting()
        && verified_role(observed, ordinal).is_none()
}

/// The role that the instance's observed state confirms.
pub(crate) fn verified_role(observed: &Observed, ordinal: Ordinal) -> Option<Role> {
    let server = observed.server(ordinal)?;
    let primary = observed.record.primary.as_ref()?;
    if primary.ordinal == ordinal {
        let open = match server.access {
            ClientAccess::Writes => true,
            // Writes fail with a read-only error.
            ClientAccess::Reads => may_serve_reads_early(observed),
            ClientAccess::Closed | ClientAccess::Opening => false,
        };
        let serves = server.uuid == primary.uuid && open;
        return (serves && !observed.record.is_replacing_primary()).then_some(Role::Primary);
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
    let in_transition = observed
        .record
        .transition
        .as_ref()
        .is_some_and(|transition| match transition.step {
            TransitionPhase::Fencing | TransitionPhase::Demoting => {
                replication.source == Some(primary.uuid)
            }
            TransitionPhase::Promoting => observed.record.acker(ordinal).is_some(),
            TransitionPhase::Removing => false,
        });
    let attached = server.replication_from(primary.uuid).is_some();
    server.access == ClientAccess::Reads
        && !manual_fence::is_active(observed, ordinal)
        && !observed.is_unresponsive(ordinal)
        && replication.applier_error.is_none()
        && server.filtered.is_none()
        && (attached || in_transition || has_just_lost_source(observed, ordinal, primary.uuid))
}

/// Whether a labeled replica is reconnecting to a primary that it reached within `silenceSeconds`.
/// A replica can report a crash before the primary's own agent does.
fn has_just_lost_source(observed: &Observed, ordinal: Ordinal, primary: Uuid) -> bool {
    let pod = observed
        .instances
        .get(&ordinal)
        .and_then(|it| it.pod.present());
    let replication = observed
        .server(ordinal)
        .and_then(|it| it.replication.as_ref());
    let silence = observed
        .agent(ordinal)
        .and_then(|it| it.source_silent_milliseconds);
    pod.is_some_and(|pod| pod.role == Some(Role::Replica))
        && replication.is_some_and(|replication| {
            replication.source == Some(primary) && replication.receiver == ReceiverState::Connecting
        })
        && silence.is_some_and(|silence| silence < observed.spec.silence_milliseconds)
}
