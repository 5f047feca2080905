//! The fallback EndpointSlice routes to the primary while the Kubernetes EndpointSlice controller
//! is not running.

use std::time::Duration;

use serde_json::{Value, json};

use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

const GROUP: &str = "discovery.k8s.io/v1";
const ENDPOINT_SLICE_CONTROLLER: &str = "endpointslice-controller.k8s.io";
const FALLBACK_SLICE: &str = "shop-primary-katazuke";
const MANAGED_BY_LABEL: &str = "endpointslice.kubernetes.io/managed-by";

/// Creates an EndpointSlice of the primary Service that points to a deleted Pod.
fn create_stale_slice(env: &TestEnv, name: &str, managed_by: &str) {
    let service = env.api.get("services", NAMESPACE, "shop-primary").unwrap();
    let mut labels = service["metadata"]["labels"].clone();
    labels["kubernetes.io/service-name"] = "shop-primary".into();
    labels[MANAGED_BY_LABEL] = managed_by.into();
    let slice = json!({
        "apiVersion": GROUP, "kind": "EndpointSlice",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels},
        "addressType": "IPv4",
        "endpoints": [{
            "addresses": ["10.9.9.9"], "conditions": {"ready": true},
            "targetRef": {"kind": "Pod", "name": "shop-9", "uid": "a-former-one"},
        }],
    });
    env.api.put(GROUP, "endpointslices", slice);
}

/// The Pods that an EndpointSlice points to, or `None` if it does not exist.
fn target_pods(env: &TestEnv, name: &str) -> Option<Vec<String>> {
    let slice = env.api.get("endpointslices", NAMESPACE, name)?;
    let endpoints = slice["endpoints"].as_array().unwrap().iter();
    let name = |endpoint: &Value| endpoint["targetRef"]["name"].as_str().unwrap().to_owned();
    Some(endpoints.map(name).collect())
}

async fn healthy_cluster(seed: u64) -> (TestEnv, OperatorProcess) {
    let env = TestEnv::new(seed, &[("shop", 3)]);
    let process = OperatorProcess::start(&env, "operator-a", 0);
    env.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    let is_healthy = |env: &TestEnv| env.is_healthy("shop");
    env.wait_for("the cluster is Healthy", is_healthy).await;
    (env, process)
}

#[tokio::test(start_paused = true)]
async fn fallback_slice_routes_to_primary_until_controller_catches_up() {
    let (env, _process) = healthy_cluster(40).await;
    let before = env.api.writes().len();
    create_stale_slice(&env, "theirs", ENDPOINT_SLICE_CONTROLLER);
    let primary = format!("shop-{}", env.primary("shop").unwrap());
    let routes_to_primary =
        |env: &TestEnv| target_pods(env, FALLBACK_SLICE) == Some(vec![primary.clone()]);
    env.wait_until(
        "the fallback EndpointSlice points to the primary",
        Duration::from_secs(2),
        routes_to_primary,
    )
    .await;
    let has_event = |env: &TestEnv| {
        let events = env.api.all("events");
        events.iter().any(|event| event["reason"] == "WritersLed")
    };
    env.wait_for("a WritersLed Event", has_event).await;
    env.advance(Duration::from_mins(1)).await;
    assert_eq!(target_pods(&env, "theirs"), Some(vec!["shop-9".to_owned()]));

    env.api.change("endpointslices", "theirs", |slice| {
        slice["endpoints"][0]["targetRef"]["name"] = primary.clone().into();
    });
    let is_deleted = |env: &TestEnv| target_pods(env, FALLBACK_SLICE).is_none();
    env.wait_for("the fallback EndpointSlice is deleted", is_deleted)
        .await;
    let writes = env.api.writes().split_off(before);
    let to_slices: Vec<_> = writes
        .into_iter()
        .filter(|write| write.contains("endpointslices"))
        .collect();
    let expected = [
        format!("APPLY endpointslices/{FALLBACK_SLICE} katazuke/routing"),
        format!("DELETE endpointslices/{FALLBACK_SLICE}"),
    ];
    assert_eq!(to_slices, expected);
    env.wait_for_healthy("shop").await;
}
