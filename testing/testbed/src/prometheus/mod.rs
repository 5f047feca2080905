//! Runs Prometheus with the shipped rules and scrape configuration to test `monitoring/`. The
//! caller supplies the scrape targets.

mod binaries;
mod dashboard;
mod error;
mod fake_exporter;
mod server;
mod time_scale;

pub use binaries::{PrometheusBinaries, ensure_binaries};
pub use dashboard::{DashboardQuery, queries};
pub use error::PrometheusError;
pub use fake_exporter::FakeExporter;
pub use server::{Prometheus, Sample, ScrapeTarget};
pub use time_scale::accelerate_rules;

/// The shipped alerting rules.
pub const RULES: &str = include_str!("../../../../monitoring/rules.yaml");
/// The dashboard, as Grafana imports it.
pub const DASHBOARD: &str = include_str!("../../../../monitoring/dashboard.json");
