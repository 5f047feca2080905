//! Compatibility with the health checks and pruning of GitOps tools (W6).

use std::time::Duration;

use e2e::{Field, position, stage};
use serde_json::{Value, json};

const RESOURCE: &str = "mysqlcluster/shop";
/// The label that the tool sets on its objects.
const SET: &str = "gitops.example/set";

/// The kstatus result and whether the current generation is Ready, from a single read.
fn judged(field: &Field) -> (String, bool) {
    let object = field.json(RESOURCE);
    let judged = stage().cluster.kstatus(&object.to_string()).unwrap();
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
fn agree_until(field: &Field, what: &str, word: &str) {
    let mut seen = Vec::new();
    field.until(what, |picture| {
        let (said, is_ready) = judged(field);
        assert_eq!(
            said == "Current",
            is_ready,
            "{said}: {}",
            picture.sentence()
        );
        seen.push(said.clone());
        said == word
    });
    seen.dedup();
    println!("{what}: {seen:?}");
}

#[test]
fn w6_kstatus_calls_it_current_when_it_serves_as_the_spec_says_and_at_no_other_time() {
    let field = Field::with("kstatus", &json!({}));
    assert_ne!(judged(&field).0, "Current", "not reconciled yet");
    agree_until(&field, "the new cluster to be current", "Current");
    field.is_healthy();
    field.set(&json!({"image": "localhost/katazuke/no-such:1"}));
    agree_until(&field, "the broken one to be in progress", "InProgress");
    field.says(&["localhost/katazuke/no-such:1"]);
    assert_eq!(judged(&field), ("InProgress".to_owned(), false));
    field.set(&json!({}));
    agree_until(&field, "the fixed one to be current", "Current");
    let wait = ["wait", RESOURCE, "--for=condition=Ready", "--timeout=5s"];
    field.kubectl(&wait);
}

/// The manifests in the simulated Git repository.
fn repository(namespace: &str, names: &[&str]) -> String {
    let resource = |name: &&str| {
        json!({
            "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
            "kind": api::KIND,
            "metadata": {"name": name, "namespace": namespace, "labels": {SET: "one"}},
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
fn synchronise(namespace: &str, names: &[&str]) -> String {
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
    let selector = format!("--selector={SET}=one");
    let mut words = vec!["--namespace", namespace, "apply", "--prune", &selector];
    words.extend(kinds.iter().map(String::as_str));
    words.extend(["--filename", "-"]);
    let text = repository(namespace, names);
    stage().cluster.kubectl_fed(words, &text).unwrap()
}

#[test]
fn w6_a_pruner_deletes_what_left_its_repository_and_touches_nothing_else() {
    let field = Field::empty("prune");
    let namespace = field.name.namespace.clone();
    synchronise(&namespace, &["shop", "other"]);
    field.is_healthy();
    let other = Field::beside(&field, "other");
    other.is_healthy();
    let uid = other.uid();
    // It labels all that it shows as its own, as some do.
    for child in field.children() {
        field.apply_as(
            "gitops",
            &child,
            &json!({"metadata": {"labels": {SET: "one"}}}),
        );
    }
    Field::settle(&[&field]);
    let (pods, begun) = (field.pods(), position());
    let said = synchronise(&namespace, &["shop"]);
    assert!(
        said.contains("mysqlcluster.mysql.katazuke.dev/other pruned"),
        "{said}"
    );
    assert_eq!(said.matches(" pruned").count(), 1, "{said}");
    other.leaves_nothing(&uid, false);
    for _ in 0..3 {
        let said = synchronise(&namespace, &["shop"]);
        assert!(
            said.contains("mysqlcluster.mysql.katazuke.dev/shop unchanged"),
            "{said}"
        );
    }
    Field::are_quiet(&[&field], Duration::from_secs(10));
    assert_eq!(field.pods(), pods, "no Pod was recreated");
    let about_it = |name: &str| name == "shop" || name.starts_with("shop-");
    let mut written = field.written_since(begun);
    written.retain(|write| about_it(&write.name));
    assert!(written.is_empty(), "{written:?}");
    let uid = field.uid();
    field.delete();
    field.leaves_nothing(&uid, false);
}
