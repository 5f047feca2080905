//! Protection from deletion, at a real API server, without an operator: the
//! policies of deploy/25-protection.yaml alone.

use api::MySQLCluster;
use e2e::ApiServer;
use kube::api::{DeleteParams, ListParams};
use kube::{Api, CustomResourceExt};
use serde_json::json;
use testbed::harness::{Kubectl, MysqlClusterName, WaitOptions};
use testbed::host::project_root;
use testbed::terminal::Terminal;

use crate::apiserver::api_server_with_crds;

const LABEL: &str = manifests::labels::PROTECTED;

/// A namespace, with the policies in force.
struct TestNamespace {
    harness: &'static ApiServer,
    namespace: &'static str,
}

impl TestNamespace {
    fn new(namespace: &'static str) -> Self {
        let harness = api_server_with_crds();
        for file in ["10-namespace.yaml", "25-protection.yaml"] {
            harness
                .apply(&project_root().join("deploy").join(file))
                .unwrap();
        }
        harness.ensure_namespace(namespace).unwrap();
        let place = Self { harness, namespace };
        // A policy that was just applied lets everything through for a moment.
        place.kubectl(&["create", "configmap", "probe"]).unwrap();
        place.label("namespace", namespace, "true");
        let probe = ["delete", "namespace", namespace, "--dry-run=server"];
        place.wait_until("the policies to be in force", |place| {
            place.kubectl(&probe).is_err()
        });
        place.unlabel("namespace", namespace);
        place
    }

    fn kubectl(&self, words: &[&str]) -> Result<String, String> {
        let mut all = vec!["--namespace", self.namespace];
        all.extend(words);
        let said = self.harness.cluster.kubectl(all);
        said.map_err(|error| format!("{error:?}").replace('\\', ""))
    }

    fn label(&self, what: &str, name: &str, value: &str) {
        let label = format!("{LABEL}={value}");
        self.kubectl(&["label", "--overwrite", what, name, &label])
            .unwrap();
    }

    fn unlabel(&self, what: &str, name: &str) {
        self.kubectl(&["label", what, name, &format!("{LABEL}-")])
            .unwrap();
    }

    fn wait_until(&self, what: &str, predicate: impl Fn(&Self) -> bool) {
        let wait = WaitOptions {
            what,
            seconds_max: 90,
        };
        let about = MysqlClusterName::new(self.namespace, "kept");
        let found = |_: &ApiServer| Ok(predicate(self).then_some(()));
        self.harness
            .wait(&wait, &mut Terminal::new(), &about, found)
            .unwrap();
    }

    fn create_cluster(&self, name: &str, deletion: &serde_json::Value) {
        let resource = json!({
            "apiVersion": format!("{}/{}", api::GROUP, api::VERSION), "kind": api::KIND,
            "metadata": {"name": name, "namespace": self.namespace},
            "spec": {"image": "mysql:9.7", "paused": true, "storage": {"size": "1Gi"}, "deletion": deletion},
        });
        self.harness.apply_text(&resource.to_string()).unwrap();
    }

    fn clusters(&self) -> Api<MySQLCluster> {
        Api::namespaced(self.harness.client(), self.namespace)
    }

    /// The names of clusters that are not being deleted.
    fn cluster_names(&self) -> Vec<String> {
        let clusters = self.clusters();
        let all = ListParams::default();
        let listed = self
            .harness
            .api_request("list", async { clusters.list(&all).await })
            .unwrap();
        let stays = listed
            .items
            .into_iter()
            .filter(|one| one.metadata.deletion_timestamp.is_none());
        stays.filter_map(|one| one.metadata.name).collect()
    }

    fn create_pvc(&self, name: &str) {
        let claim = json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"name": name, "namespace": self.namespace},
            "spec": {
                "accessModes": ["ReadWriteOnce"], "storageClassName": "none",
                "resources": {"requests": {"storage": "1Gi"}},
            },
        });
        self.harness.apply_text(&claim.to_string()).unwrap();
    }

    /// Deletes the namespace and waits until it is gone.
    fn delete(&self) {
        let namespace = format!("namespace/{}", self.namespace);
        self.kubectl(&["delete", &namespace, "--wait=false"])
            .unwrap();
        self.kubectl(&["wait", "--for=delete", &namespace, "--timeout=180s"])
            .unwrap();
    }
}

#[test]
fn rejects_deleting_protected_cluster() {
    let place = TestNamespace::new("protected-cluster");
    place.create_cluster("kept", &json!({"protection": true}));
    place.create_cluster("free", &json!({"protection": false}));
    place.create_cluster("unset", &json!({}));
    let said = place
        .kubectl(&["delete", "mysqlcluster", "kept"])
        .unwrap_err();
    let lift = "kubectl --namespace protected-cluster patch mysqlclusters.mysql.katazuke.dev kept --type merge --patch";
    for words in [
        "MySQLCluster kept is protected",
        lift,
        r#"'{"spec":{"deletion":{"protection":false}}}'"#,
    ] {
        assert!(said.contains(words), "{words}: {said}");
    }
    place.kubectl(&["delete", "mysqlcluster", "unset"]).unwrap();
    // Of a collection each is asked for.
    let clusters = place.clusters();
    let all = ListParams::default();
    let now = DeleteParams::default();
    let collection = async { clusters.delete_collection(&now, &all).await };
    let answer = place.harness.api_request("delete all", collection);
    assert!(answer.is_err(), "a collection with a protected one in it");
    assert!(
        place.cluster_names().contains(&"kept".to_owned()),
        "{:?}",
        place.cluster_names()
    );
    let patch = r#"{"spec":{"deletion":{"protection":false}}}"#;
    place
        .kubectl(&[
            "patch",
            "mysqlcluster",
            "kept",
            "--type=merge",
            "--patch",
            patch,
        ])
        .unwrap();
    place.kubectl(&["delete", "mysqlcluster", "--all"]).unwrap();
    assert_eq!(place.cluster_names(), Vec::<String>::new());
    place.delete();
}

#[test]
fn rejects_deleting_protected_namespace_and_pvcs() {
    let place = TestNamespace::new("protected-objects");
    place.create_pvc("data-kept-0-0");
    place.create_pvc("data-free-0-0");
    place.label("pvc", "data-kept-0-0", "true");
    place.label("pvc", "data-free-0-0", "false");
    let said = place
        .kubectl(&["delete", "pvc", "data-kept-0-0"])
        .unwrap_err();
    assert!(
        said.contains("PVC data-kept-0-0 holds data of a protected MySQLCluster"),
        "{said}"
    );
    place.kubectl(&["delete", "pvc", "data-free-0-0"]).unwrap();
    // The operator deletes a claim where spec.deletion.onScaleDown says so.
    let operator = format!(
        "--as=system:serviceaccount:{}:{}",
        manifests::OPERATOR_NAMESPACE,
        manifests::OPERATOR_SERVICE_ACCOUNT
    );
    place
        .harness
        .apply(&project_root().join("deploy/20-rights.yaml"))
        .unwrap();
    place
        .kubectl(&["delete", "pvc", "data-kept-0-0", &operator])
        .unwrap();
    place.label("namespace", place.namespace, "true");
    let said = place
        .kubectl(&["delete", "namespace", place.namespace])
        .unwrap_err();
    assert!(
        said.contains("Namespace protected-objects is protected by its label"),
        "{said}"
    );
    assert!(
        said.contains(&format!(
            "kubectl label namespace protected-objects {LABEL}-"
        )),
        "{said}"
    );
    place.unlabel("namespace", place.namespace);
    place.delete();
}

/// A dry run, because deleting the CRD would delete the clusters of other tests.
#[test]
fn rejects_deleting_the_crd() {
    let place = TestNamespace::new("protected-definition");
    let definition = MySQLCluster::crd_name();
    let said = place
        .kubectl(&["delete", "crd", definition, "--dry-run=server"])
        .unwrap_err();
    let lift = format!("kubectl label crd {definition} {LABEL}-");
    for words in ["Deleting it deletes every MySQLCluster", &lift] {
        assert!(said.contains(words), "{words}: {said}");
    }
    place.delete();
}

#[test]
fn protected_cluster_blocks_namespace_deletion() {
    let place = TestNamespace::new("protected-namespace");
    place.create_cluster("kept", &json!({"protection": true}));
    place.create_cluster("free", &json!({}));
    place.create_pvc("data-kept-0-0");
    place.label("pvc", "data-kept-0-0", "true");
    place
        .kubectl(&["delete", "namespace", place.namespace, "--wait=false"])
        .unwrap();
    let words = ["get", "namespace", place.namespace, "--output=json"];
    place.wait_until("the namespace to report the blocked deletion", |place| {
        let said = place.kubectl(&words).unwrap();
        said.contains("MySQLCluster kept is protected") || said.contains("PVC data-kept-0-0 holds")
    });
    place.wait_until("all else to be gone", |place| {
        place.kubectl(&["get", "configmap", "probe"]).is_err()
    });
    assert!(place.cluster_names().contains(&"kept".to_owned()));
    assert!(place.kubectl(&["get", "pvc", "data-kept-0-0"]).is_ok());
    let patch = r#"{"spec":{"deletion":{"protection":false}}}"#;
    place
        .kubectl(&[
            "patch",
            "mysqlcluster",
            "kept",
            "--type=merge",
            "--patch",
            patch,
        ])
        .unwrap();
    place.unlabel("pvc", "data-kept-0-0");
    let namespace = format!("namespace/{}", place.namespace);
    place
        .kubectl(&["wait", "--for=delete", &namespace, "--timeout=180s"])
        .unwrap();
}
