//! The integration tests of game day runs, in one program.

#![allow(clippy::unwrap_used, reason = "a failed step ends the test")]

mod full_runs;
mod interrupted;
mod manual_runs;
mod operator;
mod safety_checks;
mod unplanned_failures;
mod world;
