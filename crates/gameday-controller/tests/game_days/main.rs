//! Runs the controller in virtual time against a fake API server, agents, operator and database.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "clippy does not recognize test helpers as test code"
)]

mod agents;
mod crashes;
mod database;
mod days;
mod ends;
mod ground;
mod life;
mod operator;
mod runs;
