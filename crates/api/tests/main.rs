//! The integration tests of the custom resources, in one program.

#![allow(clippy::unwrap_used, reason = "a failed step ends the test")]

mod admission;
mod formats;
mod game_days;
mod specs;
mod table;
