//! The integration tests of GTID sets, in one program.

#![allow(clippy::unwrap_used, reason = "a failed step ends the test")]

mod algebra;
mod forms;
