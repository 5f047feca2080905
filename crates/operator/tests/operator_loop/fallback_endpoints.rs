//! The fallback EndpointSlice routes to the primary while the Kubernetes EndpointSlice controller
//! is not running.

use std::time::Duration;

use serde_json::{Value, json};

use crate::clusters::WAIT_TIMEOUT;
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

const GROUP: &str = "discovery.k8s.io/v1";
const ENDPOINT_SLICE_CONTROLLER: &str = "endpointslice-controller.k8s.io";
const FALLBACK_SLICE: &str = "shop-primary-katazuke";
const MANAGED_BY_LABEL: &str = "endpointslice.kubernetes.io/managed-by";

/// There is a slice of the Service, with its labels, that leads to a Pod that there was.
fn create_stale_slice(env: &TestEnv, name: &str, kept_by: &str) {
    let service = env.api.get("services", NAMESPACE, "shop-primary").unwrap();
    let mut labels = service["metadata"]["labels"].clone();
    labels["kubernetes.io/service-name"] = "shop-primary".into();
    labels[MANAGED_BY_LABEL] = kept_by.into();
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

/// The Pods that a slice leads to; `None`: there is no such slice.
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
    env.wait_until("it is Healthy", WAIT_TIMEOUT, is_healthy)
        .await;
    (env, process)
}

#[tokio::test(start_paused = true)]
async fn fallback_slice_routes_to_primary_until_controller_catches_up() {
    let (env, _process) = healthy_cluster(40).await;
    let before = env.api.writes().len();
    create_stale_slice(&env, "theirs", ENDPOINT_SLICE_CONTROLLER);
    let primary = format!("shop-{}", env.primary("shop").unwrap());
    let is_led = |env: &TestEnv| target_pods(env, FALLBACK_SLICE) == Some(vec![primary.clone()]);
    env.wait_until("writers are led there", Duration::from_secs(2), is_led)
        .await;
    let is_told = |env: &TestEnv| {
        let events = env.api.all("events");
        events.iter().any(|event| event["reason"] == "WritersLed")
    };
    env.wait_until("the report", WAIT_TIMEOUT, is_told).await;
    env.advance(Duration::from_mins(1)).await;
    assert_eq!(target_pods(&env, "theirs"), Some(vec!["shop-9".to_owned()]));

    env.api.change("endpointslices", "theirs", |slice| {
        slice["endpoints"][0]["targetRef"]["name"] = primary.clone().into();
    });
    let is_gone = |env: &TestEnv| target_pods(env, FALLBACK_SLICE).is_none();
    env.wait_until("it has followed", WAIT_TIMEOUT, is_gone)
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
    env.wait_until("it is Healthy", WAIT_TIMEOUT, |env| env.is_healthy("shop"))
        .await;
}
