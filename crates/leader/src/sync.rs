//! Locks for the state that a controller's tasks share.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Ignores poisoning, because a task that panics is restarted with the same shared state.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
