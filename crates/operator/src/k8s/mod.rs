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

use std::fmt::Debug;
use std::sync::{Mutex, MutexGuard, PoisonError};

use k8s_openapi::NamespaceResourceScope;
use kube::Resource;
use serde::de::DeserializeOwned;

/// A namespaced kind that can be read from the API server.
pub trait Namespaced:
    Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned
{
}

impl<K: Clone + Debug + DeserializeOwned> Namespaced for K where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
{
}

/// Ignores poisoning, because a task that panics is restarted with the same shared state.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
