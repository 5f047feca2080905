//! Access to namespaced kinds.

use std::fmt::Debug;

use k8s_openapi::NamespaceResourceScope;
use kube::{Api, Client, Resource, ResourceExt};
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

/// The API for `K` in the namespace of `object`.
pub fn api_in_namespace_of<K: Namespaced>(client: &Client, object: &impl ResourceExt) -> Api<K> {
    Api::namespaced(client.clone(), &object.namespace().unwrap_or_default())
}
