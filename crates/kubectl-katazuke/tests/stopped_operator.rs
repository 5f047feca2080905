//! A stopped operator leaves `Ready` as it was, so `status` must find its Lease.

use serde_json::json;

use crate::fake_backend::FakeBackend;
use crate::run_command;

/// The only operator runs in `platform`, and `shop` is Ready.
fn backend(renewed: &str) -> FakeBackend {
    let backend = FakeBackend::default();
    let api = &backend.server.api;
    for (plural, kept) in [("deployments", ""), ("mysqlclusters", "shop")] {
        for object in api.all(plural) {
            let name = object["metadata"]["name"].as_str().unwrap();
            if name != kept {
                api.delete(plural, name);
            }
        }
    }
    let metadata = json!({
        "name": manifests::OPERATOR_SERVICE_ACCOUNT,
        "namespace": "platform",
        "labels": {"app.kubernetes.io/name": "katazuke", "app.kubernetes.io/component": "operator"},
    });
    backend.server.add([
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata}),
        json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": metadata, "spec": {"renewTime": renewed},
        }),
    ]);
    backend
}

#[tokio::test]
async fn every_form_of_status_finds_the_operator_and_fails_its_check() {
    for (renewed, expected) in [
        ("2026-12-01T09:59:58.000000Z", (false, 0)),
        ("2026-12-01T09:00:00.000000Z", (true, 6)),
    ] {
        for form in ["shop", "shop -o json", "", "-A", "-A -o json"] {
            let command = format!("kubectl katazuke status {form} --check -n db");
            let (output, code) = run_command(&backend(renewed), &command).await;
            let is_reported = output.contains("Check the Pods in namespace platform.");
            assert_eq!((is_reported, code), expected, "{command}: {output}");
        }
    }
}
