//! `status -A` and the dashboard with 1,000 MySQLClusters on a real API server. No operator runs:
//! the test writes their statuses.

use std::time::Instant;

use e2e::{BackgroundClient, Browser, plugin, require_fresh_cluster, test_bed};
use k8s_openapi::api::coordination::v1::Lease;
use kube::Api;
use kube::api::{Patch, PatchParams, PostParams};
use serde_json::{Value, json};
use testbed::host::{project_root, read, run};

use crate::apiserver::install_crds;
use crate::dashboard::serve;

const CLUSTERS: usize = 1000;

/// The open watches of clients on a resource, as the API server counts them.
fn watches(resource: &str) -> u64 {
    let metrics = test_bed()
        .cluster
        .kubectl(["get", "--raw=/metrics"])
        .unwrap();
    let lines = metrics.lines().filter(|line| {
        line.starts_with("apiserver_longrunning_requests{")
            && line.contains(&format!("resource=\"{resource}\""))
            && line.contains("verb=\"WATCH\"")
    });
    lines
        .map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap())
        .sum()
}

fn create_clusters() {
    let fixture = project_root().join("crates/kubectl-katazuke/tests/fixtures/shop.yaml");
    let mut object: Value = serde_yaml_ng::from_str(&read(&fixture).unwrap()).unwrap();
    object["status"]["observedGeneration"] = json!(1);
    let api: Api<api::MySQLCluster> = Api::namespaced(test_bed().client(), "default");
    test_bed().block_on(async {
        for index in 0..CLUSTERS {
            let name = format!("shop{index}");
            object["metadata"] = json!({"name": name});
            let cluster = serde_json::from_value(object.clone()).unwrap();
            api.create(&PostParams::default(), &cluster).await.unwrap();
            let status = Patch::Merge(json!({"status": object["status"]}));
            api.patch_status(&name, &PatchParams::default(), &status)
                .await
                .unwrap();
        }
    });
}

#[test]
fn a_thousand_clusters_need_one_watch_per_kind() {
    require_fresh_cluster();
    let kubectl = |words: &[&str]| test_bed().cluster.kubectl(words).unwrap();
    for file in ["deploy/00-crd.yaml", "deploy/game-days/00-crds.yaml"] {
        install_crds(test_bed(), file);
    }
    let check = || plugin().args(["status", "-A", "--check"]).output().unwrap();
    assert_eq!(check().status.code(), Some(6), "the list is empty");
    create_clusters();
    assert_eq!(check().status.code(), Some(0));

    let started = Instant::now();
    let path = "--raw=/apis/mysql.katazuke.dev/v1alpha1/mysqlclusters?limit=1000";
    let bytes = kubectl(&["get", path]).len();
    println!("the list of {bytes} bytes took {:?}", started.elapsed());
    let started = Instant::now();
    let listed = run(plugin().args(["status", "-A"])).unwrap();
    println!("status -A took {:?}, including the list", started.elapsed());
    assert_eq!(listed.matches("default/shop").count(), CLUSTERS);

    let resources = ["mysqlclusters", "events", "gamedayruns"];
    let before = resources.map(watches);
    let mut browser = Browser::start();
    let started = Instant::now();
    let (_dashboard, url) = serve(plugin(), &[]);
    browser.open(&url);
    let page = browser.wait_for_text("default/shop999");
    println!(
        "the dashboard took {:?}, including the list",
        started.elapsed()
    );
    // The last request that began before the list had arrived got a page without clusters.
    let milliseconds = browser.evaluate(
        "performance.now() - (performance.getEntries().findLast(it =>
            it.name === location.href && it.encodedBodySize < 100000)?.startTime ?? NaN)",
    );
    println!("the page took at most {milliseconds} ms after the list");
    assert_eq!(page.matches("default/shop").count(), CLUSTERS);
    let mut watch = BackgroundClient::start(plugin().args(["status", "-A", "--watch"]), "");
    watch.wait_for_output("default/shop999");

    let patch = r#"--patch={"status": {"situation": "Degraded", "why": "It has changed."}}"#;
    kubectl(&[
        "patch",
        "myc/shop7",
        "-n",
        "default",
        "--subresource=status",
        "--type=merge",
        patch,
    ]);
    browser.wait_for_text("It has changed.");
    watch.wait_for_output("It has changed.");
    assert_eq!(
        resources.map(watches),
        [before[0] + 2, before[1] + 1, before[2] + 1]
    );

    let lease = json!({
        "metadata": {"name": "katazuke-operator"},
        "spec": {"renewTime": "2020-01-01T00:00:00.000000Z"},
    });
    kubectl(&["create", "namespace", "katazuke-system"]);
    let leases: Api<Lease> = Api::namespaced(test_bed().client(), "katazuke-system");
    let lease = serde_json::from_value(lease).unwrap();
    test_bed()
        .block_on(leases.create(&PostParams::default(), &lease))
        .unwrap();
    let stopped = "No operator has renewed Lease katazuke-operator since 2020-01-01T00:00:00Z";
    browser.wait_for_text(stopped);
    watch.wait_for_output(stopped);
    assert!(
        run(plugin().args(["status", "-A"]))
            .unwrap()
            .starts_with(stopped)
    );
}
