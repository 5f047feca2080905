//! The unkind world: the real core (judge and plan) against a model of MySQL,
//! Kubernetes and the network as plain values, driven by a seed. Two phases:
//! faults, in which only safety is asked for; then none, in which the cluster
//! must become Healthy and quiet, or say which named situation holds it.
//!
//! Deliberately absent: clocks, async, clients; threads only to run several
//! worlds beside each other. The same seed gives the same trace, to the letter.

mod agent;
mod alone;
mod catalogue;
mod clients;
mod disk;
mod doings;
mod event;
mod explore;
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
mod small;
mod soon;
pub mod stand;
mod starts;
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
