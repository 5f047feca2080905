//! Waits for Service routing to recover from an API server outage, using a probe Service. The
//! watches of the controllers and kube-proxy back off for up to a minute, and routing is stale
//! until then regardless of the operator.

use std::process::Command;

use kube::ResourceExt;
use manifests::OPERATOR_NAMESPACE;
use serde_json::{Value, json};

use super::DrillError;
use super::context::{DrillContext, HEALTHY_SECONDS_MAX};
use testbed::harness::{MysqlClusterName, WaitOptions};
use testbed::workload::wall_micros;

const SERVICE: &str = "drill-follows";
const LABEL: &str = "drills.katazuke.dev/follows";
/// Where an operator answers probes.
const PROBE_PORT: u16 = 8080;

impl DrillContext<'_> {
    /// Waits until a Service routes to a newly labeled Pod.
    pub(super) fn wait_for_endpoint_controller(&mut self) -> Result<(), DrillError> {
        let operators = self.harness.operator_pods()?;
        let Some(pod) = operators.first().map(ResourceExt::name_any) else {
            return Err(DrillError::Assertion("no operator Pod exists".to_owned()));
        };
        let now = wall_micros().to_string();
        let label = format!("{LABEL}={now}");
        self.kubectl_in_operator_namespace(&["label", "--overwrite", "pod", &pod, &label])?;
        let selects = json!({"selector": {LABEL: now}, "ports": [{"port": PROBE_PORT}]});
        self.wait_for_service(
            "a Service to route to a newly labeled Pod",
            &selects,
            PROBE_PORT,
        )
    }

    /// Waits until the writer's kube-proxy applies a new EndpointSlice, and records the time since
    /// `broken` as a period of possibly stale routing.
    pub(super) fn wait_for_kube_proxy(&mut self, broken: u64) -> Result<(), DrillError> {
        let field = |path: &str| {
            let output = format!("--output=jsonpath={{{path}}}");
            let api = ["get", "endpointslice", "kubernetes", "--namespace=default"];
            self.harness
                .cluster
                .kubectl(api.iter().copied().chain([output.as_str()]))
        };
        let address = field(".endpoints[0].addresses[0]")?;
        let port = field(".ports[0].port")?;
        let port = port.trim().parse();
        let port: u16 =
            port.map_err(|_| DrillError::Assertion("invalid API server port".to_owned()))?;
        let slice = json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": {
                "name": SERVICE, "namespace": OPERATOR_NAMESPACE,
                "labels": {"kubernetes.io/service-name": SERVICE},
            },
            "addressType": "IPv4",
            "endpoints": [{"addresses": [address.trim()]}],
            "ports": [{"port": port}],
        });
        self.harness.cluster.apply(&slice.to_string())?;
        self.wait_for_service(
            "kube-proxy to apply a new EndpointSlice",
            &json!({"ports": [{"port": port}]}),
            port,
        )?;
        self.kubectl_in_operator_namespace(&["delete", "endpointslice", SERVICE])?;
        self.stale_routing.push((broken, wall_micros()));
        Ok(())
    }

    fn wait_for_service(&mut self, what: &str, spec: &Value, port: u16) -> Result<(), DrillError> {
        let service = json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"name": SERVICE, "namespace": OPERATOR_NAMESPACE},
            "spec": spec,
        });
        self.harness.cluster.apply(&service.to_string())?;
        let address = [
            "get",
            "service",
            SERVICE,
            "--output=jsonpath={.spec.clusterIP}",
        ];
        let address = self.kubectl_in_operator_namespace(&address)?;
        let wait = WaitOptions {
            what,
            seconds_max: HEALTHY_SECONDS_MAX,
        };
        let about = MysqlClusterName::new(OPERATOR_NAMESPACE, SERVICE);
        self.harness.wait(&wait, self.terminal, &about, |harness| {
            let knocked = can_connect(harness.cluster.on_client_host(), address.trim(), port);
            Ok(knocked.then_some(()))
        })?;
        self.kubectl_in_operator_namespace(&["delete", "service", SERVICE])?;
        Ok(())
    }

    fn kubectl_in_operator_namespace(&self, words: &[&str]) -> Result<String, DrillError> {
        let all = ["--namespace", OPERATOR_NAMESPACE].iter().chain(words);
        Ok(self.harness.cluster.kubectl(all)?)
    }
}

fn can_connect(mut on_client_host: Command, address: &str, port: u16) -> bool {
    let connect = format!("exec 3<>/dev/tcp/{address}/{port}");
    on_client_host.args(["timeout", "1", "bash", "-c", &connect]);
    on_client_host
        .output()
        .is_ok_and(|output| output.status.success())
}
