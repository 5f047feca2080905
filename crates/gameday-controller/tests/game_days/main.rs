//! Runs the controller in virtual time against a fake API server, agents, operator and database.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "clippy does not recognize test helpers as test code"
)]

mod aborts;
mod agents;
mod controller_process;
mod crashes;
mod database;
mod environment;
mod operator;
mod runs;
mod scheduling;
