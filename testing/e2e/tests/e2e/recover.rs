//! `kubectl katazuke recover`, with only the Role of the guide.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use e2e::{ClusterFixture, Guide, test_bed};
use testbed::object_store::ObjectStore;

use crate::backup::{backed_up_cluster, names, wait_until_archived};

const GUIDE: &str = include_str!("../../../../docs/guide/restore.md");
const GUIDE_GTID: &str = "3e11fa47-71ca-11e1-9e33-c80aa9429562:23";
const CONTENTS: &str = "SELECT id, CAST(f AS DOUBLE), j, JSON_TYPE(j->'$.price') FROM app.orders; \
     SELECT * FROM billing.items";

/// Writes a kubeconfig that acts as a user with these Roles of the guide, and returns its path.
fn on_call_kubeconfig(cluster: &ClusterFixture, guide: &Guide, roles: &[&str]) -> String {
    let namespace = &cluster.name.namespace;
    for block in GUIDE
        .split("```yaml\n")
        .filter(|it| it.contains("\nkind: Role\n"))
    {
        let role = block.split_once("```").unwrap().0;
        test_bed()
            .apply_text(&role.replace("namespace: db", &format!("namespace: {namespace}")))
            .unwrap();
    }
    for role in roles {
        cluster.kubectl(&[
            "create",
            "rolebinding",
            role,
            "--role",
            role,
            "--user=on-call",
        ]);
    }
    let write = "kubectl config view --flatten | sed 's/^  user:$/&\\n    as: on-call/' > on-call
         grep -q 'as: on-call' on-call; realpath on-call";
    guide.run(write).trim().to_owned()
}

#[test]
fn continues_after_a_full_quota_interruptions_a_failover_and_a_rebuild() {
    let _store = ObjectStore::start(&test_bed().cluster).unwrap();
    let cluster = backed_up_cluster("recover", 3);
    // The application's account has no access to the second database.
    cluster.admin_sql(
        "CREATE TABLE app.orders (id INT PRIMARY KEY, f FLOAT, j JSON);
         INSERT INTO app.orders WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT i+1 FROM n
           WHERE i<150) SELECT i, 12345.67, JSON_OBJECT('price', 1.50) FROM n;
         CREATE DATABASE billing; CREATE TABLE billing.items (id INT PRIMARY KEY,
           FOREIGN KEY (id) REFERENCES app.orders (id) ON DELETE CASCADE);
         INSERT INTO billing.items SELECT id FROM app.orders",
    );
    let expected = cluster.admin_sql(CONTENTS);
    cluster.app_sql("DELETE FROM orders; INSERT INTO orders (id) VALUES (7)");
    wait_until_archived(&cluster, &cluster.executed_gtids());

    let guide = Guide::new(GUIDE, &cluster);
    let kubeconfig = on_call_kubeconfig(&cluster, &guide, &["mysql-recover"]);
    let found = guide.run_block("backup search shop");
    let gtid = found
        .split_whitespace()
        .skip_while(|it| *it != "--gtid")
        .nth(1)
        .unwrap();
    let command = || {
        let mut command = cluster.plugin_command("recover");
        command
            .args(["--gtid", gtid, "--apply"])
            .env("KUBECONFIG", &kubeconfig);
        command
    };
    let start_until = |words: &str| {
        let mut child = command().stderr(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stderr.as_mut().unwrap())
            .lines()
            .map(Result::unwrap);
        assert!(
            lines
                .inspect(|it| println!("{it}"))
                .any(|it| it.contains(words))
        );
        child
    };

    cluster.kubectl(&["create", "quota", "full", "--hard=count/jobs.batch=0"]);
    cluster.poll_until("the quota", || {
        !cluster.field("quota/full", "/status/used").is_null()
    });
    let refusal = String::from_utf8(command().output().unwrap().stderr).unwrap();
    assert!(refusal.contains("exceeded quota: full"), "{refusal}");
    cluster.kubectl(&["delete", "quota", "full"]);

    for step in ["scratch storage", "Copying"] {
        let mut child = start_until(step);
        child.kill().unwrap();
        child.wait().unwrap();
    }
    let former = cluster.wait_until_healthy().primary().unwrap().to_owned();
    let mut child = start_until("Putting back");
    cluster.fail_over();
    assert_eq!(child.wait().unwrap().code(), Some(7));
    assert_eq!(
        cluster.app_sql("SELECT COUNT(f), COUNT(*) FROM orders"),
        "149\t150"
    );

    cluster.wait_until_healthy();
    let rebuild = cluster
        .plugin_command("rebuild")
        .args([&former, "--yes"])
        .status();
    assert!(rebuild.unwrap().success());
    cluster.app_sql("DELETE FROM orders WHERE id=7");
    let result = Guide::new(&GUIDE.replace(GUIDE_GTID, gtid), &cluster).run_block("--apply");
    println!("{result}");
    assert_eq!(cluster.admin_sql(CONTENTS), expected);
    guide.run(result.lines().last().unwrap());
    assert_eq!(
        cluster.admin_sql("SHOW DATABASES LIKE 'katazuke\\_rec%'"),
        ""
    );
    cluster.poll_until("the Job and its volume to be deleted", || {
        !names(&cluster, "jobs,pods,pvc").contains("recover")
    });
}
