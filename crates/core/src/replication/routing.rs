//! Checks that the primary Service routes to the primary.
//!
//! The route has two links, and the operator can replace each while it fails:
//!
//! - The Service selects the primary by its role label. If an admission webhook refuses or delays
//!   Pod updates, the operator pins the selector to the primary's ordinal.
//! - The EndpointSlice controller follows the selector, but can lag by up to a minute after an API
//!   server outage. The operator then adds a fallback EndpointSlice.

use std::collections::BTreeSet;

use crate::action::Action;
use crate::observed::{ClientAccess, Observed, Role, Seen, Server};
use crate::reason::ServingReason;
use crate::record::Ordinal;
use crate::replication::roles::needs_primary_label;

/// The delay before either replacement. Kubernetes normally needs a few tenths of a second.
pub const FALLBACK_DELAY_MILLISECONDS: u64 = 1_000;

/// The delay before incorrect routing is reported.
pub const MISROUTED_AFTER_MILLISECONDS: u64 = 3_000;

/// The endpoints of the primary Service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PrimaryEndpoints {
    /// The endpoints managed by Kubernetes.
    pub managed: BTreeSet<Ordinal>,
    /// The endpoint in the operator's fallback EndpointSlice.
    pub fallback: Option<Ordinal>,
}

/// Whether the primary is writable, and its Service does not select only that Pod, or the
/// Kubernetes-managed endpoints lack it.
pub(crate) fn is_misrouted(observed: &Observed) -> bool {
    writable_primary(observed).is_some_and(|primary| {
        let mut instances = observed.instances.keys();
        is_unselected(observed, primary)
            || instances.any(|other| *other != primary && is_selected(observed, *other))
            || lacks_managed_endpoint(observed, primary)
    })
}

fn writable_primary(observed: &Observed) -> Option<Ordinal> {
    let takes_writes = |server: &Server| server.access == ClientAccess::Writes;
    let primary = observed.record.primary_ordinal();
    primary.filter(|_| observed.primary_server().is_some_and(takes_writes))
}

fn has_primary_label(observed: &Observed, ordinal: Ordinal) -> bool {
    let instance = observed.instances.get(&ordinal);
    let role = instance.and_then(|instance| instance.pod.present()?.role);
    role.is_some_and(Role::receives_writes)
}

/// Whether the primary Service selects the instance's Pod.
fn is_selected(observed: &Observed, ordinal: Ordinal) -> bool {
    let instance = observed.instances.get(&ordinal);
    match observed.pinned_primary {
        Some(pinned) => pinned == ordinal && instance.is_some_and(|it| it.pod.present().is_some()),
        None => has_primary_label(observed, ordinal),
    }
}

/// Whether the primary Service is known not to select the instance.
fn is_unselected(observed: &Observed, ordinal: Ordinal) -> bool {
    let instance = observed.instances.get(&ordinal);
    let is_unknown = instance.is_some_and(|it| matches!(it.pod, Seen::Unknown(_)));
    !is_unknown && !is_selected(observed, ordinal)
}

fn lacks_managed_endpoint(observed: &Observed, ordinal: Ordinal) -> bool {
    let endpoints = observed.primary_endpoints.as_ref();
    endpoints.is_some_and(|endpoints| !endpoints.managed.contains(&ordinal))
}

/// Whether the primary Service selects the instance or still has it as an endpoint.
pub(crate) fn routes_writes_to(observed: &Observed, ordinal: Ordinal) -> bool {
    let endpoints = observed.primary_endpoints.as_ref();
    is_selected(observed, ordinal)
        || endpoints.is_some_and(|endpoints| endpoints.managed.contains(&ordinal))
}

/// Pins the Service to the primary while the role labels are wrong, and releases it once they are
/// right. An existing pin moves without a delay, at the moment at which the label would.
pub(crate) fn plan_pin(observed: &Observed) -> Option<Action> {
    let primary = observed.record.primary_ordinal()?;
    if !needs_primary_label(observed, primary) {
        return None;
    }
    let is_labeled_correctly =
        |ordinal: &Ordinal| has_primary_label(observed, *ordinal) == (*ordinal == primary);
    let are_labels_correct = observed.instances.keys().all(is_labeled_correctly);
    let is_late = observed.waits.misrouted_milliseconds >= FALLBACK_DELAY_MILLISECONDS
        && is_misrouted(observed);
    let is_needed = !are_labels_correct && (is_late || observed.pinned_primary.is_some());
    let to = is_needed.then_some(primary);
    (to != observed.pinned_primary).then_some(Action::PinPrimaryService { to })
}

/// Adds the fallback endpoint, or removes it once Kubernetes has caught up.
pub(crate) fn plan_fallback_endpoint(observed: &Observed) -> Option<Action> {
    let fallback = observed.primary_endpoints.as_ref()?.fallback;
    // The timer has already run for the label, and Kubernetes needs time to follow the pin.
    let delay = match observed.pinned_primary {
        Some(_) => MISROUTED_AFTER_MILLISECONDS,
        None => FALLBACK_DELAY_MILLISECONDS,
    };
    let is_late = observed.waits.misrouted_milliseconds >= delay;
    let to = writable_primary(observed).filter(|primary| {
        // A new leader's timer starts at zero, which must not remove an existing fallback.
        (is_late || fallback == Some(*primary))
            && is_selected(observed, *primary)
            && lacks_managed_endpoint(observed, *primary)
    });
    (to != fallback).then_some(Action::SetFallbackEndpoint { to })
}

/// Whether new connections to the primary Service cannot reach the writable primary. Endpoints get
/// a moment to follow the selector.
pub(crate) fn is_primary_unrouted(observed: &Observed) -> bool {
    let endpoints = observed.primary_endpoints.as_ref();
    let fallback = endpoints.and_then(|endpoints| endpoints.fallback);
    writable_primary(observed).is_some_and(|primary| {
        let has_no_endpoint = is_persistently_misrouted(observed)
            && lacks_managed_endpoint(observed, primary)
            && fallback != Some(primary);
        is_unselected(observed, primary) || has_no_endpoint
    })
}

fn is_persistently_misrouted(observed: &Observed) -> bool {
    observed.waits.misrouted_milliseconds >= MISROUTED_AFTER_MILLISECONDS && is_misrouted(observed)
}

/// Why the Service does not route to the primary.
pub(crate) fn unrouted_reason(observed: &Observed) -> ServingReason {
    match observed.record.primary_ordinal() {
        Some(primary) if is_unselected(observed, primary) => ServingReason::PrimaryNotSelected,
        Some(_) | None => ServingReason::ServiceNotRouted,
    }
}

/// Reports persistently incorrect routing.
pub(crate) fn misrouting_reason(observed: &Observed) -> Option<ServingReason> {
    let primary = observed.record.primary_ordinal()?;
    if !is_persistently_misrouted(observed) {
        return None;
    }
    if is_primary_unrouted(observed) {
        return Some(unrouted_reason(observed));
    }
    let mut managed = observed.primary_endpoints.as_ref()?.managed.iter();
    let former = managed.find(|it| **it != primary && !is_selected(observed, **it))?;
    Some(ServingReason::StaleEndpoint(*former))
}
