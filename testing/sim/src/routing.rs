//! Models the primary Service and the admission webhooks in front of the API server. The premises of
//! its invariants are read from the model, and they hold while an operator reconciles.
//!
//! - L5: `Available` is not True for long while no client of the Service can write.
//! - L6: The Service soon leads only to a writable primary, unless its own updates are refused.

use katazuke_core::observed::{ClientAccess, Role};
use katazuke_core::record::Ordinal;
use katazuke_core::{Action, Judgement, Observed, conditions};

use crate::event::Event;
use crate::faults::Fault;
use crate::world::Simulation;

/// The bound of both invariants, beyond the delay of a webhook.
const MISMATCH_MS_MAX: u64 = 10_000;
/// A longer time between two passes means that no operator was working.
const PASS_INTERVAL_MS_MAX: u64 = 1_000;
const SLOW_WRITE_MS: u64 = 3_000;
const SLOW_POD_WRITE_MS: u64 = 10_000;

/// What an admission webhook does to the operator's writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Webhook {
    RefusesPods,
    RefusesPodsAndServices,
    DelaysPods,
    DelaysAll,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Routing {
    /// The ordinal in the Service's selector, in place of the role label.
    pub(crate) pinned: Option<Ordinal>,
    /// The failing webhook, and the time at which it recovers.
    pub(crate) webhook: Option<(Webhook, u64)>,
    last_pass_at: u64,
    falsely_available_since: Option<u64>,
    misrouted_since: Option<u64>,
}

impl Simulation {
    /// The processes to which the primary Service leads.
    pub(crate) fn primary_endpoints(&self) -> Vec<usize> {
        let pods = self.api.pods.iter();
        pods.filter(|(ordinal, pod)| match self.routing.pinned {
            Some(pinned) => pinned == **ordinal,
            None => pod.role.is_some_and(Role::receives_writes),
        })
        .filter_map(|(_, pod)| pod.process)
        .collect()
    }

    /// Runs for one seed in eight, none of them in seeds.txt, and with a separate RNG.
    pub(crate) fn schedule_webhook(&mut self, length: u64, seed: u64) {
        let mut side_rng = fastrand::Rng::with_seed(seed ^ 0x3eb_400c);
        let webhook = match side_rng.u32(0..4) {
            0 => Webhook::RefusesPods,
            1 => Webhook::RefusesPodsAndServices,
            2 => Webhook::DelaysPods,
            _ => Webhook::DelaysAll,
        };
        let at = side_rng.u64(0..length / 4);
        let fault = Fault::Webhook(webhook, side_rng.u64(length / 2..length));
        self.schedule(at, Event::Fault(fault));
    }

    fn failing_webhook(&self) -> Option<Webhook> {
        let (webhook, until) = self.routing.webhook?;
        (until > self.now).then_some(webhook)
    }

    /// How long admission delays the action, or `None` if it is refused.
    pub(crate) fn admit(&mut self, action: &Action) -> Option<u64> {
        let is_pod_write = matches!(
            action,
            Action::SetRoleLabel { .. } | Action::CreateInstance { .. }
        );
        let is_service_write = matches!(action, Action::PinPrimaryService { .. });
        let is_api_write = !matches!(action, Action::SendCommand { .. });
        let (counter, delay) = match self.failing_webhook() {
            Some(Webhook::RefusesPods) if is_pod_write => ("API writes refused", None),
            Some(Webhook::RefusesPodsAndServices) if is_pod_write || is_service_write => {
                ("API writes refused", None)
            }
            Some(Webhook::DelaysPods) if is_pod_write => {
                ("API writes delayed", Some(SLOW_POD_WRITE_MS))
            }
            Some(Webhook::DelaysAll) if is_api_write => ("API writes delayed", Some(SLOW_WRITE_MS)),
            Some(_) | None => return Some(0),
        };
        self.counters.increment(counter);
        delay
    }

    pub(crate) fn pin_primary_service(&mut self, to: Option<Ordinal>) {
        if self.is_api_available() && self.routing.pinned != to {
            self.counters
                .increment("primary Service pinned or released");
            self.routing.pinned = to;
        }
    }

    /// Checks L5 and L6 at a pass of the leader.
    pub(crate) fn check_routing(&mut self, observed: &Observed, judgement: &Judgement) {
        let endpoints = self.primary_endpoints();
        let is_available = || {
            let all = conditions::conditions(observed, judgement);
            all.iter()
                .any(|it| it.kind == "Available" && it.status == Some(true))
        };
        let is_falsely_available = !self.can_clients_write(&endpoints) && is_available();
        // An operator that cannot reach the primary cannot verify its role.
        let primary = observed
            .primary_server()
            .and(observed.record.primary_ordinal());
        let is_misrouted = self.failing_webhook() != Some(Webhook::RefusesPodsAndServices)
            && !self.api.record.is_replacing_primary()
            && primary
                .and_then(|it| self.process_of(it))
                .is_some_and(|id| self.is_open(id) && endpoints != [id]);
        let now = self.now;
        let state = &mut self.routing;
        let is_continuous = now - state.last_pass_at <= PASS_INTERVAL_MS_MAX;
        state.last_pass_at = now;
        let is_overdue = |since: &mut Option<u64>, holds: bool| {
            *since = holds.then(|| since.filter(|_| is_continuous).unwrap_or(now));
            since.is_some_and(|since| now - since > MISMATCH_MS_MAX + SLOW_WRITE_MS)
        };
        if is_overdue(&mut state.falsely_available_since, is_falsely_available) {
            let why = "Available stayed True while clients could not write".to_owned();
            self.report_violation("L5 AvailableMeansWrites", why);
        } else if is_overdue(&mut state.misrouted_since, is_misrouted) {
            let why = "the Service did not lead only to the writable primary".to_owned();
            self.report_violation("L6 ServiceLeadsToPrimary", why);
        }
    }

    /// A standby takes no client writes until its primary has been promoted, so only its route counts.
    fn can_clients_write(&self, endpoints: &[usize]) -> bool {
        let is_committing = !self.writing || !self.is_in_write_gap();
        let is_standby = |id: usize| {
            let server = self.process(id).and_then(|process| process.server());
            server.is_some_and(|server| server.source.is_some())
        };
        endpoints
            .iter()
            .any(|id| self.is_open(*id) && (is_committing || is_standby(*id)))
    }

    fn is_open(&self, id: usize) -> bool {
        let server = self.process(id).and_then(|process| process.server());
        server.is_some_and(|server| server.access() == ClientAccess::Writes)
    }
}
