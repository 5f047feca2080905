//! `cargo xtask e2e`: the faults of the catalogue, by their numbers, on the local
//! Kubernetes with a writer at work. A drill breaks something, says what must be
//! seen of it, and ends; everything broken is undone, and the same oracle judges
//! every drill: no acknowledged write lost, one acknowledging server at a time,
//! Healthy again by itself and quiet, no claim deleted, no unexpected ERROR line, and
//! all of it heard (voices: what must be; listener: what was).
//!
//! catalogue (what there is) → scene and outages (words for scripts) → scripts →
//! oracle → run (one after another) → tables. Faults by chance: random (one seed) →
//! soak (seeds until the time is up) → rounds. Nothing here is tried twice.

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
