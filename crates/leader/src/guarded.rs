//! Deserializes watched objects one by one, so that an unreadable object affects no other.

use std::borrow::Cow;

use kube::api::ObjectMeta;
use kube::core::error_boundary::InvalidObject;
use kube::core::{DynamicResourceScope, PartialObjectMeta};
use kube::{Api, Client, Resource};
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};

/// An object, or its metadata and the reason why it does not deserialize.
///
/// kube's `DeserializeGuard` has its own deserializer, for which the compiler would build a second
/// parser of every kind. This type parses text, and so shares the parser of all other requests.
#[derive(Debug, Clone)]
pub struct Guarded<K>(pub Result<K, InvalidObject>);

impl<K: Resource<DynamicType = ()>> Guarded<K> {
    /// The API for one namespace, or for the whole Kubernetes cluster.
    pub fn api(client: Client, namespace: Option<&str>) -> Api<Self> {
        match namespace {
            Some(namespace) => Api::namespaced_with(client, namespace, &()),
            None => Api::all(client),
        }
    }
}

impl<'de, K: DeserializeOwned> Deserialize<'de> for Guarded<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = serde_json::Value::deserialize(deserializer)?.to_string();
        match serde_json::from_str(&text) {
            Ok(object) => Ok(Self(Ok(object))),
            Err(error) => {
                let invalid = invalid_object(&text, &error).map_err(D::Error::custom)?;
                Ok(Self(Err(invalid)))
            }
        }
    }
}

fn invalid_object(text: &str, error: &serde_json::Error) -> serde_json::Result<InvalidObject> {
    let object: PartialObjectMeta = serde_json::from_str(text)?;
    // The position changes with other fields, so reporting it in the status would change it again.
    let position = format!(" at line {} column {}", error.line(), error.column());
    Ok(InvalidObject {
        error: error.to_string().trim_end_matches(&position).to_owned(),
        metadata: object.metadata,
    })
}

impl<K: Resource<DynamicType = ()>> Resource for Guarded<K> {
    type DynamicType = ();
    type Scope = DynamicResourceScope;

    fn kind((): &()) -> Cow<'_, str> {
        K::kind(&())
    }

    fn group((): &()) -> Cow<'_, str> {
        K::group(&())
    }

    fn version((): &()) -> Cow<'_, str> {
        K::version(&())
    }

    fn plural((): &()) -> Cow<'_, str> {
        K::plural(&())
    }

    fn meta(&self) -> &ObjectMeta {
        match &self.0 {
            Ok(object) => object.meta(),
            Err(invalid) => &invalid.metadata,
        }
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        match &mut self.0 {
            Ok(object) => object.meta_mut(),
            Err(invalid) => &mut invalid.metadata,
        }
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::coordination::v1::Lease;
    use kube::ResourceExt;
    use serde_json::json;

    use super::*;

    #[test]
    fn unreadable_object_keeps_its_metadata_and_has_an_error_without_position() {
        let lease =
            json!({"metadata": {"name": "a"}, "spec": {"leaseTransitions": 3_000_000_000_u32}});
        let lease: Guarded<Lease> = serde_json::from_value(lease).unwrap();
        assert_eq!(lease.name_any(), "a");
        assert_eq!(
            lease.0.unwrap_err().error,
            "invalid value: integer `3000000000`, expected i32"
        );
    }
}
