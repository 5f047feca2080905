//! Game days: the shell around `gameday`, which decides. It observes the world, has the
//! next step planned, performs it and reports. Killed between any two calls it leaves
//! nothing broken that does not end by itself. Deliberately absent: a decision, a fault
//! that the status of its run does not tell of before, and anything of the operator,
//! which is what is tested.
//!
//! Order of reading: [`run`] (the process) → `runs` and `days` (one pass each) →
//! `observe` → `act` → `report`; `writers` are those who know what was acknowledged.

mod act;
mod agents;
#[cfg(test)]
mod baseline;
pub mod context;
mod days;
mod error;
pub mod events;
mod health;
pub mod metrics;
mod observe;
mod operator;
mod report;
pub mod run;
mod runs;
pub mod writers;

pub use run::{Options, main};
