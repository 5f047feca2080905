//! `cargo xtask e2e`: runs numbered fault drills under load on the local cluster.
//!
//! `catalog` lists the drills and `run` executes them, without retries. Each script injects faults
//! through a `DrillContext`. After they are undone, `oracle` checks for lost writes, split-brain,
//! deleted PVCs and logged errors. The cluster must become Healthy and idle, and `recorder` must
//! have captured the `expected_signals`.
//!
//! `random` injects faults chosen by a seed, and `soak` runs many seeds.

mod catalogue;
mod error;
mod follows;
mod listener;
mod oracle;
mod outages;
mod past;
mod person;
mod random;
mod rounds;
mod run;
mod scene;
mod scripts;
mod soak;
mod tables;
mod undo;
mod voices;

pub use catalogue::{Drill, Often, Setup, all, by_number};
pub use error::DrillError;
pub use listener::Spoken;
pub use oracle::Measured;
pub use random::{Round, Survived, random};
pub use rounds::{rounds, sentences};
pub use run::{Report, run};
pub use soak::{Soaked, soak};
pub use tables::{markdown, table, voices};
