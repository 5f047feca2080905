//! The clustering decisions: a cluster's situation and its next safe step.
//!
//! The crate is pure, with no async code, clocks, randomness, I/O or hash maps. The operator,
//! simulator and checkers share it, and any decision can be replayed from its input.
//!
//! A pass starts from a snapshot ([`observed`]), classifies it ([`judge`]), chooses side effects
//! ([`plan()`], [`action`]) and derives the status ([`conditions`]). These stages use the rules in
//! [`replication`], [`storage`] and [`requests`]. [`autonomous`] decides what an agent does without
//! an operator.
//!
//! Comments use the symbols of docs/clustering.md: k is the number of required acknowledgements, K
//! the recorded set of semi-sync replicas (members, or ackers), and R a server's executed and
//! retrieved GTIDs. Section numbers and rule IDs (fo-2, R5) refer to that page, and "fact N" to
//! docs/mysql-facts.md.

pub mod action;
mod adoption;
pub mod alone;
pub mod annotations;
pub mod by_hand;
pub mod conditions;
pub mod consent;
mod disposal;
pub mod election;
pub mod flush;
pub mod last_use;
mod loss;
mod message;
pub mod notation;
pub mod observed;
mod older_copy;
pub mod plan;
pub mod primary;
pub mod reason;
pub mod record;
mod renewal;
pub mod request;
pub mod room;
pub mod route;
pub mod semisync;
pub mod situation;
pub mod standing;
mod steady;
mod trim;
mod unsent;
pub mod waits;

pub use action::{Action, Directive};
pub use disposal::{Deletable, kept_for_seconds};
pub use observed::{Instance, Observed, Seen};
pub use plan::{Plan, plan, waits_to_leave};
pub use record::{Member, Ordinal, Record};
pub use situation::{Judgement, Situation, judge};
