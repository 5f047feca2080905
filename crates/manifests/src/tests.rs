//! Tests that every spec field affects a generated object, and that the Pod spec hash changes
//! exactly when a restart is required.

use crate::backup;
use crate::field_manager::OWNED_FIELDS;
use crate::{
    AppCredentials, FieldManager, InstanceGeneration, KeyPair, SPEC_HASH, ValidatedCluster,
    app_secret, ca_secret, config_map, disruption_budget, game_day_secret, persistent_volume_claim,
    pod, services, tls_secret, validate,
};
use api::{
    ContainerResources, DeletionPolicy, MySQLCluster, PodTemplate, ServiceTemplate, ServiceType,
    StorageSpec,
};
use k8s_openapi::api::core::v1::{LocalObjectReference, Toleration, TopologySpreadConstraint};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const INSTANCE: InstanceGeneration = InstanceGeneration {
    ordinal: 1,
    generation: 0,
};

fn shop() -> ValidatedCluster {
    let text = include_str!("../../../examples/shop.yaml");
    let mut cluster: MySQLCluster = serde_yaml_ng::from_str(text).unwrap();
    cluster.metadata.uid = Some("6f2f4f6a".into());
    // The released hash is of the example without its opt-out.
    cluster.spec.pod_template.affinity = None;
    validate(&cluster).unwrap()
}

/// All objects for one instance, with their field managers.
fn objects(cluster: &ValidatedCluster) -> Vec<(FieldManager, Value)> {
    use FieldManager::{Config, Disruption, Pods, Secrets, Volumes};
    let services = services(cluster);
    let services = [services.headless, services.primary, services.replica];
    let (pair, app) = credentials();
    let secrets = [
        ca_secret(cluster, &pair),
        tls_secret(cluster, 1, &pair, Some("g")),
        game_day_secret(cluster, &pair),
        app_secret(cluster, "h", &app, "t"),
    ];
    let mut all: Vec<(FieldManager, Value)> = Vec::new();
    all.extend(services.map(|of| (FieldManager::Services, json!(of))));
    all.extend(secrets.map(|of| (Secrets, json!(of))));
    all.push((Config, json!(config_map(cluster))));
    let mut budget = disruption_budget(cluster, cluster.replicas);
    budget.iter_mut().for_each(crate::allow_unready_evictions);
    all.extend(budget.map(|budget| (Disruption, json!(budget))));
    all.push((Volumes, json!(persistent_volume_claim(cluster, INSTANCE))));
    all.push((Pods, json!(pod(cluster, INSTANCE, "katazuke:1"))));
    all
}

/// The objects that exist only with `spec.backup`.
fn backup_objects() -> Vec<(FieldManager, Value)> {
    let cluster = backup::tests::with_store(&json!({"url": "pvc://vault"}));
    let scratch = backup::scratch::Scratch::new(&cluster, cluster.backup.as_ref().unwrap());
    let pvc = scratch.pvc(&cluster, "shop-scratch-0".into(), "uid-of-archiver".into());
    backup::tests::objects(&cluster)
        .into_iter()
        .chain([json!(pvc)])
        .map(|object| {
            if object["kind"] == "Service" {
                (FieldManager::Services, object)
            } else {
                (FieldManager::Backups, object)
            }
        })
        .collect()
}

fn serialized_objects(cluster: &ValidatedCluster) -> String {
    json!(
        objects(cluster)
            .into_iter()
            .map(|(_, object)| object)
            .collect::<Vec<_>>()
    )
    .to_string()
}

fn credentials() -> (KeyPair, AppCredentials) {
    let pair = KeyPair {
        certificate: "c".into(),
        key: "k".into(),
        trust_bundle: "t".into(),
    };
    let app = AppCredentials {
        user: "u".into(),
        password: "p".into(),
        database: "d".into(),
    };
    (pair, app)
}

type SpecMutation = (&'static str, fn(&mut ValidatedCluster));

fn map(key: &str) -> BTreeMap<String, String> {
    BTreeMap::from([(key.to_owned(), "x".to_owned())])
}

fn changes() -> Vec<SpecMutation> {
    // A new field fails to compile here. Add a mutation for it below, unless it affects no object.
    let ValidatedCluster {
        name: _,
        namespace: _,
        uid: _,
        replicas: _,
        image: _,
        storage: StorageSpec { .. },
        resources: ContainerResources {
            requests: _,
            limits: _,
        },
        config: _,
        // `resolve_config` merges the file into `config`.
        config_map_ref: _,
        // The Pods always mount `<name>-app`.
        supplied_app_secret: _,
        pod_template: PodTemplate { .. },
        primary_service: ServiceTemplate { .. },
        replica_service: _,
        // See `proxy::tests`.
        proxy: _,
        tls: _,
        platform: _,
        architecture: _,
        identity: _,
        // See `tests/customization.rs`.
        defaults: _,
        deletion_policy: _,
        protection: _,
        blast_class_max: _,
        // See `backup::tests`.
        backup: _,
        restore: _,
        accepts_inexact_restore: _,
    } = shop();
    let mut changes: Vec<SpecMutation> = vec![
        ("name", |c| c.name = "other".into()),
        ("namespace", |c| c.namespace = "other".into()),
        ("uid", |c| c.uid = "other".into()),
        ("replicas", |c| c.replicas = 1),
        ("image", |c| c.image = "mysql:8.4".into()),
        ("requests", |c| c.resources.requests.clear()),
        ("limits", |c| c.resources.limits.clear()),
        ("config", |c| c.config.clear()),
    ];
    changes.extend(storage_changes());
    changes.extend(deletion_changes());
    changes.extend(pod_changes());
    changes.extend(service_changes());
    changes
}

fn storage_changes() -> [SpecMutation; 2] {
    [
        ("size", |c| c.storage.size = Quantity("2Gi".into())),
        ("class", |c| {
            c.storage.storage_class_name = Some("fast".into());
        }),
    ]
}

fn deletion_changes() -> [SpecMutation; 2] {
    [
        ("deletion policy", |c| {
            c.deletion_policy = DeletionPolicy::Retain;
        }),
        ("protection", |c| c.protection = true),
    ]
}

fn pod_changes() -> [SpecMutation; 11] {
    [
        ("pod labels", |c| c.pod_template.labels = map("a")),
        ("pod annotations", |c| c.pod_template.annotations = map("a")),
        ("node selector", |c| c.pod_template.node_selector = map("a")),
        ("affinity", |c| {
            c.pod_template.affinity = Some(k8s_openapi::api::core::v1::Affinity::default());
        }),
        ("tolerations", |c| {
            c.pod_template.tolerations = vec![Toleration::default()];
        }),
        ("spread", |c| {
            c.pod_template.topology_spread_constraints = vec![TopologySpreadConstraint::default()];
        }),
        ("pull secrets", |c| {
            c.pod_template.image_pull_secrets = vec![LocalObjectReference { name: "r".into() }];
        }),
        ("priority", |c| {
            c.pod_template.priority_class_name = Some("p".into());
        }),
        ("runtime", |c| {
            c.pod_template.runtime_class_name = Some("r".into());
        }),
        ("user", |c| c.pod_template.run_as_user = 1000),
        ("group", |c| c.pod_template.fs_group = 1000),
    ]
}

fn service_changes() -> [SpecMutation; 6] {
    [
        ("primary type", |c| {
            c.primary_service.service_type = ServiceType::LoadBalancer;
        }),
        ("primary annotations", |c| {
            c.primary_service.annotations = map("a");
        }),
        ("primary labels", |c| c.primary_service.labels = map("a")),
        ("replica type", |c| {
            c.replica_service.service_type = ServiceType::NodePort;
        }),
        ("replica annotations", |c| {
            c.replica_service.annotations = map("a");
        }),
        ("replica labels", |c| c.replica_service.labels = map("a")),
    ]
}

#[test]
fn every_spec_field_affects_an_object() {
    for (field, change) in changes() {
        let mut changed = shop();
        change(&mut changed);
        assert_ne!(changed, shop(), "{field}: the mutation has no effect");
        assert_ne!(
            serialized_objects(&changed),
            serialized_objects(&shop()),
            "{field} affects no object"
        );
    }
}

fn pod_hash(cluster: &ValidatedCluster, instance: InstanceGeneration, agent: &str) -> String {
    pod(cluster, instance, agent).metadata.annotations.unwrap()[SPEC_HASH].clone()
}

#[test]
fn hash_changes_exactly_when_restart_is_required() {
    let hash = |cluster: &ValidatedCluster| pod_hash(cluster, INSTANCE, "katazuke:1");
    let no_restart = [
        // These three are immutable in Kubernetes.
        "name",
        "namespace",
        "uid",
        "replicas",
        "size",
        "class",
        "deletion policy",
        "protection",
        "primary type",
        "primary annotations",
        "primary labels",
        "replica type",
        "replica annotations",
        "replica labels",
    ];
    for (field, change) in changes() {
        let mut changed = shop();
        change(&mut changed);
        let same = hash(&changed) == hash(&shop());
        assert_eq!(same, no_restart.contains(&field), "{field}");
    }
}

/// Collects the paths of all lists and scalar values.
fn paths(value: &Value, path: &str, found: &mut Vec<String>) {
    match value {
        Value::Object(fields) => {
            for (key, inner) in fields {
                paths(inner, &format!("{path}.{key}"), found);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {
            found.push(path.to_owned());
        }
    }
}

#[test]
fn ownership_table_matches_builders() {
    let mut cluster = shop();
    for (_, change) in changes()
        .into_iter()
        .filter(|(field, _)| field.contains("annotations"))
    {
        change(&mut cluster);
    }
    cluster.storage.storage_class_name = Some("fast".into());
    let service = json!({
        "loadBalancerSourceRanges": ["192.0.2.0/24"], "loadBalancerClass": "internal",
        "externalTrafficPolicy": "Local", "internalTrafficPolicy": "Local",
        "ipFamilyPolicy": "PreferDualStack",
    });
    cluster.replica_service = serde_json::from_value(service).unwrap();
    let mut unused: Vec<(&str, &str)> = Vec::new();
    for row in OWNED_FIELDS {
        unused.extend(row.fields.iter().map(|field| (row.kind, *field)));
    }
    let optional = backup_objects()
        .into_iter()
        .chain(crate::proxy::tests::objects());
    for (manager, object) in objects(&cluster).into_iter().chain(optional) {
        let kind = object["kind"].as_str().unwrap();
        let row = OWNED_FIELDS
            .iter()
            .find(|row| row.kind == kind && row.manager == manager);
        let fields = row
            .unwrap_or_else(|| panic!("{kind} is missing from the ownership table"))
            .fields;
        let mut written = Vec::new();
        paths(&object, "", &mut written);
        for path in written {
            let named = [
                ".apiVersion",
                ".kind",
                ".metadata.name",
                ".metadata.namespace",
            ];
            let of = |field: &str| path == field || path.starts_with(&format!("{field}."));
            let owned = fields.iter().find(|field| of(field));
            assert!(
                owned.is_some() || named.contains(&path.as_str()),
                "{kind} {path}"
            );
            unused.retain(|entry| Some(*entry) != owned.map(|field| (kind, *field)));
        }
    }
    // The operator writes these fields without a builder.
    let set_by_operator = [
        "/role",
        "/reads",
        "/kept-",
        "/retained-",
        "/expanded-",
        ".finalizers",
    ];
    unused.retain(|(kind, field)| {
        let is_set_by_operator = set_by_operator.iter().any(|part| field.contains(part));
        !is_set_by_operator && *field != ".status" && *kind != "EndpointSlice"
    });
    // The operator adds its last-applied annotation to every object.
    unused.retain(|(_, field)| *field != ".metadata.annotations");
    assert_eq!(unused, []);
}

#[test]
fn a_new_operator_image_does_not_roll_the_databases() {
    assert_eq!(
        pod_hash(&shop(), INSTANCE, "katazuke:1"),
        pod_hash(&shop(), INSTANCE, "katazuke:2")
    );
}

/// This hash must not change, or an operator upgrade would restart existing Pods. If a new spec
/// field makes this test fail, skip serializing that field while it has its default value.
#[test]
fn a_new_version_of_the_builders_does_not_roll_the_databases() {
    let hash = pod_hash(&shop(), INSTANCE, "katazuke:1");
    assert_eq!(
        hash,
        "0f04d682625c41f31bc3e457e8063db3f7db6cf8f21f49d0707bbee84c6410a8"
    );
}

#[test]
fn equivalent_quantities_have_equal_hashes() {
    let mut other = shop();
    other
        .resources
        .limits
        .insert("memory".into(), Quantity("786432Ki".into()));
    other
        .resources
        .requests
        .insert("cpu".into(), Quantity("0.1".into()));
    assert_eq!(
        pod_hash(&other, INSTANCE, "katazuke:1"),
        pod_hash(&shop(), INSTANCE, "katazuke:1")
    );
    other
        .resources
        .limits
        .insert("memory".into(), Quantity("769Mi".into()));
    assert_ne!(
        pod_hash(&other, INSTANCE, "katazuke:1"),
        pod_hash(&shop(), INSTANCE, "katazuke:1")
    );
}

#[test]
fn hash_differs_by_ordinal_and_generation() {
    let instance = |ordinal, generation| InstanceGeneration {
        ordinal,
        generation,
    };
    let hashes: std::collections::BTreeSet<String> =
        [instance(0, 0), instance(1, 0), instance(0, 1)]
            .into_iter()
            .map(|instance| pod_hash(&shop(), instance, "katazuke:1"))
            .collect();
    assert_eq!(hashes.len(), 3);
}

#[test]
fn pod_omits_role_and_keeps_reserved_labels() {
    let mut cluster = shop();
    cluster.pod_template.labels = map(crate::labels::CLUSTER);
    let labels = pod(&cluster, INSTANCE, "katazuke:1")
        .metadata
        .labels
        .unwrap();
    assert_eq!(labels[crate::labels::CLUSTER], "shop");
    for label in [crate::labels::ROLE, crate::labels::READS] {
        assert!(!labels.contains_key(label), "{label}");
    }
}

#[test]
fn retained_volumes_have_no_owner() {
    let mut cluster = shop();
    assert!(
        persistent_volume_claim(&cluster, INSTANCE)
            .metadata
            .owner_references
            .is_some()
    );
    cluster.deletion_policy = DeletionPolicy::Retain;
    assert_eq!(
        persistent_volume_claim(&cluster, INSTANCE)
            .metadata
            .owner_references,
        None
    );
}

#[test]
fn user_option_overrides_default_in_any_spelling() {
    let my_cnf = |key: &str| {
        let mut cluster = shop();
        cluster.config = BTreeMap::from([(key.to_owned(), "60".to_owned())]);
        config_map(&cluster).data.unwrap()["my.cnf"].clone()
    };
    for key in [
        "replica_net_timeout",
        "replica-net-timeout",
        "loose_replica-net-timeout",
    ] {
        let file = my_cnf(key);
        assert!(!file.contains("replica_net_timeout = 10\n"), "{file}");
        assert!(file.contains(&format!("{key} = 60\n")), "{file}");
    }
    assert!(my_cnf("max_connections").contains("replica_net_timeout = 10\n"));
}

#[test]
fn agent_gets_the_memory_limit_or_else_the_request() {
    for (resources, expected) in [
        (
            r#"{"requests": {"memory": "1Gi"}, "limits": {"memory": "2G"}}"#,
            Some("2000000000"),
        ),
        (r#"{"requests": {"memory": "0.5Gi"}}"#, Some("536870912")),
        ("{}", None),
    ] {
        let mut cluster = shop();
        cluster.resources = serde_json::from_str(resources).unwrap();
        let spec = pod(&cluster, INSTANCE, "katazuke:1").spec.unwrap();
        let mut args = spec.containers[0].args.iter().flatten();
        assert_eq!(
            args.find_map(|arg| arg.strip_prefix("--memory-bytes=")),
            expected
        );
    }
}

#[test]
fn agent_gets_the_cpu_limit_or_else_the_request() {
    for (resources, expected) in [
        (
            r#"{"requests": {"cpu": "4"}, "limits": {"cpu": "16500m"}}"#,
            Some("16"),
        ),
        (r#"{"requests": {"cpu": "32"}}"#, Some("32")),
        (r#"{"requests": {"cpu": "100m"}}"#, None),
    ] {
        let mut cluster = shop();
        cluster.resources = serde_json::from_str(resources).unwrap();
        let data = config_map(&cluster).data.unwrap();
        assert_eq!(
            data.get(wire::layout::CPUS_FILE).map(String::as_str),
            expected
        );
    }
}

#[test]
fn image_check_pod_avoids_anti_affinity_data_and_secrets() {
    let mut cluster = shop();
    let term =
        serde_json::json!({"topologyKey": "node", "labelSelector": {"matchLabels": {"app": "db"}}});
    let template = serde_json::json!({
        "labels": {"app": "db", "team": "shop"},
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}},
    });
    cluster.pod_template = serde_json::from_value(template).unwrap();
    let pod = crate::image_check::pod(&cluster, "katazuke:1");
    let labels: Vec<_> = pod.metadata.labels.unwrap().into_keys().collect();
    assert_eq!(
        labels,
        [crate::labels::MANAGED_BY, crate::image_check::LABEL, "team"]
    );
    let spec = pod.spec.unwrap();
    assert_eq!(spec.affinity.unwrap().pod_anti_affinity, None);
    let volumes: Vec<_> = spec.volumes.iter().flatten().map(|v| &v.name).collect();
    assert_eq!(volumes, ["run", "tmp", "bin", "config"]);
}
