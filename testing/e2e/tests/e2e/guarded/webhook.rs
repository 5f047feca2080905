//! Admission webhooks whose backend has failed.

use e2e::{ClusterFixture, test_bed};
use serde_json::{Value, json};
use testbed::cluster::CLIENT_ADDRESS;

pub(crate) const NAME: &str = "validate.policy.example.com";
const CONFIGURATION: &str = "e2e-policy";

/// The webhook is removed on drop.
pub(crate) struct Webhook {
    _backend: Option<std::net::TcpListener>,
}

impl Webhook {
    /// Fails open after `seconds`, in the namespaces of the cluster and the operator.
    pub(crate) fn slow(cluster: &ClusterFixture, resource: &str, seconds: u64) -> Self {
        let socket = test_bed().cluster.socket_on_client_host().unwrap();
        socket.bind((CLIENT_ADDRESS, 0).into()).unwrap();
        let backend = test_bed().block_on(async { socket.listen(16)?.into_std() });
        let backend = backend.unwrap();
        let namespaces = [&cluster.name.namespace, manifests::OPERATOR_NAMESPACE];
        let settings = json!({
            "failurePolicy": "Ignore",
            "timeoutSeconds": seconds,
            "clientConfig": {"url": format!("https://{}", backend.local_addr().unwrap())},
        });
        apply(settings, resource, &namespaces);
        let webhook = Self {
            _backend: Some(backend),
        };
        cluster.poll_until("the webhook to delay a label", || {
            let started = std::time::Instant::now();
            !refuses_label(cluster) && started.elapsed().as_secs() >= seconds
        });
        webhook
    }

    /// Fails closed in the cluster's namespace. `settings` has further fields.
    pub(crate) fn down(cluster: &ClusterFixture, resource: &str, mut settings: Value) -> Self {
        let namespace = &cluster.name.namespace;
        settings["failurePolicy"] = json!("Fail");
        settings["clientConfig"] = json!({"service": {"namespace": namespace, "name": "absent"}});
        apply(settings, resource, &[namespace]);
        let webhook = Self { _backend: None };
        cluster.poll_until("the webhook to refuse a label", || refuses_label(cluster));
        webhook
    }
}

impl Drop for Webhook {
    fn drop(&mut self) {
        let delete = ["delete", "validatingwebhookconfiguration", CONFIGURATION];
        drop(test_bed().cluster.kubectl(delete));
    }
}

fn apply(mut webhook: Value, resource: &str, namespaces: &[&str]) {
    webhook["name"] = json!(NAME);
    webhook["admissionReviewVersions"] = json!(["v1"]);
    webhook["sideEffects"] = json!("None");
    webhook["namespaceSelector"] = json!({"matchExpressions": [
        {"key": "kubernetes.io/metadata.name", "operator": "In", "values": namespaces},
    ]});
    webhook["rules"] = json!([{
        "apiGroups": ["*"], "apiVersions": ["*"], "resources": [resource],
        "operations": ["CREATE", "UPDATE"], "scope": "Namespaced",
    }]);
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": CONFIGURATION},
        "webhooks": [webhook],
    });
    test_bed().apply_text(&configuration.to_string()).unwrap();
}

fn refuses_label(cluster: &ClusterFixture) -> bool {
    let namespace = format!("--namespace={}", cluster.name.namespace);
    let label = [
        "label",
        &namespace,
        "pod/shop-0",
        "probe=1",
        "--dry-run=server",
    ];
    let result = test_bed().cluster.kubectl(label);
    result.is_err_and(|error| error.to_string().contains(NAME))
}
