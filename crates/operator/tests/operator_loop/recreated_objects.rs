//! A tool such as Velero recreates a cluster's objects with new UIDs, and without status or owner
//! references. One annotation makes the cluster adopt them.

use fake_api::store::ObjectKey;
use manifests::labels::{ADOPT_VOLUMES, CLUSTER_UID};
use serde_json::{Value, json};
use sim::SimulatedCluster;

use crate::clusters::{SETTLE_TIME, WAIT_TIMEOUT, assert_idle, event_messages, healthy_shop};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

const NEW_UID: &str = "uid-of-the-copy";

fn annotate(env: &TestEnv, value: &str) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"][ADOPT_VOLUMES] = json!(value);
    });
}

/// Recreates all objects of a healthy cluster. Its spec gets the additional fields.
async fn recreate_cluster(seed: u64, spec: &Value) -> (TestEnv, OperatorProcess) {
    let (env, process) = healthy_shop(seed, 3).await;
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["backup"] = spec["backup"].clone();
    });
    env.with_model("shop", SimulatedCluster::stop_writing);
    env.advance(SETTLE_TIME).await;
    drop(process);
    env.api.with_store(|store| {
        let all: Vec<(ObjectKey, Value)> = store
            .all()
            .filter(|(key, _)| key.namespace == NAMESPACE)
            .map(|(k, o)| (k.clone(), o.clone()))
            .collect();
        for (key, mut object) in all {
            // An update keeps the managed fields, which Velero also restores.
            object.as_object_mut().unwrap().remove("status");
            let metadata = object["metadata"].as_object_mut().unwrap();
            metadata.remove("ownerReferences");
            metadata["uid"] = json!(format!("copy-of-{}-{}", key.plural, key.name));
            match key.plural.as_str() {
                "mysqlclusters" | "events" => store.remove(&key),
                _ => drop(store.update(&key, object, "velero-server")),
            }
        }
    });
    let mut spec = spec.clone();
    spec["replicas"] = json!(3);
    env.create_cluster("shop", NEW_UID, &spec);
    let process = OperatorProcess::start(&env, "operator-b", 0);
    env.advance(SETTLE_TIME * 2).await;
    (env, process)
}

fn credentials(env: &TestEnv) -> [Value; 2] {
    let data = |name| env.api.get("secrets", NAMESPACE, name).unwrap()["data"].clone();
    ["shop-ca", "shop-app"].map(data)
}

#[tokio::test(start_paused = true)]
async fn annotation_adopts_recreated_objects() {
    let restore = json!({"store": {"url": "pvc://vault"}, "cluster": "db/old"});
    let specs = [
        json!({}),
        json!({"restore": restore}),
        json!({"adopt": {"clusterUid": "uid-of-an-older-cluster"}}),
    ];
    for (seed, spec) in (0..).zip(specs) {
        let (env, _process) = recreate_cluster(seed, &spec).await;
        let before = credentials(&env);
        let status = env.status("shop");
        let text = status.to_string();
        assert!(
            text.contains("`kubectl katazuke adopt shop -n db`"),
            "{text}"
        );
        assert!(!text.contains("delete secret"), "{text}");
        assert_eq!(status["ha"], Value::Null);

        annotate(&env, "uid-of-shop");
        let is_ready = |env: &TestEnv| {
            env.is_healthy("shop") && env.condition("shop", "Ready")["status"] == "True"
        };
        env.wait_for("the cluster is Ready", is_ready).await;
        assert_eq!(credentials(&env), before);
        let kinds = [
            "pods",
            "secrets",
            "services",
            "configmaps",
            "poddisruptionbudgets",
        ];
        for object in kinds.iter().flat_map(|plural| env.api.all(plural)) {
            let metadata = &object["metadata"];
            assert_eq!(metadata["ownerReferences"][0]["uid"], NEW_UID, "{metadata}");
        }
        let pvcs = env.api.all("persistentvolumeclaims");
        let creators = pvcs
            .iter()
            .map(|pvc| &pvc["metadata"]["labels"][CLUSTER_UID]);
        assert_eq!(creators.collect::<Vec<_>>(), [NEW_UID; 3]);
        assert!(!env.api.writes().iter().any(|write| write.contains("jobs/")));
        assert_eq!(event_messages(&env, "AdoptionRefused"), [] as [String; 0]);
        assert_idle(&env).await;
        assert_eq!(env.condition("shop", "FieldConflict")["status"], "False");
        assert_eq!(env.violation(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn annotation_adopts_recreated_archiver() {
    let store = json!({"url": "s3://backups/prod", "secretName": "bucket"});
    let (env, _process) = recreate_cluster(5, &json!({"backup": {"store": store}})).await;
    assert_eq!(env.api.all("deployments").len(), 1);
    annotate(&env, "uid-of-shop");
    let is_adopted = |env: &TestEnv| {
        let archiver = &env.api.all("deployments")[0];
        archiver["metadata"]["ownerReferences"][0]["uid"] == NEW_UID
            && !archiver["spec"].to_string().contains("uid-of-shop")
    };
    env.wait_for("the archiver Deployment is adopted", is_adopted)
        .await;
}

fn create_rebuilt_pvc(env: &TestEnv) -> Value {
    let labels = json!({
        "app.kubernetes.io/managed-by": "katazuke", "mysql.katazuke.dev/cluster": "shop",
        "mysql.katazuke.dev/ordinal": "0", "mysql.katazuke.dev/generation": "1",
        CLUSTER_UID: "uid-of-an-older-cluster",
    });
    let metadata = json!({"name": "data-shop-0-1", "namespace": NAMESPACE, "labels": labels});
    let pvc = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata});
    env.api.put("v1", "persistentvolumeclaims", pvc);
    labels
}

#[tokio::test(start_paused = true)]
async fn does_not_bootstrap_when_a_rebuilt_pvc_exists() {
    let env = TestEnv::new(3, &[("shop", 1)]);
    create_rebuilt_pvc(&env);
    env.create_cluster("shop", NEW_UID, &json!({"replicas": 1}));
    let _process = OperatorProcess::start(&env, "operator-a", 0);
    env.advance(WAIT_TIMEOUT).await;
    assert_eq!(env.status("shop")["situation"], "StatusBehind");
    assert_eq!(env.api.all("persistentvolumeclaims").len(), 1);
    assert_eq!(env.api.all("pods"), [] as [Value; 0]);
}

#[tokio::test(start_paused = true)]
async fn annotation_does_not_affect_a_running_cluster() {
    let (env, _process) = healthy_shop(4, 1).await;
    let labels = create_rebuilt_pvc(&env);
    for value in ["uid-of-an-older-cluster", "not a UID"] {
        annotate(&env, value);
        env.advance(SETTLE_TIME).await;
        assert!(env.is_healthy("shop"));
    }
    assert_eq!(event_messages(&env, "AdoptionRefused").len(), 2);
    let pvc = env
        .api
        .get("persistentvolumeclaims", NAMESPACE, "data-shop-0-1");
    assert_eq!(pvc.unwrap()["metadata"]["labels"], labels);
    assert_eq!(env.deleted(), [] as [String; 0]);
}

#[tokio::test(start_paused = true)]
async fn secrets_of_an_earlier_release_get_the_gitops_annotations() {
    const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";
    const COMPARE_OPTIONS: &str = "argocd.argoproj.io/compare-options";
    let (env, _process) = healthy_shop(7, 1).await;
    env.with_model("shop", SimulatedCluster::stop_writing);
    env.advance(SETTLE_TIME).await;
    let before = (credentials(&env), env.api.all("pods"));
    env.api.change("secrets", "shop-ca", |secret| {
        secret["metadata"]["annotations"] = json!({});
    });
    env.api.change("secrets", "shop-app", |secret| {
        secret["metadata"]["annotations"] = json!({SYNC_OPTIONS: "Prune=confirm"});
    });
    env.advance(SETTLE_TIME).await;
    let annotations = ["shop-ca", "shop-app"].map(|name| {
        env.api.get("secrets", NAMESPACE, name).unwrap()["metadata"]["annotations"].clone()
    });
    let expected = ["Prune=false,Delete=false", "Prune=confirm"]
        .map(|options| json!({SYNC_OPTIONS: options, COMPARE_OPTIONS: "IgnoreExtraneous"}));
    assert_eq!(annotations, expected);
    assert_eq!((credentials(&env), env.api.all("pods")), before);
    assert_eq!(event_messages(&env, "FieldPutBack"), [] as [String; 0]);
}
