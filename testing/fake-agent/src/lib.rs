//! Simulated agents: the simulator's MySQL model behind the agent protocol.
//!
//! The fleet benchmark uses [`Fleet`], which serves thousands of agents from one listener. The
//! operator's tests use the rest. What they do for every frame is here, because this crate is optimized.

mod cluster;
mod coalescing;
mod connection;
pub mod convert;
mod findings;
mod fleet;
mod http2;
mod instance;
mod tls;

pub use cluster::{ClusterModel, INSTANCES};
pub use coalescing::Coalescer;
pub use fleet::Fleet;
pub use instance::encode_frame;
pub use tls::Certificates;

use std::sync::{Mutex, MutexGuard, PoisonError};

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
