//! `xtask demo --context` against the local cluster, as an unprivileged user who has
//! only the binary and a kubeconfig.
//!
//! The tests compare cluster-wide objects, so run them alone, with `--test-threads=1`. On a
//! fresh cluster the demo installs its own operator, until the last test installs Katazuke.

use std::fs::Permissions;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::{PermissionsExt, chown};
use std::process::{Command, Stdio};

use e2e::{ClusterFixture, bare_test_bed};
use serde_json::{Value, json};
use tempfile::TempDir;
use testbed::image::{KATAZUKE, MYSQL};

const NOBODY: u32 = 65534;
const CRD: &str = "mysqlclusters.mysql.katazuke.dev";

fn kubectl(arguments: &str) -> String {
    bare_test_bed()
        .cluster
        .kubectl(arguments.split_whitespace())
        .unwrap()
}

/// Every object of the kinds that the demo or an installation creates outside its namespace.
fn inventory() -> String {
    kubectl(
        "get namespaces,crd,clusterroles,clusterrolebindings,persistentvolumes,deployments,\
         validatingadmissionpolicies --all-namespaces --output=custom-columns=KIND:.kind,\
         NAME:.metadata.name,UID:.metadata.uid,GENERATION:.metadata.generation",
    )
}

struct User {
    home: TempDir,
}

impl User {
    fn admin() -> Self {
        Self::with(|_| {})
    }

    fn with(edit_credentials: impl FnOnce(&mut Value)) -> Self {
        let home = tempfile::tempdir().unwrap();
        std::fs::set_permissions(&home, Permissions::from_mode(0o700)).unwrap();
        let config = kubectl("config view --raw --flatten --output=json");
        let mut config: Value = serde_json::from_str(&config).unwrap();
        edit_credentials(&mut config["users"][0]["user"]);
        let kubeconfig = home.path().join("kubeconfig");
        let xtask = home.path().join("xtask");
        std::fs::write(&kubeconfig, config.to_string()).unwrap();
        std::fs::copy(testbed::workload::xtask_binary().unwrap(), &xtask).unwrap();
        for path in [home.path(), &kubeconfig, &xtask] {
            chown(path, Some(NOBODY), Some(NOBODY)).unwrap();
        }
        Self { home }
    }

    /// Returns the exit code and the output. `on_line` gets each line and the process ID.
    fn run(
        &self,
        context: &str,
        image: &str,
        on_line: impl Fn(&str, u32),
    ) -> (Option<i32>, String) {
        let (reader, writer) = std::io::pipe().unwrap();
        let mut child = Command::new("setpriv")
            .args([format!("--reuid={NOBODY}"), format!("--regid={NOBODY}")])
            .args(["--clear-groups", "./xtask", "demo", "--context", context])
            .args(["--image", image, "--mysql-image", MYSQL])
            .current_dir(&self.home)
            .env_clear()
            .env("KUBECONFIG", "kubeconfig")
            .stdin(Stdio::null())
            .stdout(writer.try_clone().unwrap())
            .stderr(writer)
            .spawn()
            .unwrap();
        let mut lines = Vec::new();
        for line in BufReader::new(reader).lines().map(Result::unwrap) {
            eprintln!("{line}");
            on_line(&line, child.id());
            lines.push(line);
        }
        (child.wait().unwrap().code(), lines.join("\n"))
    }

    fn assert_fails(&self, context: &str, image: &str, message: &str) {
        let before = inventory();
        let (code, output) = self.run(context, image, |_, _| {});
        assert_eq!(code, Some(1));
        assert!(output.contains(message));
        assert_eq!(inventory(), before);
    }
}

fn interrupt(pid: u32) {
    let kill = Command::new("kill")
        .args(["-INT", &pid.to_string()])
        .status();
    assert!(kill.unwrap().success());
}

#[test]
fn passes_and_leaves_nothing() {
    let before = inventory();
    let (code, output) = User::admin().run("local", KATAZUKE, |_, _| {});
    assert_eq!(code, Some(0));
    assert_eq!(output.contains("temporary operator"), !before.contains(CRD));
    assert_eq!(output.matches("longest write gap").count(), 3);
    assert!(output.contains("every acknowledged write is on shop-0, shop-1, shop-2"));
    assert!(output.contains("(0 lost)"));
    assert_eq!(inventory(), before);
}

#[test]
fn rejects_an_unknown_context() {
    let message = "no context \"typo\"; available contexts: [local]";
    User::admin().assert_fails("typo", KATAZUKE, message);
}

#[test]
fn rejects_missing_permissions() {
    let user = User::with(|credentials| credentials["as"] = json!("guest"));
    user.assert_fails("local", KATAZUKE, "missing permissions: create namespaces");
}

#[test]
fn rejects_an_image_that_cannot_be_pulled() {
    let image = "localhost/katazuke/missing:1";
    User::admin().assert_fails("local", image, &format!("cannot pull image {image}"));
}

#[test]
fn rejects_a_cluster_without_a_default_storage_class() {
    let annotate = "annotate --overwrite sc local storageclass.kubernetes.io/is-default-class";
    let user = User::admin();
    kubectl(&format!("{annotate}=false"));
    let (code, output) = user.run("local", KATAZUKE, |_, _| {});
    kubectl(&format!("{annotate}=true"));
    assert_eq!(code, Some(1));
    assert!(output.contains("no default StorageClass"));
    assert!(!output.contains("creating namespace"));
}

#[test]
fn spares_a_mysqlcluster_created_during_the_run() {
    let was_installed = inventory().contains(CRD);
    let other = json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
        "kind": api::KIND,
        "metadata": {"name": "other", "namespace": "default"},
        "spec": {"replicas": 1, "image": MYSQL, "storage": {"size": "1Gi"}, "paused": true},
    });
    let user = User::admin();
    let (code, output) = user.run("local", KATAZUKE, |line, pid| {
        if line.contains("creating MySQLCluster") {
            bare_test_bed().apply_text(&other.to_string()).unwrap();
            interrupt(pid);
        }
    });
    assert_eq!(code, Some(1));
    // Fails if the MySQLCluster is gone.
    kubectl("delete mysqlcluster other --namespace=default");
    if !was_installed {
        assert!(output.contains("used by other MySQLClusters"));
        user.assert_fails("local", KATAZUKE, "CRD belongs to the demo in namespace");
        kubectl(&format!("delete crd {CRD}"));
    }
    assert!(!inventory().contains("katazuke-demo"));
}

#[test]
fn uses_an_existing_installation_and_cleans_up_after_ctrl_c() {
    let other = ClusterFixture::create("demo-context", &json!({}));
    let uid = other.wait_until_healthy().resource.metadata.uid;
    let before = inventory();
    let (code, output) = User::admin().run("local", KATAZUKE, |line, pid| {
        if line.contains("kill -9") {
            interrupt(pid);
        }
    });
    assert_eq!(code, Some(1));
    assert!(output.contains("using the existing Katazuke installation"));
    assert!(output.contains("interrupted by a signal"));
    assert_eq!(inventory(), before);
    assert_eq!(other.wait_until_healthy().resource.metadata.uid, uid);
}
