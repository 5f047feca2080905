//! Slow tests of idle clusters, repeated applies and namespace deletion: `cargo xtask test --tier
//! nightly`.

use std::time::{Duration, Instant};

use e2e::{Field, position, situations, stage};
use serde_json::{Value, json};

/// How long an idle cluster must cause no API writes (W1).
const REST: Duration = Duration::from_mins(10);
/// How long the simulated GitOps tool keeps applying.
const APPLIED_FOR: Duration = Duration::from_mins(5);
const APPLIED_EVERY: Duration = Duration::from_secs(5);

/// Sets every optional field, with values that fit the local nodes.
fn everything(replicas: u32) -> Value {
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
    let fields = situations("c2");
    let uids: Vec<String> = fields.iter().map(Field::uid).collect();
    let begun = Instant::now();
    fields.iter().for_each(Field::delete_namespace);
    for (field, uid) in fields.iter().zip(&uids) {
        field.leaves_nothing(uid, false);
        field.namespace_ends(120);
        println!("{}: {:.0} s", field.name, begun.elapsed().as_secs_f64());
    }
}

#[test]
fn w1_at_rest_nothing_is_written_for_ten_minutes() {
    let fields = [
        Field::with("w1-a", &everything(3)),
        Field::with("w1-b", &everything(2)),
        Field::with("w1-c", &everything(1)),
    ];
    for field in &fields {
        field.is_healthy();
    }
    let fields: Vec<&Field> = fields.iter().collect();
    Field::settle(&fields);
    Field::are_quiet(&fields, REST);
}

#[test]
fn w6_somebody_who_applies_again_and_again_keeps_their_fields_and_we_keep_ours() {
    let field = Field::with("w6", &json!({"replicas": 3}));
    field.is_healthy();
    Field::settle(&[&field]);
    let (children, pods) = (field.children(), field.pods());
    let foreign = json!({"metadata": {
        "labels": {"argocd.example/instance": "shop"},
        "annotations": {"argocd.example/tracking": "shop"},
    }});
    for child in &children {
        field.apply_as("argocd", child, &foreign);
    }
    Field::settle(&[&field]);
    let (before, ours) = (position(), shape(&field, &children));
    let begun = Instant::now();
    let mut applied = 0;
    while begun.elapsed() < APPLIED_FOR {
        let next = Instant::now() + APPLIED_EVERY;
        for child in &children {
            field.apply_as("argocd", child, &foreign);
        }
        applied += 1;
        std::thread::sleep(next.saturating_duration_since(Instant::now()));
    }
    let writes = field.written_since(before);
    println!(
        "applied {applied} times to {} objects; operator writes: {}",
        children.len(),
        writes.len()
    );
    assert_eq!(writes, []);
    assert_eq!(field.pods(), pods, "no Pod was recreated");
    assert_eq!(shape(&field, &children), ours, "both keep their fields");
    let conflict = field.until("no conflict", |picture| {
        picture.condition("FieldConflict").is_some()
    });
    assert_eq!(conflict.condition("FieldConflict").unwrap().status, "False");

    // Then it takes a field.
    let taken = Instant::now();
    field.apply_as(
        "argocd",
        "service/shop-primary",
        &json!({"spec": {"type": "NodePort"}}),
    );
    field.until("the conflict to be reported", |picture| {
        let said = picture.condition("FieldConflict").unwrap();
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
    Field::settle(&[&field]);
    let before = position();
    for _ in 0..6 {
        let next = Instant::now() + APPLIED_EVERY;
        field.apply_as(
            "argocd",
            "service/shop-primary",
            &json!({"spec": {"type": "NodePort"}}),
        );
        std::thread::sleep(next.saturating_duration_since(Instant::now()));
    }
    assert_eq!(field.written_since(before), [], "no update loop");
    assert_eq!(stage().pods(&field.name).unwrap().len(), 3);
}

/// Labels, annotations and specs.
fn shape(field: &Field, children: &[String]) -> Vec<Value> {
    let of = |child: &String| {
        let object = field.json(child);
        json!([
            child,
            object["metadata"]["labels"],
            object["metadata"]["annotations"],
            object["spec"]
        ])
    };
    children.iter().map(of).collect()
}
