//! Fault drills, the demo and the benchmark, which run on the test bed.

pub mod bench;
pub mod demo;
pub mod drill;
