//! Checks the simulator's MySQL model against real servers. Both run the same script, and their
//! snapshots are compared after every step. A difference is a bug in the model.
//!
//! Failed cases are not retried. Leave an irrelevant difference out of the snapshot
//! (`sim::scripted`), with a reason, instead of weakening the comparison.

mod files;
mod mysqld;
mod runner;
mod script;
mod servers;

pub use runner::{CaseFailure, run};
pub use script::{Case, ScriptLine, ServerCheck, parse};
pub use servers::RealServers;
pub use sim::scripted::ServerId;
