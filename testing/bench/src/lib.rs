//! The meters, manifests and reports of the benchmarks. The program is in `benches`, where Cargo
//! runs no unit tests.

pub mod fleet;
pub mod gaps;
pub mod in_use;
pub mod phases;
pub mod resources;
pub mod statistics;
pub mod sysbench;
