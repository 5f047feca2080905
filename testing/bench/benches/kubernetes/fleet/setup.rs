//! Starts the local cluster and installs the operator for the fleet benchmark.

use std::path::Path;

use manifests::{OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT};
use testbed::cluster::{ExistingClusterPolicy, UpOptions, up};
use testbed::harness::TestHarness;
use testbed::host::{Needs, check_prerequisites, project_root};
use testbed::image::{MysqlImage, load_program};
use testbed::terminal::Terminal;

use super::FleetError;

pub(super) const OPERATOR_REPLICAS: i32 = 2;
const MEMORY_LIMIT: &str = "jsonpath={.spec.template.spec.containers[0].resources.limits.memory}";
/// Removes the limits, and requests the CPU that docs/guide/fleet.md recommends for a large fleet.
const FLEET_RESOURCES: &str = r#"[
    {"op": "remove", "path": "/spec/template/spec/containers/0/resources/limits"},
    {"op": "replace", "path": "/spec/template/spec/containers/0/resources/requests/cpu", "value": "1"}
]"#;

pub(super) fn start_cluster(terminal: &Terminal) -> Result<TestHarness, FleetError> {
    check_prerequisites(Needs::LocalCluster)?;
    let cluster = up(&UpOptions {
        nodes: 3,
        mysql: vec![MysqlImage::V9_7],
        existing: ExistingClusterPolicy::Replace,
        progress: terminal.progress(),
    })?;
    Ok(TestHarness::new(cluster)?)
}

/// Installs `deploy/` without the memory limit, so that the operator's need can be measured.
/// Returns the removed limit.
pub(super) fn install(
    harness: &TestHarness,
    binary: &Path,
    terminal: &mut Terminal,
) -> Result<String, FleetError> {
    load_program(&harness.cluster, binary)?;
    harness.apply(&project_root().join("deploy"))?;
    let kubectl = |arguments: &[&str]| {
        let target = [
            "deployment",
            OPERATOR_SERVICE_ACCOUNT,
            "--namespace",
            OPERATOR_NAMESPACE,
        ];
        harness.cluster.kubectl(arguments.iter().chain(&target))
    };
    let limit = kubectl(&["get", "--output", MEMORY_LIMIT])?;
    kubectl(&["patch", "--type=json", "--patch", FLEET_RESOURCES])?;
    harness.scale_operator(OPERATOR_REPLICAS, terminal)?;
    terminal.log("installed the operator");
    Ok(limit)
}
