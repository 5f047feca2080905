//! Decision logic for game days: which fault to inject next, and the resulting verdict.
//!
//! The crate is pure: it uses no I/O, async, clocks, randomness or hash maps. The controller
//! observes the cluster, performs one planned step and repeats. It may crash between any two steps,
//! because progress is stored in the run's status.
//!
//! Reading order: [`scheduler`] (run creation) → [`observed`] (inputs) → [`drill`] and
//! [`catalogue`] (faults and expectations) → [`mod@plan`] (the state machine) → [`action`]
//! (outputs) → [`report`].

pub mod action;
mod by_hand;
pub mod calendar;
pub mod catalogue;
pub mod drill;
mod guards;
pub mod observed;
mod period;
pub mod plan;
pub mod report;
mod schedule;
mod waves;

pub use action::{Action, Step};
pub use by_hand::by_hand;
pub use guards::refusal;
pub use observed::Observed;
pub use plan::plan;
