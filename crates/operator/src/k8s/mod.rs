//! Kubernetes machinery shared by controllers: watch caches, diffs, conflicts and rate limits.

pub(crate) mod api_error;
pub(crate) mod apply;
pub mod budget;
pub mod cache;
pub(crate) mod compare;
pub(crate) mod conflict;
pub mod labels;
pub mod merge;
pub(crate) mod ownership;
pub(crate) mod params;
pub mod write_limits;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use leader::Namespaced;

/// Ignores poisoning, because a task that panics is restarted with the same shared state.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
