//! Runs Prometheus with the shipped rules and scrape configuration to test `monitoring/`. The
//! caller supplies the scrape targets.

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

/// The shipped alerting rules.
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
