//! Slow tests of idle clusters, repeated applies and namespace deletion: `cargo xtask test --tier
//! nightly`.

use std::time::{Duration, Instant};

use e2e::{ClusterFixture, audit_log_position, create_unhealthy_clusters, test_bed};
use serde_json::{Value, json};

/// How long an idle cluster must cause no API writes (W1).
const IDLE_PERIOD: Duration = Duration::from_mins(10);
/// How long the simulated GitOps tool keeps applying.
const APPLY_DURATION: Duration = Duration::from_mins(5);
const APPLY_INTERVAL: Duration = Duration::from_secs(5);

/// Sets every optional field, with values that fit the local nodes.
fn full_spec(replicas: u32) -> Value {
    json!({
        "replicas": replicas,
        "resources": {"requests": {"cpu": "0.05", "memory": "256Mi"}, "limits": {"memory": "0.75Gi"}},
        "config": {"max_connections": "100", "innodb-flush-neighbors": "0"},
        "podTemplate": {
            "labels": {"team": "payments"}, "annotations": {"example.com/owner": "payments"},
            "nodeSelector": {"kubernetes.io/os": "linux"},
            "tolerations": [{"key": "dedicated", "operator": "Equal", "value": "db", "effect": "NoSchedule"}],
            "topologySpreadConstraints": [{
                "maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway",
            }],
            "runAsUser": 1001, "fsGroup": 1001,
        },
        "primaryService": {"type": "LoadBalancer", "annotations": {"example.com/lb": "internal"}, "labels": {"team": "payments"}},
        "replicaService": {"type": "NodePort", "annotations": {"example.com/lb": "none"}, "labels": {"team": "payments"}},
        "durability": {"acknowledge": "Received", "whenShort": "Continue"},
        "deletion": {"policy": "Delete", "protection": false, "onScaleDown": "Delete"},
        "rebuild": {"policy": "Manual", "keepOldVolumeFor": "90m", "keepArchiveFor": "7d"},
        "reads": "Available",
        "failover": {"silenceSeconds": 5},
    })
}

#[test]
fn c2_a_namespace_can_be_deleted_in_every_situation() {
    let clusters = create_unhealthy_clusters("c2");
    let uids: Vec<String> = clusters.iter().map(ClusterFixture::uid).collect();
    let begun = Instant::now();
    clusters.iter().for_each(ClusterFixture::delete_namespace);
    for (cluster, uid) in clusters.iter().zip(&uids) {
        cluster.wait_for_namespace_deletion();
        cluster.assert_no_leftovers(uid, false);
        println!("{}: {:.0} s", cluster.name, begun.elapsed().as_secs_f64());
    }
}

#[test]
fn w1_idle_clusters_cause_no_api_writes() {
    let clusters = [
        ClusterFixture::create("w1-a", &full_spec(3)),
        ClusterFixture::create("w1-b", &full_spec(2)),
        ClusterFixture::create("w1-c", &full_spec(1)),
    ];
    for cluster in &clusters {
        cluster.wait_until_healthy();
    }
    let clusters: Vec<&ClusterFixture> = clusters.iter().collect();
    ClusterFixture::wait_until_idle(&clusters);
    ClusterFixture::assert_idle(&clusters, IDLE_PERIOD);
}

#[test]
fn w6_repeated_apply_preserves_field_ownership() {
    let cluster = ClusterFixture::create("w6", &json!({"replicas": 3}));
    cluster.wait_until_healthy();
    ClusterFixture::wait_until_idle(&[&cluster]);
    let children = cluster.children();
    let pods = cluster.pods();
    let foreign = json!({"metadata": {
        "labels": {"argocd.example/instance": "shop"},
        "annotations": {"argocd.example/tracking": "shop"},
    }});
    for child in &children {
        cluster.apply_as("argocd", child, &foreign);
    }
    ClusterFixture::wait_until_idle(&[&cluster]);
    let before = audit_log_position();
    let ours = metadata_and_specs(&cluster, &children);
    let begun = Instant::now();
    let mut applied = 0;
    while begun.elapsed() < APPLY_DURATION {
        let next = Instant::now() + APPLY_INTERVAL;
        for child in &children {
            cluster.apply_as("argocd", child, &foreign);
        }
        applied += 1;
        std::thread::sleep(next.saturating_duration_since(Instant::now()));
    }
    let writes = cluster.operator_writes_since(before);
    println!(
        "applied {applied} times to {} objects; operator writes: {}",
        children.len(),
        writes.len()
    );
    assert_eq!(writes, []);
    assert_eq!(cluster.pods(), pods, "no Pod was recreated");
    assert_eq!(
        metadata_and_specs(&cluster, &children),
        ours,
        "both keep their fields"
    );
    let conflict = cluster.wait_until("no conflict", |snapshot| {
        snapshot.condition("FieldConflict").is_some()
    });
    assert_eq!(conflict.condition("FieldConflict").unwrap().status, "False");
    assert_conflict_causes_no_update_loop(&cluster);
}

fn assert_conflict_causes_no_update_loop(cluster: &ClusterFixture) {
    let taken = Instant::now();
    cluster.apply_as(
        "argocd",
        "service/shop-primary",
        &json!({"spec": {"type": "NodePort"}}),
    );
    cluster.wait_until("the conflict to be reported", |snapshot| {
        let said = snapshot.condition("FieldConflict").unwrap();
        said.status == "True"
            && said.message.contains(".spec.type")
            && said.message.contains("argocd")
    });
    println!("reported after {:.1} s", taken.elapsed().as_secs_f64());
    assert!(
        taken.elapsed() < Duration::from_secs(5),
        "{:?}",
        taken.elapsed()
    );
    ClusterFixture::wait_until_idle(&[cluster]);
    let before = audit_log_position();
    for _ in 0..6 {
        let next = Instant::now() + APPLY_INTERVAL;
        cluster.apply_as(
            "argocd",
            "service/shop-primary",
            &json!({"spec": {"type": "NodePort"}}),
        );
        std::thread::sleep(next.saturating_duration_since(Instant::now()));
    }
    assert_eq!(cluster.operator_writes_since(before), [], "no update loop");
    assert_eq!(test_bed().pods(&cluster.name).unwrap().len(), 3);
}

/// Labels, annotations and specs.
fn metadata_and_specs(cluster: &ClusterFixture, children: &[String]) -> Vec<Value> {
    let of = |child: &String| {
        let object = cluster.json(child);
        json!([
            child,
            object["metadata"]["labels"],
            object["metadata"]["annotations"],
            object["spec"]
        ])
    };
    children.iter().map(of).collect()
}
