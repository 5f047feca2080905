//! Tests that `validate` rejects the same specs as the CRD rules and the admission policy.

use api::MySQLCluster;
use manifests::{resolve_config, validate};
use serde::Deserialize;
use std::path::PathBuf;

pub(crate) fn with_spec(lines: &str) -> MySQLCluster {
    let text = format!(
        "metadata: {{name: shop, namespace: db, uid: u}}\nspec:\n  image: mysql:9.7\n  storage: {{size: 1Gi}}\n{lines}"
    );
    let mut value: serde_yaml_ng::Value = serde_yaml_ng::from_str(&text).unwrap();
    value["apiVersion"] = "mysql.katazuke.dev/v1alpha1".into();
    value["kind"] = "MySQLCluster".into();
    serde_yaml_ng::from_value(value).unwrap()
}

fn validation_errors(cluster: &MySQLCluster) -> Vec<String> {
    match validate(cluster).and_then(|cluster| resolve_config(&cluster, None)) {
        Ok(_) => Vec::new(),
        Err(invalid) => invalid.iter().map(ToString::to_string).collect(),
    }
}

/// Cases that only admission rejects. The API server would reject invalid quantities, labels and
/// Services later anyway, and transition rules need the previous resource. Every CRD that has the
/// source's load limits, the comparison or the proxy's harmless objects also has their rules.
const CRD_ONLY: [&str; 19] = [
    "source-demote-",
    "backup-archive-every-milliseconds",
    "comparison-",
    "exposure-",
    "limits-not-an-amount",
    "lowering-replicas",
    "node-selector-not-a-label",
    "pod-label-not-a-label",
    "proxy-harmless-object-",
    "replica-service-annotation-not-one",
    "resources-",
    "sidecar-memory-",
    "storage-class-",
    "adopt-later",
    "source-later",
    "source-rate-",
    "source-removed-",
    "source-too-many-",
    "volume-size-limit-",
];

/// Backup settings that `validate` leaves to the backup controller and its Pods. They report a bad
/// value in a backup condition, without suspending the cluster's other reconciliation.
const CHECKED_BY_BACKUPS: [&str; 19] = [
    "backup-schedule-",
    "backup-scratch-",
    "backup-time-zone-",
    "restore-backup-",
    "restore-changed",
    "restore-cluster-",
    "restore-database-",
    "restore-gtid-",
    "restore-later",
    "restore-removed-",
    "restore-time-",
    "store-encryption-",
    "store-endpoint-",
    "store-key-",
    "store-pvc-",
    "store-secret-",
    "store-service-account-",
    "store-url-parent-",
    "store-without-credentials",
];

#[test]
fn rejects_same_specs_as_crd() {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../api/tests/specs");
    let mut refused = 0;
    let mut accepted = 0;
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let file = path.file_name().unwrap().to_string_lossy().into_owned();
        let text = std::fs::read_to_string(&path).unwrap();
        let last = serde_yaml_ng::Deserializer::from_str(&text).last().unwrap();
        let mut value = serde_yaml_ng::Value::deserialize(last).unwrap();
        if let Some(spec) = value["spec"].as_mapping_mut() {
            spec.retain(|_, value| !value.is_null());
        }
        let mut cluster: MySQLCluster = serde_yaml_ng::from_value(value).unwrap();
        cluster.metadata.uid = Some("u".into());
        let exempt = CRD_ONLY.iter().chain(&CHECKED_BY_BACKUPS);
        // The operator checks the window itself.
        let mut exempt = exempt.chain(&["maintenance-window-"]);
        let expected =
            text.contains("# refused:") && !exempt.any(|beginning| file.starts_with(beginning));
        let errors = validation_errors(&cluster);
        assert_eq!(!errors.is_empty(), expected, "{file}: {errors:?}");
        if let Some(reason) = text.lines().find_map(|it| it.strip_prefix("# warning: ")) {
            let resolved = resolve_config(&validate(&cluster).unwrap(), None).unwrap();
            let reasons = resolved.warnings.iter().map(|it| &it.reason);
            // These specs are minimal, and most name no memory.
            let reasons: Vec<_> = reasons.filter(|it| *it != "MemoryNotSet").collect();
            assert_eq!(reasons, [reason], "{file}");
        }
        refused += i32::from(expected);
        accepted += i32::from(!expected);
    }
    assert!(refused > 50 && accepted > 5, "{refused} {accepted}");
}

#[test]
fn reports_all_errors() {
    let bad = with_spec(
        "  replicas: 0\n  config: {loose-sync-binlog: '0', max_connections: \"1\\n2\"}\n",
    );
    assert_eq!(
        validation_errors(&bad),
        [
            "spec.config: remove sync_binlog: managed by Katazuke for crash safety",
            "spec.config: the value of \"max_connections\" must be a single line",
            "spec.replicas: must be between 1 and 9",
        ]
    );
}

#[test]
fn requires_uid_and_namespace() {
    let mut cluster = with_spec("");
    cluster.metadata.uid = None;
    cluster.metadata.namespace = None;
    assert_eq!(validation_errors(&cluster).len(), 2);
}
