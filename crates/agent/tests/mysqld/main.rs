//! Tests the agent with real mysqld processes on loopback. All tests share one binary so that they
//! run concurrently.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a failed step ends the test"
)]

mod alone;
mod bootstrap;
mod certificates;
mod client;
mod estranged;
mod failover;
mod faults;
mod fence_at_source;
mod flush;
mod gate;
mod levels;
mod logs;
mod metrics;
mod migration;
mod replica;
mod settings;
mod strictness;
mod switchover;
mod tier;
mod trim;
