//! Compatibility with the health checks and pruning of GitOps tools (W6).

use std::time::Duration;

use e2e::{ClusterFixture, audit_log_position, test_bed};
use serde_json::{Value, json};

const RESOURCE: &str = "mysqlcluster/shop";
/// The label that the tool sets on its objects.
const OWNER_LABEL: &str = "gitops.example/set";

/// The kstatus result and whether the current generation is Ready, from a single read.
fn kstatus_and_ready(cluster: &ClusterFixture) -> (String, bool) {
    let object = cluster.json(RESOURCE);
    let judged = test_bed().cluster.kstatus(&object.to_string()).unwrap();
    let judged: Value = serde_json::from_str(&judged).unwrap();
    let conditions = object["status"]["conditions"].as_array().cloned();
    let ready = conditions
        .into_iter()
        .flatten()
        .any(|condition| condition["type"] == "Ready" && condition["status"] == "True");
    let is_about = object["status"]["observedGeneration"] == object["metadata"]["generation"];
    let word = judged["status"].as_str().unwrap_or_default().to_owned();
    (word, ready && is_about)
}

/// Waits for a kstatus result, asserting on every poll that it agrees with Ready.
fn wait_for_kstatus(cluster: &ClusterFixture, what: &str, word: &str) {
    let mut seen = Vec::new();
    cluster.wait_until(what, |snapshot| {
        let (said, is_ready) = kstatus_and_ready(cluster);
        assert_eq!(
            said == "Current",
            is_ready,
            "{said}: {}",
            snapshot.summary()
        );
        seen.push(said.clone());
        said == word
    });
    seen.dedup();
    println!("{what}: {seen:?}");
}

#[test]
fn w6_kstatus_matches_ready_condition() {
    let cluster = ClusterFixture::create("kstatus", &json!({}));
    assert_ne!(
        kstatus_and_ready(&cluster).0,
        "Current",
        "not reconciled yet"
    );
    wait_for_kstatus(&cluster, "the new cluster to be current", "Current");
    cluster.wait_until_healthy();
    cluster.apply_spec(&json!({"image": "localhost/katazuke/no-such:1"}));
    wait_for_kstatus(&cluster, "the broken one to be in progress", "InProgress");
    cluster.wait_for_problem(&["localhost/katazuke/no-such:1"]);
    assert_eq!(
        kstatus_and_ready(&cluster),
        ("InProgress".to_owned(), false)
    );
    cluster.apply_spec(&json!({}));
    wait_for_kstatus(&cluster, "the fixed one to be current", "Current");
    let wait = ["wait", RESOURCE, "--for=condition=Ready", "--timeout=5s"];
    cluster.kubectl(&wait);
}

/// The manifests in the simulated Git repository.
fn repository(namespace: &str, names: &[&str]) -> String {
    let resource = |name: &&str| {
        json!({
            "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
            "kind": api::KIND,
            "metadata": {"name": name, "namespace": namespace, "labels": {OWNER_LABEL: "one"}},
            "spec": {
                "replicas": 1,
                "image": testbed::image::MYSQL,
                "storage": {"size": "400Mi"},
                "resources": {"requests": {"cpu": "50m", "memory": "256Mi"}},
                "config": {"innodb_buffer_pool_size": "32M", "innodb_redo_log_capacity": "32M"},
                "deletion": {"policy": "Delete"},
            },
        })
    };
    let items: Vec<Value> = names.iter().map(resource).collect();
    json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()
}

/// Applies the repository and prunes all kinds that a cluster uses.
fn apply_and_prune(namespace: &str, names: &[&str]) -> String {
    let allowed = [
        "mysql.katazuke.dev/v1alpha1/MySQLCluster",
        "core/v1/Pod",
        "core/v1/Service",
        "core/v1/ConfigMap",
        "core/v1/Secret",
        "core/v1/PersistentVolumeClaim",
        "policy/v1/PodDisruptionBudget",
    ];
    let kinds = allowed.map(|kind| format!("--prune-allowlist={kind}"));
    let selector = format!("--selector={OWNER_LABEL}=one");
    let mut words = vec!["--namespace", namespace, "apply", "--prune", &selector];
    words.extend(kinds.iter().map(String::as_str));
    words.extend(["--filename", "-"]);
    let text = repository(namespace, names);
    test_bed().cluster.kubectl_with_stdin(words, &text).unwrap()
}

#[test]
fn w6_prune_deletes_only_removed_cluster() {
    let cluster = ClusterFixture::namespace_only("prune");
    let namespace = cluster.name.namespace.clone();
    apply_and_prune(&namespace, &["shop", "other"]);
    cluster.wait_until_healthy();
    let other = ClusterFixture::sibling(&cluster, "other");
    other.wait_until_healthy();
    let uid = other.uid();
    // It labels all that it shows as its own, as some do.
    for child in cluster.children() {
        cluster.apply_as(
            "gitops",
            &child,
            &json!({"metadata": {"labels": {OWNER_LABEL: "one"}}}),
        );
    }
    ClusterFixture::wait_until_idle(&[&cluster]);
    let pods = cluster.pods();
    let begun = audit_log_position();
    let said = apply_and_prune(&namespace, &["shop"]);
    assert!(
        said.contains("mysqlcluster.mysql.katazuke.dev/other pruned"),
        "{said}"
    );
    assert_eq!(said.matches(" pruned").count(), 1, "{said}");
    other.assert_no_leftovers(&uid, false);
    for _ in 0..3 {
        let said = apply_and_prune(&namespace, &["shop"]);
        assert!(
            said.contains("mysqlcluster.mysql.katazuke.dev/shop unchanged"),
            "{said}"
        );
    }
    ClusterFixture::assert_idle(&[&cluster], Duration::from_secs(10));
    assert_eq!(cluster.pods(), pods, "no Pod was recreated");
    let about_it = |name: &str| name == "shop" || name.starts_with("shop-");
    let mut written = cluster.operator_writes_since(begun);
    written.retain(|write| about_it(&write.name));
    assert!(written.is_empty(), "{written:?}");
    let uid = cluster.uid();
    cluster.delete();
    cluster.assert_no_leftovers(&uid, false);
}
