//! The integration tests of the HA decisions, in one program.

#![allow(clippy::unwrap_used, reason = "a failed step ends the test")]

mod conditions;
mod disruption;
mod layers;
mod messages;
mod scenarios;
mod waits;
