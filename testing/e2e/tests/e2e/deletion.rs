//! Deletion must complete in every situation and leave only what the deletion policy retains (the C
//! rules in docs/testing.md).

use std::time::Instant;

use api::MySQLCluster;
use e2e::{Field, situations, stage};
use kube::CustomResourceExt;
use serde_json::{Value, json};
use testbed::terminal::Terminal;
use testbed::workload::History;

/// The timeout for deleting a namespace and its contents (C3).
const NAMESPACE_SECONDS_MAX: u64 = 120;

fn healthy(test: &str, spec: &Value) -> Field {
    let field = Field::with(test, spec);
    field.is_healthy();
    field
}

fn claims(field: &Field) -> Vec<String> {
    let children = field.children().into_iter();
    children
        .filter(|child| child.starts_with("persistentvolumeclaim/"))
        .collect()
}

#[test]
fn c1_a_cluster_can_be_deleted_in_every_situation() {
    let fields = situations("c1");
    let uids: Vec<String> = fields.iter().map(Field::uid).collect();
    for field in &fields {
        // C10: there is no finalizer that could stick.
        let finalizers = field.field("mysqlcluster/shop", "/metadata/finalizers");
        assert_eq!(finalizers, Value::Null, "{}", field.name);
        field.delete();
    }
    for (field, uid) in fields.iter().zip(&uids) {
        let begun = Instant::now();
        field.leaves_nothing(uid, false);
        println!("{}: {:.0} s", field.name, begun.elapsed().as_secs_f64());
    }
}

#[test]
fn c3_a_namespace_with_operator_and_cluster_in_it_ends() {
    let (name, uid) = {
        let field = Field::within(manifests::OPERATOR_NAMESPACE, &json!({"replicas": 2}));
        field.is_healthy();
        let uid = field.uid();
        let begun = Instant::now();
        field.delete_namespace();
        field.namespace_ends(NAMESPACE_SECONDS_MAX);
        println!("gone after {:.0} s", begun.elapsed().as_secs_f64());
        (field.name.clone(), uid)
    };
    let left = stage().leftovers(&name, &uid, false).unwrap();
    stage().install(&mut Terminal::new()).unwrap();
    assert_eq!(left, []);
}

#[test]
fn c4_a_cluster_deleted_while_no_operator_runs_leaves_nothing() {
    let field = healthy("c4-down", &json!({}));
    let uid = field.uid();
    let mut terminal = Terminal::new();
    stage().scale_operator(0, &mut terminal).unwrap();
    field.delete();
    field.leaves_nothing(&uid, false);
    stage().scale_operator(2, &mut terminal).unwrap();
}

#[test]
fn c4_katazuke_uninstalled_before_its_clusters_leaves_nothing() {
    let (gone, kept) = (
        healthy("c4-first", &json!({})),
        healthy("c4-crd", &json!({})),
    );
    let (gone_uid, kept_uid) = (gone.uid(), kept.uid());
    let deploy = testbed::host::project_root().join("deploy");
    let delete = |file: &str| {
        let path = deploy.join(file).to_string_lossy().into_owned();
        stage()
            .cluster
            .kubectl(["delete", "--filename", &path])
            .unwrap();
    };
    ["30-operator.yaml", "20-rights.yaml"]
        .into_iter()
        .for_each(delete);
    gone.delete();
    gone.leaves_nothing(&gone_uid, false);
    // And the other by its CRD, which takes every cluster along.
    let definition = format!("crd/{}", MySQLCluster::crd_name());
    let unprotected = format!("{}-", manifests::labels::PROTECTED);
    stage()
        .cluster
        .kubectl(["label", &definition, &unprotected])
        .unwrap();
    delete("00-crd.yaml");
    kept.leaves_nothing(&kept_uid, false);
    stage().install(&mut Terminal::new()).unwrap();
}

#[test]
fn c5_what_was_turned_on_and_off_again_has_no_effect_any_more() {
    let field = healthy("c5", &json!({}));
    let plain = shape(&field);
    field.set(&json!({
        "replicas": 2,
        "config": {"max_connections": "77"},
        "podTemplate": {"labels": {"team": "a"}, "annotations": {"note": "b"}},
        "primaryService": {"type": "NodePort", "labels": {"team": "a"}, "annotations": {"note": "b"}},
        "replicaService": {"type": "NodePort", "labels": {"team": "a"}, "annotations": {"note": "b"}},
        "deletion": {"policy": "Retain", "protection": true, "onScaleDown": "Delete"},
    }));
    field.is_healthy();
    field.until("the claims to be without an owner", |_| {
        let claim = "persistentvolumeclaim/data-shop-0-0";
        field.field(claim, "/metadata/ownerReferences") == Value::Null
            && field.field(claim, "/metadata/labels/mysql.katazuke.dev~1protected") == "true"
    });
    assert_ne!(shape(&field), plain);
    // On the way back the second volume goes as well.
    field.set(&json!({"deletion": {"onScaleDown": "Delete"}}));
    field.until("one instance", |picture| {
        picture.is_settled() && field.pods().len() == 1
    });
    Field::settle(&[&field]);
    assert_eq!(shape(&field), plain);
    let uid = field.uid();
    field.delete();
    field.leaves_nothing(&uid, false);
}

/// The child objects without the fields that change on recreation.
fn shape(field: &Field) -> Vec<(String, Value)> {
    let shape = |child: String| {
        let object = field.json(&child);
        let mut metadata = json!({"labels": object["metadata"]["labels"], "annotations": object["metadata"]["annotations"]});
        metadata["owners"] = json!(
            object["metadata"]["ownerReferences"]
                .as_array()
                .map(Vec::len)
        );
        let mut spec = object["spec"].clone();
        if child.starts_with("pod/") {
            spec = spec["containers"][0]["resources"].clone();
        }
        (
            child,
            json!({"metadata": metadata, "spec": spec, "data": object["data"]}),
        )
    };
    field.children().into_iter().map(shape).collect()
}

#[test]
fn c6_every_child_that_somebody_deletes_comes_back_while_the_database_works() {
    let field = healthy("c6", &json!({"replicas": 3}));
    let writer = field.writer(1);
    for child in field.children() {
        let object = field.json(&child);
        let uid = object["metadata"]["uid"].clone();
        let is_claim = child.starts_with("persistentvolumeclaim/");
        if is_claim && !child.contains("shop-2") {
            continue;
        }
        let begun = Instant::now();
        field.kubectl(&["delete", "--wait=false", &child]);
        if is_claim {
            // It waits for its Pod, which waits for nobody.
            field.kubectl(&["delete", "--wait=false", "pod/shop-2"]);
        }
        field.until(&format!("{child} to be there again"), |picture| {
            let back =
                field.children().contains(&child) && field.json(&child)["metadata"]["uid"] != uid;
            back && picture.is_settled()
        });
        println!("{child}: {:.1} s", begun.elapsed().as_secs_f64());
    }
    field.keeps_its_promises(writer);
    let uid = field.uid();
    field.delete();
    field.leaves_nothing(&uid, false);
}

#[test]
fn c8_an_operator_that_is_killed_during_the_deletion_changes_nothing() {
    let field = healthy("c8", &json!({"replicas": 2}));
    let uid = field.uid();
    field.delete();
    stage().kill_operator().unwrap();
    field.leaves_nothing(&uid, false);
    assert_eq!(claims(&field), Vec::<String>::new());
}

#[test]
fn c9_retained_volumes_stay_with_what_is_known_of_them_and_nothing_else_does() {
    let field = healthy(
        "c9",
        &json!({"replicas": 2, "deletion": {"policy": "Retain"}}),
    );
    let uid = field.uid();
    field.until("status.onDeletion to report retention", |picture| {
        let status = picture.resource.status.as_ref();
        let said = status.and_then(|status| status.on_deletion.as_deref());
        said == Some("the data stays: data-shop-0-0, data-shop-1-0")
    });
    field.delete();
    field.leaves_nothing(&uid, true);
    let kept = claims(&field);
    let all = [
        "persistentvolumeclaim/data-shop-0-0",
        "persistentvolumeclaim/data-shop-1-0",
    ];
    assert_eq!(kept, all);
    for (claim, role) in kept.iter().zip(["primary", "replica"]) {
        field.until_there("the retention annotations", || {
            let annotations = field.json(claim)["metadata"]["annotations"].clone();
            let word = |key: &str| annotations[key].as_str().map(str::to_owned);
            let since = word("mysql.katazuke.dev/retained-since");
            let gtids = word("mysql.katazuke.dev/retained-gtids");
            since.is_some() && gtids.is_some_and(|gtids| gtids.contains(':'))
        });
        let metadata = field.json(claim)["metadata"].clone();
        assert_eq!(
            metadata["labels"]["mysql.katazuke.dev/cluster-uid"],
            uid.as_str()
        );
        assert_eq!(
            metadata["labels"]["mysql.katazuke.dev/role"], role,
            "{claim}"
        );
        assert_eq!(metadata["ownerReferences"], Value::Null, "{claim}");
    }
}

#[test]
fn c9_a_policy_that_was_changed_holds_for_the_volumes_that_are_there() {
    let field = healthy("c9-changed", &json!({"deletion": {"policy": "Retain"}}));
    field.set(&json!({"deletion": {"policy": "Delete"}}));
    field.until("status.onDeletion to report deletion", |picture| {
        let status = picture.resource.status.as_ref();
        let said = status.and_then(|status| status.on_deletion.as_deref());
        said == Some("the data is deleted: data-shop-0-0")
    });
    let uid = field.uid();
    field.delete();
    field.leaves_nothing(&uid, false);
}

#[test]
fn c9_a_new_cluster_goes_on_with_the_volumes_that_its_spec_names_and_with_no_others() {
    let spec = |more: Value| {
        let mut spec = json!({"replicas": 3, "deletion": {"policy": "Retain"}});
        spec.as_object_mut()
            .unwrap()
            .extend(more.as_object().unwrap().clone());
        spec
    };
    let field = healthy("c9-adopt", &spec(json!({})));
    let mut writer = field.writer(1);
    field.until("writes", |_| writer.history().unwrap().attempts.len() > 500);
    let history = writer.stop().unwrap();
    let former = field.uid();
    let gone = |uid: &str| {
        field.delete();
        field.leaves_nothing(uid, true);
    };
    gone(&former);
    let kept = claim_uids(&field);
    assert_eq!(kept.len(), 3);

    // Without a word of whose they are, and with a word about somebody else's.
    field.set(&spec(json!({})));
    field.until("the existing data to be reported", |picture| {
        picture.situation() == "StatusBehind" && picture.why().contains("spec.adopt")
    });
    gone(&field.uid());
    let stranger = json!({"adopt": {"clusterUid": "00000000-0000-4000-8000-000000000000"}});
    field.set(&spec(stranger));
    field.until("the missing volumes to be reported", |picture| {
        picture.why().contains("left no volume of")
    });
    gone(&field.uid());
    assert_eq!(claim_uids(&field), kept, "no PVC was created or deleted");

    let adopt = json!({"adopt": {"clusterUid": former}});
    field.set(&spec(adopt));
    field.is_healthy();
    assert_eq!(claim_uids(&field), kept, "on the same volumes");
    field.holds(&history);
    let uid = field.uid();
    for (claim, _) in &kept {
        let label = field.field(claim, "/metadata/labels/mysql.katazuke.dev~1cluster-uid");
        assert_eq!(label, uid.as_str(), "{claim}");
    }
    // It is a cluster as any other.
    let before = field.is_healthy();
    let primary = before.primary().unwrap().to_owned();
    stage()
        .kill_mysqld(&field.name.namespace, &primary)
        .unwrap();
    field.until("a new epoch", |picture| picture.epoch() > before.epoch());
    field.is_healthy();
    field.holds(&history);
    gone(&uid);
}

fn claim_uids(field: &Field) -> Vec<(String, Value)> {
    let uid = |claim: String| {
        let uid = field.field(&claim, "/metadata/uid");
        (claim, uid)
    };
    claims(field).into_iter().map(uid).collect()
}

/// Runs a writer briefly and returns its history.
fn written(field: &Field) -> History {
    let mut writer = field.writer(1);
    field.until("writes", |_| writer.history().unwrap().attempts.len() > 500);
    writer.stop().unwrap()
}

/// The PVCs stay Terminating while Pods use them.
fn delete_claims(field: &Field, replicas: u32) {
    let former = claim_uids(field);
    for of in 0..replicas {
        let claim = format!("persistentvolumeclaim/data-shop-{of}-0");
        field.kubectl(&["delete", "--wait=false", &claim]);
    }
    assert_eq!(claim_uids(field), former, "all of them are in use");
}

#[test]
fn a_deleted_claim_of_the_only_instance_and_a_new_config_cost_no_data() {
    let field = healthy("claim-one", &json!({}));
    let history = written(&field);
    let pods = field.pods();
    delete_claims(&field, 1);
    field.set(&json!({"config": {"max_connections": "77"}}));
    field.says(&[
        "somebody deleted data-shop-0-0",
        "Write 3 into spec.replicas",
    ]);
    assert!(!field.told("VolumeBeingDeleted").is_empty());
    assert_eq!(field.pods(), pods, "the Pod must keep running");
    field.holds(&history);
    let uid = field.uid();
    field.delete();
    field.leaves_nothing(&uid, false);
}

#[test]
fn all_claims_deleted_and_a_cluster_sent_offline_cost_no_data() {
    let field = healthy("claim-all", &json!({"replicas": 3}));
    let history = written(&field);
    let pods = field.pods();
    delete_claims(&field, 3);
    field.set(&json!({"replicas": 3, "offline": true}));
    field.says(&[
        "somebody deleted data-shop-0-0, data-shop-1-0, data-shop-2-0",
        "spec.offline waits for that",
    ]);
    assert_eq!(field.pods(), pods, "the Pods must keep running");
    field.holds(&history);
    let uid = field.uid();
    field.delete();
    field.leaves_nothing(&uid, false);
}
