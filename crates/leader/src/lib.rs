//! Runtime support shared by all controllers: leader election ([`lease`]), a client layer that
//! allows only the leader to write ([`leader_only`]), process startup and shutdown ([`process`])
//! and Event formatting ([`events`]).

pub mod gate;
pub mod lease;
pub mod process;
pub mod telling;

pub use gate::{CurrentTerm, Gate, Witness};
pub use lease::{Elector, NotLeading, Term};
pub use process::ProcessError;
