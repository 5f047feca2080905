//! Checks the simulator's MySQL model against real servers. Both run the same script, and their
//! snapshots are compared after every step. A difference is a bug in the model.
//!
//! Failed cases are not retried. Leave an irrelevant difference out of the snapshot
//! (`sim::scripted`), with a reason, instead of weakening the comparison.

mod files;
mod lab;
mod mysqld;
mod script;
mod side;

pub use lab::Lab;
pub use script::{Case, Line, Real, parse};
pub use side::{Failed, run};
pub use sim::stand::Name as Server;
