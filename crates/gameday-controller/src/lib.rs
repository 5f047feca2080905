//! The game day controller: observes the cluster, executes the steps that the `gameday` crate
//! plans, and reports the results.
//!
//! Faults are recorded before injection and expire on their own, so the controller can crash at any
//! point. It does not depend on the operator crate, which is the system under test.
//!
//! Reading order: [`run`] (startup) → `run_reconciler` and `game_day_reconciler` → `observe` →
//! `act` → `report`. [`writers`] issues and verifies the test writes.

mod act;
mod agents;
#[cfg(test)]
mod baseline;
pub mod context;
mod error;
pub mod events;
mod game_day_reconciler;
pub mod metrics;
mod observe;
mod operator_faults;
mod pods;
mod report;
pub mod run;
mod run_reconciler;
pub mod writers;

pub use run::{Options, main};
