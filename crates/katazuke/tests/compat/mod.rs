//! Compatibility baseline: the checks that need only public APIs and the binary.
//! See docs/reference/compatibility.md.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a failed step ends the test"
)]

mod chart;
mod comparison;
mod formats;
mod kubernetes;
mod literals;
mod routes;
mod status;
