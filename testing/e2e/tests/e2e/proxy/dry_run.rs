//! `switchover --dry-run` predicts what a switchover then does.

use e2e::{BackgroundClient, ClusterFixture};

use super::{CLOSED, Load, MOVED, OnError, ProxiedCluster, Value, json};

fn dry_run(cluster: &ClusterFixture) -> (Option<i32>, Value) {
    let mut command = cluster.plugin_command("switchover --dry-run -o json");
    let output = command.output().unwrap();
    let report = serde_json::from_slice(&output.stdout);
    let report = report.unwrap_or_else(|_| panic!("{output:?}"));
    (output.status.code(), report)
}

#[test]
fn agrees_with_the_switchover() {
    let spec = json!({"replicas": 2, "proxy": {}});
    let proxied = ProxiedCluster::create("proxy-dry-run", &spec, &[]);
    let cluster = &proxied.cluster;
    let open = |service: &str, statement: &str| {
        let client = cluster.service_client(service);
        let input = format!("{statement}; SELECT 'ready';");
        let mut session = BackgroundClient::start(&mut client.mysql(), &input);
        session.wait_for_output("ready");
        session
    };
    let _sessions = [
        open("proxy", "SET @tenant = 7"),
        open("proxy", "DO GET_LOCK('job', 0)"),
        open("proxy", "BEGIN"),
        open(
            "proxy",
            "CREATE TEMPORARY TABLE scratch (id INT PRIMARY KEY)",
        ),
        open("primary", "DO 1"),
    ];

    let blocker = open("primary", "LOCK TABLES driver_writes WRITE");
    let (code, report) = dry_run(cluster);
    assert_eq!(code, Some(3), "{report}");
    assert!(
        report["blockers"]
            .to_string()
            .contains("table lock in session"),
        "{report}"
    );
    drop(blocker);
    // Returns once mysqld has ended that session.
    proxied.sql("SELECT COUNT(*) FROM driver_writes");

    let closed = |cause| json!({"cause": cause, "user": "app", "sessions": 1});
    let closed = ["busy", "direct", "locks", "temporary_table"].map(closed);
    let expected = json!({
        "primary": "shop-0", "target": "shop-1", "blockers": [], "unknown": [],
        "sessions": {"moved": 1, "closed": closed},
    });
    // Brief sessions inside the Pod, like those of the agent's login check.
    let mut local = cluster.plugin_command("mysql");
    local.args(["--admin", "--", "--unbuffered", "--commands"]);
    let input = "SELECT 'ready', SLEEP(0.2);\nconnect;\n".repeat(100);
    let mut logins = BackgroundClient::start(&mut local, &input);
    logins.wait_for_output("ready");
    assert_eq!(dry_run(cluster), (Some(0), expected));
    assert!(logins.output().matches("ready\t0").count() > 1);

    assert_eq!(
        Load::start(cluster, &[], OnError::Fail).switch_over(1),
        "shop-1"
    );
    let series =
        ["busy", "locks", "temporary_table"].map(|it| format!("{CLOSED}{{cause=\"{it}\"}}"));
    cluster.poll_until("the sessions to move or close as predicted", || {
        let counters = proxied.counters();
        let mut series = series.iter().map(String::as_str).chain([MOVED]);
        series.all(|name| counters.get(name) == Some(&1))
    });
}
