//! The benchmarks on the local cluster.

pub(crate) mod faults;
pub(crate) mod fleet;
pub(crate) mod in_use;

mod floor;
mod switchover;

/// How often each fault is measured.
const RUNS: usize = 5;
