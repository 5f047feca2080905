//! Checks that the primary Service routes to the primary.
//!
//! The EndpointSlice controller can lag behind the role label, by up to a minute after an API
//! server outage. The operator then adds a fallback EndpointSlice until it catches up.

use std::collections::BTreeSet;

use crate::action::Action;
use crate::observed::{Access, Observed, Role, Server};
use crate::reason::ServingReason;
use crate::record::Ordinal;

/// The delay before adding the fallback. Kubernetes normally needs a few tenths of a second.
pub const LED_AFTER_MILLISECONDS: u64 = 1_000;

/// The delay before incorrect routing is reported.
pub const ASTRAY_AFTER_MILLISECONDS: u64 = 3_000;

/// The endpoints of the primary Service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Route {
    /// The endpoints managed by Kubernetes.
    pub theirs: BTreeSet<Ordinal>,
    /// The endpoint in the operator's fallback EndpointSlice.
    pub ours: Option<Ordinal>,
}

/// Whether the Kubernetes-managed endpoints lack the writable, labeled primary.
pub(crate) fn is_astray(observed: &Observed) -> bool {
    let (Some(primary), Some(route)) = (
        observed.record.primary_ordinal(),
        observed.writers_led_to.as_ref(),
    ) else {
        return false;
    };
    let takes_writes = |server: &Server| server.access == Access::Writes;
    observed.primary_server().is_some_and(takes_writes)
        && is_labelled_for_writers(observed, primary)
        && !route.theirs.contains(&primary)
}

/// Whether the primary Service selects the instance's Pod.
fn is_labelled_for_writers(observed: &Observed, of: Ordinal) -> bool {
    let instance = observed.instances.get(&of);
    let role = instance.and_then(|instance| instance.pod.present()?.role);
    role.is_some_and(Role::takes_writes)
}

/// Whether the instance has the primary label or is still an endpoint of the primary Service.
pub(crate) fn leads_writers_to(observed: &Observed, of: Ordinal) -> bool {
    let route = observed.writers_led_to.as_ref();
    is_labelled_for_writers(observed, of) || route.is_some_and(|route| route.theirs.contains(&of))
}

/// Adds the fallback endpoint, or removes it once Kubernetes has caught up.
pub(crate) fn lead(observed: &Observed) -> Option<Action> {
    let ours = observed.writers_led_to.as_ref()?.ours;
    let primary = observed.record.primary_ordinal();
    let is_late = observed.waits.astray_milliseconds >= LED_AFTER_MILLISECONDS;
    // A new leader's timer starts at zero, which must not remove an existing fallback.
    let is_needed = is_astray(observed) && (is_late || ours == primary);
    let to = primary.filter(|_| is_needed);
    (to != ours).then_some(Action::LeadWriters { to })
}

/// Whether new connections persistently miss the primary, with no fallback in place.
pub(crate) fn is_astray_for_long(observed: &Observed) -> bool {
    let ours = observed.writers_led_to.as_ref().and_then(|it| it.ours);
    stays_astray(observed) && ours != observed.record.primary_ordinal()
}

fn stays_astray(observed: &Observed) -> bool {
    observed.waits.astray_milliseconds >= ASTRAY_AFTER_MILLISECONDS && is_astray(observed)
}

/// Reports persistently incorrect routing.
pub(crate) fn sentence(observed: &Observed) -> Option<ServingReason> {
    let primary = observed.record.primary_ordinal()?;
    if is_astray_for_long(observed) {
        return Some(ServingReason::ServiceNotRouted);
    }
    let route = observed.writers_led_to.as_ref()?;
    let former = route.theirs.iter().find(|of| **of != primary)?;
    stays_astray(observed).then_some(ServingReason::StaleEndpoint(*former))
}
