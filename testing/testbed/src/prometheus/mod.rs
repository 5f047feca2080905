//! A real Prometheus for the tests of `monitoring/`: what it scrapes, records and
//! alerts on is what users get, only quicker. Knows nothing of the local cluster;
//! `stage` tells it which Pods there are.
//!
//! program (Debian's) → quick (rules in the time of a test) → server → dashboard
//! (its queries) and exposition (series that nobody could cause).

mod dashboard;
mod error;
mod exposition;
mod program;
mod quick;
mod server;

use std::collections::BTreeSet;

pub use dashboard::{Query, queries};
pub use error::PrometheusError;
pub use exposition::Exposition;
pub use program::{Programs, programs};
pub use quick::quick;
pub use server::{Port, Prometheus, Sample};

/// The alerts, as they are written.
pub const RULES: &str = include_str!("../../../../monitoring/rules.yaml");
/// The dashboard, as Grafana imports it.
pub const DASHBOARD: &str = include_str!("../../../../monitoring/dashboard.json");

/// The names of the alerts in a file of rules.
pub fn alerts(rules: &str) -> BTreeSet<&str> {
    let lines = rules.lines().map(str::trim);
    lines
        .filter_map(|line| line.strip_prefix("- alert: "))
        .collect()
}
