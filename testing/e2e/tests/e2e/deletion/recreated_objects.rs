//! Adoption after a tool such as Velero has recreated a cluster's objects with new UIDs.

use e2e::{ClusterFixture, test_bed};
use serde_json::{Value, json};

use super::{healthy_cluster, pvc_names, write_test_data};

/// An object as Velero restores it: without UID, owner references, status or allocated fields.
fn portable_copy(cluster: &ClusterFixture, name: &str) -> Value {
    let mut object = cluster.json(name);
    object.as_object_mut().unwrap().remove("status");
    let kept = [
        "name",
        "namespace",
        "labels",
        "annotations",
        "managedFields",
    ];
    let metadata = object["metadata"].as_object_mut().unwrap();
    metadata.retain(|field, _| kept.contains(&field.as_str()));
    if let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) {
        spec.remove("nodeName");
        if spec.get("clusterIP").is_some_and(|ip| ip != "None") {
            spec.retain(|field, _| !field.starts_with("clusterIP"));
        }
    }
    object
}

/// Creates the object and then restores its managed fields, as Velero does.
fn recreate(cluster: &ClusterFixture, name: &str, mut object: Value) {
    let metadata = object["metadata"].as_object_mut().unwrap();
    let managed_fields = metadata.remove("managedFields");
    if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
        annotations.retain(|key, _| !key.starts_with("pv.kubernetes.io/"));
    }
    test_bed()
        .apply_as("velero-server", &object.to_string())
        .unwrap();
    let patch = json!({"metadata": {"managedFields": managed_fields}}).to_string();
    cluster.kubectl(&["patch", name, "--type=merge", "-p", &patch]);
}

/// Deletes a PVC and makes its PersistentVolume available to a new PVC with the same name.
fn release_volume(cluster: &ClusterFixture, pvc: &str) -> String {
    let volume = cluster.field(pvc, "/spec/volumeName");
    let volume = format!("persistentvolume/{}", volume.as_str().unwrap());
    set_reclaim_policy(cluster, &volume, "Retain");
    cluster.kubectl(&["delete", pvc]);
    cluster.poll_until("the volume to be released", || {
        cluster.field(&volume, "/status/phase") == "Released"
    });
    let patch = json!({"spec": {"claimRef": {"uid": null, "resourceVersion": null}}});
    cluster.kubectl(&["patch", &volume, "--type=merge", "-p", &patch.to_string()]);
    volume
}

fn set_reclaim_policy(cluster: &ClusterFixture, volume: &str, policy: &str) {
    let patch = json!({"spec": {"persistentVolumeReclaimPolicy": policy}}).to_string();
    cluster.kubectl(&["patch", volume, "--type=merge", "-p", &patch]);
}

#[test]
fn one_command_adopts_recreated_objects() {
    let spec = json!({"replicas": 3, "deletion": {"policy": "Retain"}});
    let cluster = healthy_cluster("recreated", &spec);
    let history = write_test_data(&cluster);
    let credentials = || ["secret/shop-ca", "secret/shop-app"].map(|it| cluster.field(it, "/data"));
    let former_uid = cluster.uid();
    let former_credentials = credentials();
    let mut names = cluster.children();
    names.retain(|name| !name.starts_with("endpointslice"));
    // Velero creates Pods after the objects that they mount, and custom resources last.
    names.sort_by_key(|name| name.starts_with("pod/"));
    names.push("mysqlcluster/shop".to_owned());
    let copies: Vec<Value> = names
        .iter()
        .map(|name| portable_copy(&cluster, name))
        .collect();

    cluster.delete();
    cluster.assert_no_leftovers(&former_uid, true);
    let pvcs = pvc_names(&cluster);
    let volumes: Vec<String> = pvcs.iter().map(|it| release_volume(&cluster, it)).collect();
    for (name, copy) in names.iter().zip(copies) {
        recreate(&cluster, name, copy);
    }
    let why = cluster.wait_for_explanation(&["kubectl katazuke adopt shop"]);
    assert!(!why.contains("delete secret"), "{why}");

    let mut adopt = cluster.plugin_command("adopt").spawn().unwrap();
    cluster.wait_until_healthy();
    assert!(adopt.wait().unwrap().success());
    cluster.verify_history(&history);
    assert!(
        !cluster
            .wait_until_healthy()
            .is_condition_true("FieldConflict")
    );
    assert!(credentials() == former_credentials, "the Secrets changed");
    for volume in &volumes {
        set_reclaim_policy(&cluster, volume, "Delete");
    }
    let uid = cluster.uid();
    assert_ne!(uid, former_uid);
    cluster.delete();
    cluster.assert_no_leftovers(&uid, true);
    assert_eq!(cluster.children(), pvcs, "all other objects were adopted");
}
