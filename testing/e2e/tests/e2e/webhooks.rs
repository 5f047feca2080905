//! Writes resume behind an admission webhook for Pods that fails closed and has no backend.

use std::time::Instant;

use e2e::{ClusterFixture, Undo, test_bed};
use nix::sys::signal::Signal;
use serde_json::json;
use testbed::host::write;

const WEBHOOK: &str = "pods.policy.example.com";
const CONFIGURATION: &str = "validatingwebhookconfiguration/e2e-webhook-down";

#[test]
fn writes_resume_while_a_pod_webhook_is_down() {
    let cluster = &ClusterFixture::create("webhook-down", &json!({"replicas": 3}));
    let namespace = &cluster.name.namespace;
    let first = cluster.wait_until_healthy().primary().unwrap().to_owned();
    let selector = || cluster.field("service/shop-primary", "/spec/selector");
    let normal_selector = selector();
    let writer = cluster.writer(2);
    cluster.app_sql("CREATE TABLE changes (n INT PRIMARY KEY)");

    let webhook = Undo(|| drop(cluster.kubectl(&["delete", CONFIGURATION])));
    install_webhook(cluster);
    let started = Instant::now();
    let processes = test_bed().processes(namespace, &first).unwrap();
    processes.signal_agent(Signal::SIGKILL).unwrap();
    let second = wait_for_write(cluster, &first, 1);
    println!("wrote {:?} after the container kill", started.elapsed());
    cluster.wait_until("the status to name the webhook", |status| {
        status.message().contains("by its ordinal") && status.message().contains(WEBHOOK)
    });

    test_bed().switch_over(&cluster.name, "r-1", None).unwrap();
    wait_for_write(cluster, &second, 2);

    drop(webhook);
    cluster.wait_until_healthy();
    assert_eq!(selector(), normal_selector);
    cluster.stop_and_verify(writer);
}

/// Returns once the API server calls the webhook.
fn install_webhook(cluster: &ClusterFixture) {
    let namespace = &cluster.name.namespace;
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": CONFIGURATION.split_once('/').unwrap().1},
        "webhooks": [{
            "name": WEBHOOK,
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "failurePolicy": "Fail",
            "clientConfig": {"service": {"namespace": namespace, "name": "no-backend"}},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
            "rules": [{
                "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"],
                "operations": ["CREATE", "UPDATE"],
            }],
        }],
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    write(file.path(), configuration.to_string()).unwrap();
    cluster.kubectl(&["create", "--filename", file.path().to_str().unwrap()]);
    let label = ["label", "pod/shop-0", "probe=1", "--dry-run=server"];
    cluster.poll_until("the webhook to refuse a label", || {
        let words = [&["--namespace", namespace.as_str()], &label[..]].concat();
        let result = test_bed().cluster.kubectl(&words);
        result.is_err_and(|error| error.to_string().contains(WEBHOOK))
    });
}

/// Writes through the Service on the successor of `former`, and returns its name.
fn wait_for_write(cluster: &ClusterFixture, former: &str, n: u32) -> String {
    let status = cluster.wait_until("another primary to be available", |status| {
        status.primary().is_some_and(|it| it != former) && status.is_condition_true("Available")
    });
    let primary = status.primary().unwrap();
    let statements = format!("REPLACE INTO changes VALUES ({n}); SELECT @@hostname");
    cluster.wait_for_rows(&cluster.service_client("primary"), &statements, primary);
    primary.to_owned()
}
