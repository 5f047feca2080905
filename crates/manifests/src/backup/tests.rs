//! Tests the backup builders. Run with `UPDATE_EXPECT=1` to update the snapshots.

use api::MySQLCluster;
use expect_test::expect_file;
use k8s_openapi::api::core::v1::PodTemplateSpec;
use serde_json::{Value, json};

use super::*;
use crate::{InstanceGeneration, config_map, needs_restart, validate};

const IMAGE: &str = "katazuke:1";

fn resource(fields: &Value) -> MySQLCluster {
    let mut spec = json!({
        "image": "mysql:9.7",
        "storage": {"size": "20Gi", "storageClassName": "fast"},
        "resources": {"limits": {"memory": "2Gi"}},
    });
    for (name, value) in fields.as_object().unwrap() {
        spec[name] = value.clone();
    }
    let metadata = json!({"name": "shop", "namespace": "db", "uid": "6f2f4f6a"});
    serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
}

pub(crate) fn with_store(store: &Value) -> ValidatedCluster {
    let restore = json!({
        "store": store,
        "cluster": "old/mall",
        "time": "2026-12-24T10:15:00+01:00",
        "databases": ["orders", "a$$b"],
    });
    validate(&resource(
        &json!({"backup": {"store": store}, "restore": restore}),
    ))
    .unwrap()
}

fn bucket() -> Value {
    json!({
        "url": "s3://backups/prod",
        "secretName": "bucket",
        "endpoint": "https://s3.example.com",
        "region": "eu-west-1",
        "encryption": {"type": "KMS", "kmsKeyId": "key-1"},
    })
}

fn request() -> BackupRequest {
    BackupRequest {
        name: "before-migration".into(),
        uid: "0b5e".into(),
        donors: vec![2, 0],
    }
}

/// The archiver's, the backup's and the restore's Pod.
fn templates(cluster: &ValidatedCluster) -> [PodTemplateSpec; 3] {
    let backup = cluster.backup.as_ref().unwrap();
    let archiver = archiver_deployment(cluster, backup, ArchiverMode::Running, IMAGE);
    let restore = restore_job(cluster, cluster.restore.as_ref().unwrap(), 1, IMAGE);
    let backup = backup_job(cluster, backup, &request(), IMAGE);
    [
        archiver.spec.unwrap().template,
        backup.spec.unwrap().template,
        restore.spec.unwrap().template,
    ]
}

fn store_args(template: &Value) -> Vec<&str> {
    let args = template["spec"]["containers"][0]["args"]
        .as_array()
        .unwrap();
    let args = args.iter().skip(2).map(|arg| arg.as_str().unwrap());
    args.take_while(|arg| !arg.starts_with("--cluster="))
        .collect()
}

pub(crate) fn objects(cluster: &ValidatedCluster) -> [Value; 5] {
    let backup = cluster.backup.as_ref().unwrap();
    [
        json!(archiver_deployment(
            cluster,
            backup,
            ArchiverMode::Running,
            IMAGE
        )),
        json!(archiver_service(cluster)),
        json!(backup_job(cluster, backup, &request(), IMAGE)),
        json!(restore_job(
            cluster,
            cluster.restore.as_ref().unwrap(),
            2,
            IMAGE
        )),
        json!(automatic_backup(
            cluster,
            "shop-20261224-0217".into(),
            "Schedule"
        )),
    ]
}

#[test]
fn objects_match_snapshots() {
    let objects = objects(&with_store(&bucket()));
    let [deployment, service, backup, restore, record] =
        objects.map(|object| serde_yaml_ng::to_string(&object).unwrap());
    expect_file!["../../tests/golden/archiver-deployment.yaml"].assert_eq(&deployment);
    expect_file!["../../tests/golden/archiver-service.yaml"].assert_eq(&service);
    expect_file!["../../tests/golden/backup-job.yaml"].assert_eq(&backup);
    expect_file!["../../tests/golden/restore-job.yaml"].assert_eq(&restore);
    expect_file!["../../tests/golden/automatic-backup.yaml"].assert_eq(&record);
}

#[test]
fn backup_and_restore_add_config_keys_and_restart_no_instance() {
    let (plain, full) = (
        validate(&resource(&json!({}))).unwrap(),
        with_store(&bucket()),
    );
    let instance = InstanceGeneration {
        ordinal: 0,
        generation: 0,
    };
    let pod = crate::pod(&plain, instance, IMAGE);
    assert_eq!(crate::pod(&full, instance, IMAGE), pod);
    assert_eq!(needs_restart(&pod, &full, instance), Some(false));
    let mut expected = config_map(&plain).data.unwrap();
    assert_eq!(expected.len(), 1);
    expected.insert("archiver".into(), "shop-archiver.db.svc:8080".into());
    expected.insert("restore".into(), "old/mall".into());
    assert_eq!(config_map(&full).data.unwrap(), expected);
}

#[test]
fn pods_do_not_match_instance_selectors() {
    let cluster = with_store(&bucket());
    for template in templates(&cluster) {
        let actual = template.metadata.unwrap().labels.unwrap();
        for (key, value) in labels::instance_selector(&cluster) {
            assert_ne!(actual.get(&key), Some(&value));
        }
    }
}

#[test]
fn pvc_store_is_mounted_and_keeps_backups_on_the_archivers_node() {
    for (url, path) in [("pvc://vault", ""), ("pvc://vault/a/b", "/a/b")] {
        let pods = templates(&with_store(&json!({"url": url}))).map(|it| json!(it));
        let expected = format!("--store-url=file:///var/lib/katazuke/store{path}");
        for pod in &pods {
            assert_eq!(store_args(pod), [&expected]);
            let volume = json!({"name": "store", "persistentVolumeClaim": {"claimName": "vault"}});
            assert_eq!(pod["spec"]["volumes"][0], volume);
        }
        let archiver = json!({POD_LABEL: "shop", labels::COMPONENT: "archiver"});
        let required = json!([{
            "labelSelector": {"matchLabels": archiver},
            "topologyKey": "kubernetes.io/hostname",
        }]);
        assert_eq!(
            pods[1]["spec"]["affinity"],
            json!({"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}})
        );
    }
}

#[test]
fn workload_identity_is_explicit() {
    for (url, label) in [
        ("az://backups", json!("true")),
        ("gs://backups", Value::Null),
    ] {
        let cluster = with_store(&json!({"url": url, "serviceAccountName": "writer"}));
        for pod in templates(&cluster).map(|it| json!(it)) {
            let url = format!("--store-url={url}");
            assert_eq!(store_args(&pod), [&url, "--workload-identity"]);
            assert_eq!(pod["spec"]["serviceAccountName"], "writer");
            assert_eq!(
                pod["metadata"]["labels"]["azure.workload.identity/use"],
                label
            );
        }
    }
}

#[test]
fn invalid_backup_fields_are_reported() {
    let store = json!({"url": "ftp://backups"});
    let fields = json!({
        "backup": {"store": store, "keepFor": "0d", "archiveEvery": "6m", "verifyEvery": "1w"},
        "restore": {"store": store, "cluster": "db/shop"},
        "adopt": {"clusterUid": "1"},
    });
    let errors = validate(&resource(&fields)).unwrap_err();
    assert_eq!(
        errors.iter().map(|error| error.field).collect::<Vec<_>>(),
        [
            "spec.backup.store.url",
            "spec.backup.keepFor",
            "spec.backup.archiveEvery",
            "spec.backup.verifyEvery",
            "spec.restore.store.url",
            "spec.restore",
        ]
    );
}
