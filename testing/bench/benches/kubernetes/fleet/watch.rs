//! Watches and writes objects of any kind, and decodes only the few fields that the benchmark
//! reads. Decoding whole Pods would take CPU time from the operator.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use kube::api::{ApiResource, ObjectMeta, Patch, PatchParams};
use kube::core::DynamicResourceScope;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, Resource};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// Below the read timeout of the harness's client.
const WATCH_TIMEOUT_SECONDS: u32 = 10;
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
const ATTEMPTS_MAX: u32 = 240;

/// Part of an object.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Summary {
    #[serde(deserialize_with = "partial_metadata")]
    metadata: ObjectMeta,
    #[serde(default)]
    pub(super) status: Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct Status {
    /// Set only for a MySQLCluster.
    pub(super) situation: Option<String>,
}

fn partial_metadata<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ObjectMeta, D::Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Partial {
        name: Option<String>,
        namespace: Option<String>,
        uid: Option<String>,
        resource_version: Option<String>,
        labels: Option<BTreeMap<String, String>>,
        deletion_timestamp: Option<k8s_openapi::apimachinery::pkg::apis::meta::v1::Time>,
    }
    let partial = Partial::deserialize(deserializer)?;
    Ok(ObjectMeta {
        name: partial.name,
        namespace: partial.namespace,
        uid: partial.uid,
        resource_version: partial.resource_version,
        labels: partial.labels,
        deletion_timestamp: partial.deletion_timestamp,
        ..ObjectMeta::default()
    })
}

impl Resource for Summary {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(resource: &ApiResource) -> Cow<'_, str> {
        resource.kind.as_str().into()
    }

    fn group(resource: &ApiResource) -> Cow<'_, str> {
        resource.group.as_str().into()
    }

    fn version(resource: &ApiResource) -> Cow<'_, str> {
        resource.version.as_str().into()
    }

    fn plural(resource: &ApiResource) -> Cow<'_, str> {
        resource.plural.as_str().into()
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

/// The API of the kind `K`, in one namespace or in all.
pub(super) fn api<K: Resource<DynamicType = ()>>(
    client: &Client,
    namespace: Option<&str>,
) -> Api<Summary> {
    let resource = ApiResource::erase::<K>(&());
    match namespace {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, &resource),
        None => Api::all_with(client.clone(), &resource),
    }
}

/// Calls `on_change` for each new or changed object that has the label.
pub(super) async fn watch(api: Api<Summary>, label: &str, mut on_change: impl FnMut(Summary)) {
    let config = watcher::Config::default()
        .labels(label)
        .timeout(WATCH_TIMEOUT_SECONDS);
    let mut objects = watcher(api, config).applied_objects().boxed();
    while let Some(object) = objects.next().await {
        match object {
            Ok(object) => on_change(object),
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}

/// Applies a manifest of the kind `K`, with retries.
pub(super) async fn apply<K: Resource<DynamicType = ()>>(client: Client, manifest: Value) {
    let metadata = &manifest["metadata"];
    let api = api::<K>(&client, metadata["namespace"].as_str());
    let name = metadata["name"].as_str().unwrap_or_default();
    let parameters = PatchParams::apply("fleet");
    let patch = Patch::Apply(&manifest);
    retry(name, || api.patch(name, &parameters, &patch)).await;
}

/// Repeats a request about the object `name` until it succeeds. Reports the error if it never does.
pub(super) async fn retry<T, F>(name: &str, request: impl Fn() -> F) -> Option<T>
where
    F: Future<Output = Result<T, kube::Error>>,
{
    for attempt in 1..=ATTEMPTS_MAX {
        match request().await {
            Ok(response) => return Some(response),
            Err(error) if attempt == ATTEMPTS_MAX => {
                eprintln!("request for {name} failed: {error}");
            }
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
    None
}
