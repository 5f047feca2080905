//! The integration tests of the generated objects, in one program.

#![allow(clippy::unwrap_used, reason = "a failed step ends the test")]

mod config;
mod customization;
mod game_days;
mod gitops;
mod golden;
mod neighbors;
mod validate;
