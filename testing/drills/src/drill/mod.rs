//! `cargo xtask e2e`: runs numbered fault drills under load on the local cluster.
//!
//! `catalog` lists the drills and `run` executes them, without retries. Each script injects faults
//! through a `DrillContext`. After they are undone, `oracle` checks for lost writes, split-brain,
//! deleted PVCs and logged errors. The cluster must become Healthy and idle, and `recorder` must
//! have captured the `expected_signals`.
//!
//! `random` injects faults chosen by a seed, and `soak` runs many seeds. `dense` does not let the
//! cluster recover between faults.

mod catalog;
mod context;
mod dense;
mod error;
mod expected_signals;
mod oracle;
mod outages;
mod random;
mod recorder;
mod run;
mod scripts;
mod seed_report;
mod service_routing;
mod soak;
mod stale_cache;
mod tables;
mod undo;
mod user_actions;

pub use catalog::{ClusterSetup, Drill, DrillSchedule, all, by_number};
pub use dense::run_dense;
pub use error::DrillError;
pub use oracle::DrillMeasurement;
pub use random::{InjectionResult, SeedResult, run_random};
pub use recorder::ObservedSignals;
pub use run::{DrillReport, run};
pub use seed_report::{seed_summary, seed_table};
pub use soak::{SoakReport, soak};
pub use tables::{results_markdown, signals_markdown, table};
