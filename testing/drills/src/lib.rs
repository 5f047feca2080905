//! Fault drills and the demo, which run on the test bed.

pub mod demo;
pub mod drill;
