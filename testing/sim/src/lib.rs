//! A deterministic simulator that runs core's `judge` and `plan` against a model of MySQL,
//! Kubernetes and the network. The fault phase checks only safety. In the recovery phase, the
//! cluster must become Healthy and idle, or report a situation that the faults explain.
//!
//! It uses no real clock, async code or I/O, and threads only for independent runs. A seed always
//! produces the same trace.

mod agent;
mod alone;
mod catalogue;
mod clients;
mod disk;
mod doings;
mod event;
mod explore;
mod fault_schedule;
mod faults;
mod files;
mod human;
mod hunt;
mod invariants;
mod jobs;
mod kube;
mod kubelet;
mod mysqld;
mod operator;
mod outside;
mod pairs;
mod physics;
mod replica;
mod room;
mod run;
mod seen;
mod shrink;
mod shutdown;
mod small;
mod soon;
pub mod stand;
mod starts;
mod state_stream;
mod statements;
mod stories;
mod tally;
mod trim;
mod world;

pub use catalogue::{ELSEWHERE, Elsewhere, Played, Scenario, scenarios};
pub use explore::{Report, explore};
pub use hunt::{Hunt, Quarry, hunt};
pub use outside::{Answer, Given, Stage};
pub use pairs::exhaust;
pub use run::{Case, End, Outcome, run, run_traced};
pub use shrink::{Shrunk, shrink};
pub use small::{Budget, Exhausted, LARGER, USUAL, exhaust_all, exhaust_small};
pub use tally::{Tally, WANTED};
