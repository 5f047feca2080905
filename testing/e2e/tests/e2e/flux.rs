//! Applies the chart and a cluster with Flux's own library, through hack/flux-apply.

use std::path::Path;
use std::process::Command;

use e2e::{ClusterFixture, Helm, chart_directory, mysql_image, require_fresh_cluster, test_bed};
use serde_json::json;
use testbed::host::{run, run_with_stdin};
use testbed::tools;

#[test]
fn flux_waits_for_health_and_finds_no_drift() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("flux-apply");
    let mut go = tools::FLUX_APPLY.go("build").unwrap();
    run(go.arg("-o").arg(&program)).unwrap();

    require_fresh_cluster();
    test_bed().ensure_namespace("platform").unwrap();
    let cluster = ClusterFixture::namespace_only("flux");
    let mut helm = Helm::V4.command();
    helm.args(["template", "katazuke"]).arg(chart_directory());
    helm.args(["--namespace", "platform", "--set", "gameDays.enabled=true"]);
    helm.args([
        "--set",
        "networkPolicy.enabled=true,networkPolicy.namespaces={e2e-flux}",
    ]);
    let resource = json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
        "kind": api::KIND,
        "metadata": {"name": "shop", "namespace": cluster.name.namespace},
        "spec": {
            "replicas": 3,
            "image": mysql_image().reference(),
            "storage": {"size": "400Mi"},
            "resources": {"requests": {"cpu": "50m", "memory": "256Mi"}},
            "config": {"innodb_buffer_pool_size": "32M", "innodb_redo_log_capacity": "32M"},
        },
    });
    let manifests = format!("{}\n---\n{resource}\n", run(&mut helm).unwrap());

    let created = apply(&program, &manifests, "created");
    assert!(created.contains("MySQLCluster/e2e-flux/shop"), "{created}");
    // Flux must not report health before the cluster is Ready.
    let status = test_bed().snapshot(&cluster.name).unwrap().unwrap();
    assert!(status.is_condition_true("Ready"), "{}", status.summary());

    ClusterFixture::wait_until_idle(&[&cluster]);
    let unchanged = apply(&program, &manifests, "unchanged");
    assert_eq!(unchanged.lines().count(), created.lines().count());
}

/// Applies the manifests and asserts Flux's action for every object.
fn apply(program: &Path, manifests: &str, action: &str) -> String {
    let mut flux = Command::new(program);
    flux.env("KUBECONFIG", test_bed().cluster.kubeconfig());
    let report = run_with_stdin(&mut flux, manifests).unwrap();
    assert!(
        report.lines().all(|line| line.ends_with(action)),
        "{report}"
    );
    report
}
