//! Syncs the chart and the example of the GitOps guide with Argo CD's own engine.

mod engine;

use std::time::Duration;

use e2e::{
    ClusterFixture, Helm, chart_directory, documented_resources, mysql_image,
    require_fresh_cluster, test_bed,
};
use manifests::OPERATOR_NAMESPACE;
use serde_json::{Value, json};
use testbed::host::run;
use testbed::object_store::{ACCESS_KEY_ID, ObjectStore, SECRET_ACCESS_KEY};

use crate::{backup, users};
use engine::{Engine, health_checks};

const CHART: &str = "katazuke";
const CLUSTER: &str = "mysqlcluster/shop";
const USER: &str = "mysqluser/orders-api";

/// The guide's example in a namespace of its own.
struct Application {
    name: &'static str,
    options: Value,
    cluster: ClusterFixture,
    objects: Vec<Value>,
}

impl Application {
    fn new(name: &'static str, mut options: Value, policy: &str) -> Self {
        let cluster = ClusterFixture::namespace_only(&format!("argo-{name}"));
        options["namespace"] = json!(cluster.name.namespace);
        let examples = documented_resources().into_iter();
        let examples = examples.filter(|(page, _)| page.ends_with("gitops.md"));
        let mut objects: Vec<Value> = examples.map(|(_, object)| object).collect();
        for object in &mut objects {
            object["metadata"]
                .as_object_mut()
                .unwrap()
                .remove("namespace");
        }
        let spec = &mut objects[0]["spec"];
        spec["image"] = json!(mysql_image().reference());
        spec["storage"]["size"] = json!("400Mi");
        spec["resources"] = json!({"requests": {"cpu": "50m", "memory": "256Mi"}});
        spec["config"] =
            json!({"innodb_buffer_pool_size": "32M", "innodb_redo_log_capacity": "32M"});
        spec["deletion"] = json!({"policy": policy});
        spec["backup"]["store"] = backup::store();
        let secret =
            json!({"AWS_ACCESS_KEY_ID": ACCESS_KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET_ACCESS_KEY});
        objects.push(json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "bucket"}, "stringData": secret,
        }));
        objects.push(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": in_last_wave("web")}),
        );
        Self {
            name,
            options,
            cluster,
            objects,
        }
    }

    fn spec(&mut self, kind: &str) -> &mut Value {
        let mut objects = self.objects.iter_mut();
        &mut objects.find(|it| it["kind"] == kind).unwrap()["spec"]
    }

    fn commit(&self, engine: &mut Engine) {
        let documents = self.objects.iter();
        let documents: Vec<String> = documents
            .map(|it| serde_yaml_ng::to_string(it).unwrap())
            .collect();
        engine.commit(self.name, &self.options, &documents.join("---\n"));
    }

    /// Asserts that each wave was created after the previous one had become Ready.
    fn assert_waves_waited(&self) {
        let waves = [CLUSTER, "mysqldatabase/orders", USER, "configmap/web"];
        for (earlier, later) in waves.iter().zip(&waves[1..]) {
            let ready = self.cluster.field(earlier, "/status/conditions/0");
            let created = self.cluster.field(later, "/metadata/creationTimestamp");
            assert!(
                ready["type"] == "Ready"
                    && ready["status"] == "True"
                    && ready["lastTransitionTime"].as_str() <= created.as_str(),
                "{later} was created at {created}, and {earlier} has {ready}"
            );
        }
    }

    fn wait_for_backup(&self) {
        self.cluster.wait_until("a verified backup", |status| {
            status.is_condition_true(api::VERIFIED)
        });
    }

    fn sql(&self, statements: &str) -> String {
        let client = users::client(&self.cluster, &users::credentials(&self.cluster));
        self.cluster
            .wait_for_rows(&client, "SELECT @@read_only", "0");
        client.sql(statements).unwrap()
    }
}

fn in_last_wave(name: &str) -> Value {
    json!({"name": name, "annotations": {"argocd.argoproj.io/sync-wave": "3"}})
}

#[test]
fn argo_cd_syncs_in_waves_without_drift_or_pruning() {
    let mut engine = Engine::build();
    require_fresh_cluster();
    let _store = ObjectStore::start(&test_bed().cluster).unwrap();
    // With label tracking, the first application has the name in its cluster's instance label.
    let server_side = json!({"tracking": "annotation", "serverSideApply": true});
    let mut applications = [
        Application::new("shop", json!({"tracking": "label"}), "Retain"),
        Application::new("mall", server_side, "Delete"),
    ];
    assert_the_patch_applies(&applications[0].cluster);
    engine.start();
    let chart = render_chart();
    let options = json!({"namespace": OPERATOR_NAMESPACE, "tracking": "annotation"});
    engine.commit(CHART, &options, &chart);
    engine.wait_until_synced(&applications[0].cluster);

    commit_all(&mut engine, &mut applications, |_| {});
    for application in &applications {
        application.assert_waves_waited();
        application.sql("CREATE TABLE items (id INT PRIMARY KEY); INSERT INTO items VALUES (1)");
    }
    for application in &applications {
        application.wait_for_backup();
    }
    copy_secrets_without_owner(&applications[0].cluster);
    fail_over_during_a_sync(&mut engine, &mut applications);
    back_up_from_git(&mut engine, &mut applications[0]);
    // The first sync must end, or the second would never start.
    for paused in [true, false] {
        commit_all(&mut engine, &mut applications, |application| {
            application.spec(api::KIND)["paused"] = json!(paused);
        });
    }

    let [shop, mall] = &applications;
    let clusters = [&shop.cluster, &mall.cluster];
    ClusterFixture::wait_until_idle(&clusters);
    engine.wait_until_synced(&shop.cluster);
    ClusterFixture::assert_idle(&clusters, Duration::from_secs(10));
    assert_eq!(engine.read_states(), 0, "Argo CD was not idle");

    lose_namespace(&mut engine, mall);
    delete(&mut engine, shop, mall);
    reinstall_chart(&mut engine, &shop.cluster, &chart);
}

/// Runs the guide's command on a ConfigMap with other settings.
fn assert_the_patch_applies(about: &ClusterFixture) {
    about.kubectl(&[
        "create",
        "configmap",
        "argocd-cm",
        "--from-literal=url=kept",
    ]);
    let file = format!("--patch-file={}", health_checks().display());
    about.kubectl(&["patch", "configmap", "argocd-cm", "--type=merge", &file]);
    let data = about.field("configmap/argocd-cm", "/data");
    assert_eq!(data["url"], "kept");
    assert!(data["resource.customizations.health.mysql.katazuke.dev_MySQLUser"].is_string());
}

fn render_chart() -> String {
    let mut helm = Helm::V4.command();
    helm.args(["template", CHART]).arg(chart_directory());
    helm.args(["--namespace", OPERATOR_NAMESPACE]);
    helm.args(["--set", "gameDays.enabled=true,networkPolicy.enabled=true"]);
    run(helm.args(["--set", "networkPolicy.namespaces={default}"])).unwrap()
}

/// Removes the chart, and installs it again with server-side apply and both kinds of diff.
fn reinstall_chart(engine: &mut Engine, about: &ClusterFixture, chart: &str) {
    engine.delete(about, &[CHART]);
    let kinds = "deployments,clusterroles,crds,validatingadmissionpolicies";
    let left = about.kubectl(&["get", kinds, "--all-namespaces", "--output=name"]);
    assert!(!left.contains("/katazuke-operator"), "{left}");
    for kept in ["/mysqlusers.", "/katazuke-protected-clusters"] {
        assert!(left.contains(kept), "{left}");
    }

    for server_side_diff in [false, true] {
        let options = json!({
            "namespace": OPERATOR_NAMESPACE, "tracking": "label",
            "serverSideApply": true, "serverSideDiff": server_side_diff,
        });
        engine.commit(CHART, &options, chart);
        engine.wait_until_synced(about);
    }
}

fn commit_all(
    engine: &mut Engine,
    applications: &mut [Application],
    change: impl Fn(&mut Application),
) {
    for application in &mut *applications {
        change(application);
        application.commit(engine);
    }
    engine.wait_until_synced(&applications[0].cluster);
}

/// Recreates the CA and application Secrets in the namespace `default`, as Velero would.
fn copy_secrets_without_owner(cluster: &ClusterFixture) {
    for name in ["shop-ca", "shop-app"] {
        let mut secret = cluster.json(&format!("secret/{name}"));
        let metadata = &secret["metadata"];
        secret["metadata"] = json!({
            "name": name, "namespace": "default",
            "labels": metadata["labels"], "annotations": metadata["annotations"],
        });
        test_bed().apply_text(&secret.to_string()).unwrap();
    }
}

/// Kills both primaries, and commits a password rotation and a manual or automatic expansion.
fn fail_over_during_a_sync(engine: &mut Engine, applications: &mut [Application; 2]) {
    let primary =
        |cluster: &ClusterFixture| cluster.wait_until_healthy().primary().unwrap().to_owned();
    let before = applications.each_ref().map(|Application { cluster, .. }| {
        (primary(cluster), users::credentials(cluster).password)
    });
    for (Application { cluster, .. }, (pod, _)) in applications.iter().zip(&before) {
        test_bed()
            .kill_mysqld(&cluster.name.namespace, pod)
            .unwrap();
    }
    commit_all(engine, applications, |application| {
        application.spec("MySQLUser")["password"] = json!({"rotation": 1});
        let (field, value) = match application.name {
            "shop" => ("size", json!("1Gi")),
            _ => (
                "autoExpand",
                json!({"maxSize": "1Gi", "thresholdPercent": 10}),
            ),
        };
        application.spec(api::KIND)["storage"][field] = value;
    });
    for (application, (pod, password)) in applications.iter().zip(before) {
        let cluster = &application.cluster;
        assert!(
            users::credentials(cluster).password != password,
            "Healthy before the rotation"
        );
        assert_ne!(primary(cluster), pod);
        assert_eq!(application.sql("SELECT id FROM items"), "1");
        cluster.poll_until("the volume to grow", || {
            cluster.field("pvc/data-shop-0-0", "/status/capacity/storage") == "1Gi"
        });
    }
}

fn back_up_from_git(engine: &mut Engine, application: &mut Application) {
    application.objects.push(json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
        "kind": "MySQLBackup", "metadata": in_last_wave("from-git"), "spec": {"cluster": "shop"},
    }));
    application.commit(engine);
    let cluster = &application.cluster;
    engine.wait_until_synced(cluster);
    let phase = cluster.field("mysqlbackup/from-git", "/status/phase");
    assert_eq!(phase, "Succeeded");
}

/// Deletes the namespace while Argo CD is down, and then syncs the same commit.
fn lose_namespace(engine: &mut Engine, application: &Application) {
    let cluster = &application.cluster;
    let gtids = cluster.executed_gtids();
    cluster.poll_until("the last write to be archived", || {
        backup::archiver_status(cluster)["archived"] == gtids
    });
    engine.stop();
    cluster.delete_namespace();
    cluster.wait_for_namespace_deletion();
    engine.start();
    engine.wait_until_synced(cluster);
    application.assert_waves_waited();
    assert_eq!(application.sql("SELECT id FROM items"), "1");
}

fn delete(engine: &mut Engine, retained: &Application, deleted: &Application) {
    let uids = [retained.cluster.uid(), deleted.cluster.uid()];
    engine.delete(&retained.cluster, &[retained.name, deleted.name]);
    // Fails if the copies were deleted with the application.
    let copies = "--namespace default delete secrets shop-ca shop-app";
    test_bed().cluster.kubectl(copies.split(' ')).unwrap();
    deleted.cluster.assert_no_leftovers(&uids[1], false);
    retained.cluster.assert_no_leftovers(&uids[0], true);
    let pvcs = (0..3).map(|ordinal| format!("persistentvolumeclaim/data-shop-{ordinal}-0"));
    assert_eq!(retained.cluster.children(), pvcs.collect::<Vec<_>>());
}
