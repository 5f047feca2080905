//! The Prometheus metrics.

use prometheus_client::{
    metrics::{
        counter::Counter,
        family::Family,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
    },
    registry::Registry,
};
use strum::IntoEnumIterator;

use crate::cause::Cause;

type Counters = Family<[(&'static str, &'static str); 1], Counter>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, strum::EnumIter)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum LoginResult {
    Accepted,
    Denied,
    Restricted,
    NoPrimary,
    TooMany,
    Failed,
}

pub(crate) struct Metrics {
    registry: Registry,
    pub(crate) sessions: Gauge,
    pub(crate) waiting: Gauge,
    pub(crate) primary_known: Gauge,
    pub(crate) moved: Counter,
    pub(crate) pause: Histogram,
    logins: Counters,
    closed: Counters,
}

/// Counts in a gauge for as long as it lives.
pub(crate) struct Counted<'a>(&'a Gauge);

impl<'a> Counted<'a> {
    pub(crate) fn new(gauge: &'a Gauge) -> Self {
        gauge.inc();
        Self(gauge)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.dec();
    }
}

impl Metrics {
    pub(crate) fn new() -> Self {
        let mut metrics = Self {
            registry: Registry::with_prefix("katazuke_proxy"),
            sessions: Gauge::default(),
            waiting: Gauge::default(),
            primary_known: Gauge::default(),
            moved: Counter::default(),
            pause: Histogram::new(exponential_buckets(0.125, 2.0, 9)),
            logins: Counters::default(),
            closed: Counters::default(),
        };
        let registry = &mut metrics.registry;
        let help = "Sessions that have logged in";
        registry.register("sessions", help, metrics.sessions.clone());
        let help = "Sessions and logins that wait for a primary";
        registry.register("sessions_waiting", help, metrics.waiting.clone());
        let help = "1 while an instance serves as primary";
        registry.register("primary_known", help, metrics.primary_known.clone());
        let help = "Sessions that were rebuilt after a hold";
        registry.register("sessions_moved", help, metrics.moved.clone());
        let help = "How long a hold stopped each session that had a command waiting";
        registry.register("pause_seconds", help, metrics.pause.clone());
        registry.register("logins", "Logins, by result", metrics.logins.clone());
        let help = "Sessions that the proxy closed or lost with the primary, by cause";
        registry.register("sessions_closed", help, metrics.closed.clone());
        // Start every series at 0, so that its first increase is visible.
        for result in LoginResult::iter() {
            drop(metrics.logins.get_or_create(&[("result", result.into())]));
        }
        for cause in Cause::iter() {
            drop(metrics.closed.get_or_create(&[("cause", cause.name())]));
        }
        metrics
    }

    pub(crate) fn count_login(&self, result: LoginResult) {
        let labels = [("result", result.into())];
        self.logins.get_or_create(&labels).inc();
    }

    pub(crate) fn count_closed(&self, cause: Cause) {
        self.closed.get_or_create(&[("cause", cause.name())]).inc();
    }

    pub(crate) fn encode(&self) -> String {
        let mut text = String::new();
        // Writing to a String cannot fail.
        let _ = prometheus_client::encoding::text::encode(&mut text, &self.registry);
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_match_baseline() {
        let current = compat::describe::metrics(&Metrics::new().encode());
        compat::assert_lines("metrics/proxy.txt", current);
    }
}
