//! Checks that the primary Service routes to the primary.
//!
//! The EndpointSlice controller can lag behind the role label, by up to a minute after an API
//! server outage. The operator then adds a fallback EndpointSlice until it catches up.

use std::collections::BTreeSet;

use crate::action::Action;
use crate::observed::{ClientAccess, Observed, Role, Server};
use crate::reason::ServingReason;
use crate::record::Ordinal;

/// The delay before adding the fallback. Kubernetes normally needs a few tenths of a second.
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

/// Whether the Kubernetes-managed endpoints lack the writable, labeled primary.
pub(crate) fn is_misrouted(observed: &Observed) -> bool {
    let (Some(primary), Some(endpoints)) = (
        observed.record.primary_ordinal(),
        observed.primary_endpoints.as_ref(),
    ) else {
        return false;
    };
    let takes_writes = |server: &Server| server.access == ClientAccess::Writes;
    observed.primary_server().is_some_and(takes_writes)
        && has_primary_label(observed, primary)
        && !endpoints.managed.contains(&primary)
}

/// Whether the primary Service selects the instance's Pod.
fn has_primary_label(observed: &Observed, ordinal: Ordinal) -> bool {
    let instance = observed.instances.get(&ordinal);
    let role = instance.and_then(|instance| instance.pod.present()?.role);
    role.is_some_and(Role::receives_writes)
}

/// Whether the instance has the primary label or is still an endpoint of the primary Service.
pub(crate) fn routes_writes_to(observed: &Observed, ordinal: Ordinal) -> bool {
    let endpoints = observed.primary_endpoints.as_ref();
    has_primary_label(observed, ordinal)
        || endpoints.is_some_and(|endpoints| endpoints.managed.contains(&ordinal))
}

/// Adds the fallback endpoint, or removes it once Kubernetes has caught up.
pub(crate) fn plan_fallback_endpoint(observed: &Observed) -> Option<Action> {
    let fallback = observed.primary_endpoints.as_ref()?.fallback;
    let primary = observed.record.primary_ordinal();
    let is_late = observed.waits.misrouted_milliseconds >= FALLBACK_DELAY_MILLISECONDS;
    // A new leader's timer starts at zero, which must not remove an existing fallback.
    let is_needed = is_misrouted(observed) && (is_late || fallback == primary);
    let to = primary.filter(|_| is_needed);
    (to != fallback).then_some(Action::SetFallbackEndpoint { to })
}

/// Whether new connections persistently miss the primary, with no fallback in place.
pub(crate) fn is_misrouted_without_fallback(observed: &Observed) -> bool {
    let fallback = observed
        .primary_endpoints
        .as_ref()
        .and_then(|endpoints| endpoints.fallback);
    is_persistently_misrouted(observed) && fallback != observed.record.primary_ordinal()
}

fn is_persistently_misrouted(observed: &Observed) -> bool {
    observed.waits.misrouted_milliseconds >= MISROUTED_AFTER_MILLISECONDS && is_misrouted(observed)
}

/// Reports persistently incorrect routing.
pub(crate) fn misrouting_reason(observed: &Observed) -> Option<ServingReason> {
    let primary = observed.record.primary_ordinal()?;
    if is_misrouted_without_fallback(observed) {
        return Some(ServingReason::ServiceNotRouted);
    }
    let endpoints = observed.primary_endpoints.as_ref()?;
    let former = endpoints
        .managed
        .iter()
        .find(|ordinal| **ordinal != primary)?;
    is_persistently_misrouted(observed).then_some(ServingReason::StaleEndpoint(*former))
}
