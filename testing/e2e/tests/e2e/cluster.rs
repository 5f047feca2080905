//! Misconfiguration, failover and scaling. The tests share one installation and an unrelated
//! cluster that must stay Healthy.

use std::sync::OnceLock;

use e2e::{Field, stage};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::Api;
use kube::api::ListParams;
use serde_json::{Value, json};
use testbed::stage::{Passwords, Picture};

/// A cluster that has nothing to do with the others.
fn neighbour() -> &'static Field {
    static NEIGHBOUR: OnceLock<Field> = OnceLock::new();
    NEIGHBOUR.get_or_init(|| {
        let field = Field::with("neighbour", &json!({}));
        field.is_healthy();
        field
    })
}

#[test]
fn an_image_that_cannot_be_pulled_is_named_and_a_right_one_heals() {
    neighbour();
    let field = Field::with("image", &json!({"image": "localhost/katazuke/no-such:1"}));
    field.says(&["shop-0", "localhost/katazuke/no-such:1"]);
    let explained = field.explained();
    let (picture, outcome) = explained.split_once("---\n").unwrap();
    for part in [picture, outcome] {
        assert!(part.contains("localhost/katazuke/no-such:1"), "{explained}");
    }
    neighbour().is_healthy();
    field.set(&json!({}));
    field.is_healthy();
}

#[test]
fn a_pull_secret_that_does_not_exist_is_named_and_nothing_stops() {
    neighbour();
    let pull = |name: &str| json!({"podTemplate": {"imagePullSecrets": [{"name": name}]}});
    let field = Field::with("pull-secret", &pull("registry"));
    let says = |picture: &Picture, reason: &str, words: &str| {
        let said = picture.condition("ReferencesResolved");
        said.is_some_and(|said| said.reason == reason && said.message.contains(words))
    };
    field.until("the missing Secret to be reported", |picture| {
        says(
            picture,
            "SecretMissing",
            "Secret registry, which does not exist",
        )
    });
    field.is_healthy();
    neighbour().is_healthy();
    let namespace = &field.name.namespace;
    stage()
        .cluster
        .kubectl([
            "--namespace",
            namespace,
            "create",
            "secret",
            "docker-registry",
            "registry",
            "--docker-server=registry.example",
            "--docker-username=u",
            "--docker-password=p",
        ])
        .unwrap();
    field.until("the Secret to be found", |picture| {
        says(picture, "AllFound", "exists")
    });
    field.is_healthy();
}

#[test]
fn a_pod_that_fits_nowhere_is_named_with_what_it_lacks() {
    neighbour();
    let field = Field::with(
        "unschedulable",
        &json!({"resources": {"requests": {"cpu": "900"}}}),
    );
    field.says(&["shop-0", "Insufficient cpu"]);
    neighbour().is_healthy();
    field.set(&json!({}));
    field.is_healthy();
}

#[test]
fn a_setting_that_mysqld_does_not_know_is_named() {
    neighbour();
    let field = Field::with("my-cnf", &json!({"config": {"no_such_setting": "1"}}));
    field.says(&["shop-0", "no_such_setting"]);
    neighbour().is_healthy();
    field.set(&json!({}));
    field.is_healthy();
}

#[test]
fn a_typo_in_the_settings_of_a_running_cluster_restarts_nothing() {
    let field = Field::with("typo", &json!({"replicas": 2}));
    field.is_healthy();
    let before = field.pods();
    let typo = json!({"replicas": 2, "config": {"max_conections": "50"}});
    field.set(&typo);
    field.until("the invalid setting to be reported", |picture| {
        let reconciled = picture.condition("Reconciled");
        reconciled.is_some_and(|it| it.message.contains("max_conections"))
    });
    assert_eq!(field.pods(), before);
    field.set(&json!({"replicas": 2, "config": {"max_connections": "50"}}));
    field.is_healthy();
    assert!(field.pods().iter().all(|pod| !before.contains(pod)));
}

#[test]
fn a_storage_class_that_does_not_exist_is_named_and_works_once_it_does() {
    neighbour();
    let class = "e2e-late";
    let field = Field::with("class", &json!({"storage": {"storageClassName": class}}));
    field.says(&["shop-0", class]);
    neighbour().is_healthy();
    let stage = stage();
    let local = stage
        .cluster
        .kubectl(["get", "storageclass", "local", "--output", "json"]);
    let mut late: serde_json::Value = serde_json::from_str(&local.unwrap()).unwrap();
    late["metadata"] = json!({"name": class});
    stage.apply_text(&late.to_string()).unwrap();
    field.is_healthy();
    stage
        .cluster
        .kubectl(["delete", "storageclass", class])
        .unwrap();
}

#[test]
fn an_operator_that_dies_in_the_middle_of_a_failover_loses_nothing() {
    let field = Field::with("failover", &json!({"replicas": 3}));
    let before = field.is_healthy();
    let mut writer = field.writer(4);
    field.until("a thousand writes", |_| {
        writer.history().unwrap().attempts.len() > 1000
    });
    let primary = before.primary().unwrap().to_owned();
    let leader = stage().leader().unwrap().metadata.name.unwrap();
    stage()
        .kill_mysqld(&field.name.namespace, &primary)
        .unwrap();
    stage()
        .force_delete(manifests::OPERATOR_NAMESPACE, &leader)
        .unwrap();
    field.until("a new epoch", |picture| picture.epoch() > before.epoch());
    field.is_healthy();
    field.keeps_its_promises(writer);
}

#[test]
fn scaling_up_and_down_loses_nothing_and_keeps_the_volumes() {
    let passwords = Passwords::listen();
    let field = Field::with("scale", &json!({"replicas": 3}));
    field.is_healthy();
    // Five instances share few cores: one that falls behind takes over from nobody.
    let writer = field.writer_that_pauses(1, 200);
    scale(&field, &json!({"replicas": 5}), 5);
    hand_over(&field, 4);
    scale(&field, &json!({"replicas": 3}), 3);
    // C7, of what five instances left in three.
    field.holds_nothing_but_ours(&passwords, 3, 5);
    assert_eq!(kept(&field), ["data-shop-3-0", "data-shop-4-0"]);
    hand_over(&field, 2);
    scale(&field, &json!({"replicas": 1}), 1);
    let all = [1, 2, 3, 4].map(|ordinal| format!("data-shop-{ordinal}-0"));
    assert_eq!(kept(&field), all);
    listed(&field, &all);
    // As a person or an autoscaler does it; the volumes that were kept go on.
    let namespace = &field.name.namespace;
    stage()
        .cluster
        .kubectl([
            "--namespace",
            namespace,
            "scale",
            "mysqlcluster/shop",
            "--replicas=3",
        ])
        .unwrap();
    has_instances(&field, 3);
    assert_eq!(kept(&field), all[2..], "the others are used again");
    assert_eq!(claims(&field).len(), 5, "no volume was recreated");
    field.keeps_its_promises(writer);
    neighbour().is_healthy();
    let uid = field.uid();
    field.delete();
    field.leaves_nothing(&uid, false);
}

#[test]
fn scaling_down_with_policy_delete_deletes_what_left_and_nothing_else() {
    let spec = |replicas: u32| json!({"replicas": replicas, "deletion": {"onScaleDown": "Delete"}});
    let field = Field::with("scale-delete", &spec(3));
    field.is_healthy();
    let writer = field.writer(4);
    hand_over(&field, 2);
    scale(&field, &spec(1), 1);
    field.until("the volumes to be gone", |_| {
        claims(&field) == ["data-shop-0-0"]
    });
    let secrets = |ordinal: u32| {
        let name = manifests::names::tls_secret("shop", ordinal);
        stage().secret(&field.name.namespace, &name, "tls.crt")
    };
    assert!(secrets(0).is_ok() && secrets(1).is_err() && secrets(2).is_err());
    scale(&field, &spec(3), 3);
    let anew = ["data-shop-0-0", "data-shop-1-1", "data-shop-2-1"];
    assert_eq!(claims(&field), anew, "on new generations");
    listed(&field, &[]);
    field.keeps_its_promises(writer);
    let uid = field.uid();
    field.delete();
    field.leaves_nothing(&uid, false);
}

/// Applies the spec and waits for exactly this many instances.
fn scale(field: &Field, spec: &Value, instances: usize) {
    field.set(spec);
    has_instances(field, instances);
}

fn has_instances(field: &Field, instances: usize) {
    field.until(&format!("{instances} instances"), |picture| {
        picture.is_settled() && pods(field).len() == instances
    });
}

/// Requests a switchover and waits for it to complete.
fn hand_over(field: &Field, ordinal: u32) {
    let namespace = &field.name.namespace;
    let request = format!("mysql.katazuke.dev/switchover=to-{ordinal} to={ordinal}");
    stage()
        .cluster
        .kubectl([
            "--namespace",
            namespace,
            "annotate",
            "--overwrite",
            "mysqlcluster/shop",
            &request,
        ])
        .unwrap();
    let primary = format!("shop-{ordinal}");
    field.until(&format!("{primary} to be the primary"), |picture| {
        picture.primary() == Some(&primary) && picture.is_settled()
    });
}

/// The PVCs annotated as retained. Asserts that each records its GTID set.
fn kept(field: &Field) -> Vec<String> {
    let mut names = Vec::new();
    for claim in kept_claims(field) {
        let annotations = claim.metadata.annotations.unwrap_or_default();
        if annotations.contains_key("mysql.katazuke.dev/kept-since") {
            assert!(
                annotations.contains_key("mysql.katazuke.dev/kept-gtids"),
                "{annotations:?}"
            );
            names.extend(claim.metadata.name);
        }
    }
    names.sort();
    names
}

/// Waits until the status lists exactly these volumes.
fn listed(field: &Field, names: &[String]) {
    field.until(
        &format!("status.retainedVolumes to be {names:?}"),
        |picture| {
            let status = picture.resource.status.clone().unwrap_or_default();
            let listed = status.retained_volumes.into_iter();
            listed.map(|volume| volume.name).collect::<Vec<_>>() == names
        },
    );
}

/// Names and uids of the cluster's Pods.
fn pods(field: &Field) -> Vec<(String, String)> {
    field.pods()
}

fn claims(field: &Field) -> Vec<String> {
    kept_claims(field)
        .into_iter()
        .filter_map(|claim| claim.metadata.name)
        .collect()
}

fn kept_claims(field: &Field) -> Vec<PersistentVolumeClaim> {
    let claims: Api<PersistentVolumeClaim> =
        Api::namespaced(stage().client(), &field.name.namespace);
    let all = ListParams::default();
    let list = stage().ask("list PVCs", claims.list(&all)).unwrap();
    list.items
}
