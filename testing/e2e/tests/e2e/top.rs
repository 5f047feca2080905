//! `kubectl katazuke top` against planted lock waits and slow statements.

use e2e::{BackgroundClient, ClusterFixture};
use serde_json::{Value, json};

/// Every planted literal value contains this.
const SECRET: &str = "s3cret";

/// Runs `top`, and asserts that its output has no planted value.
fn top(cluster: &ClusterFixture, arguments: &[&str]) -> String {
    let mut command = cluster.plugin_command("top");
    let output = command
        .arg("--interval=1")
        .args(arguments)
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{text}");
    assert!(!text.contains(SECRET) && !text.contains('\u{1b}'), "{text}");
    text
}

/// Returns the first snapshot that satisfies the condition.
fn snapshot_with(cluster: &ClusterFixture, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    let mut snapshot = Value::Null;
    cluster.poll_until(what, || {
        snapshot = serde_json::from_str(&top(cluster, &["--output=json"])).unwrap();
        println!("{snapshot}");
        holds(&snapshot)
    });
    snapshot
}

fn rows<'a>(snapshot: &'a Value, section: &str) -> &'a [Value] {
    assert_eq!(snapshot[section]["error"], Value::Null);
    snapshot[section]["rows"].as_array().unwrap()
}

#[test]
fn names_blockers_and_slow_statements_without_their_values() {
    let cluster = ClusterFixture::create("top", &json!({"replicas": 2}));
    cluster.wait_until_healthy();
    cluster.app_sql(
        "CREATE TABLE orders (id VARCHAR(20) PRIMARY KEY, note TEXT); \
         CREATE TABLE stock LIKE orders; INSERT INTO orders VALUES ('s3cret-key', '')",
    );
    let client = cluster.service_client("primary");
    // Returns the client and its connection ID once `setup` has finished.
    let start = |setup: &str, statement: &str| {
        let input = format!(
            "SET innodb_lock_wait_timeout = 600; {setup}; SELECT CONNECTION_ID();\n{statement};"
        );
        let mut session = BackgroundClient::start(&mut client.mysql(), &input);
        cluster.poll_until("a connection ID", || session.output().contains('\n'));
        let id: u64 = session.output().lines().next().unwrap().parse().unwrap();
        (session, id)
    };
    let update = "UPDATE orders SET note = 's3cret' WHERE id = 's3cret-key'";
    let (_row_holder, row_holder) = start(&format!("BEGIN; {update}"), "DO 's3cret'");
    let (_table_holder, table_holder) = start("BEGIN; TABLE stock", "DO GET_LOCK('s3cret', 0)");
    let (_updater, updater) = start("DO 1", update);
    let (_alterer, alterer) = start("DO 1", "ALTER TABLE stock COMMENT 's3cret'");
    let (_sleeper, sleeper) = start("DO 1", "SELECT SLEEP(600), 's3cret' AS `\u{1b}[2J`");
    let prepare = "PREPARE slow FROM 'SELECT SLEEP(600), \"s3cret\"'";
    let (_prepared, prepared) = start(prepare, "EXECUTE slow");
    let short = "SELECT SLEEP(0.2) FROM orders WHERE note <> 's3cret';\n".repeat(600);
    let (_busy, _) = start("DO 1", &short);
    snapshot_with(&cluster, "two waits", |it| rows(it, "lockWaits").len() == 2);
    let (_locker, locker) = start("DO 1", "DO GET_LOCK('s3cret', 600)");
    let snapshot = snapshot_with(&cluster, "three waits and the replica's lag", |it| {
        rows(it, "lockWaits").len() == 3 && it["replicas"][0]["lagSeconds"].is_u64()
    });

    let waits = rows(&snapshot, "lockWaits").iter();
    let waits = waits.map(|it| json!([it["id"], it["blockedBy"], it["lock"], it["object"]]));
    let mut waits: Vec<Value> = waits.collect();
    waits.sort_by_key(|wait| wait[0].as_u64());
    let expected = [
        json!([updater, row_holder, "row", null]),
        json!([alterer, table_holder, "metadata", "app.stock"]),
        json!([locker, table_holder, "user-level", null]),
    ];
    assert_eq!(waits, expected);
    let running = |id: u64| {
        let mut sessions = rows(&snapshot, "running").iter();
        let session = sessions.find(|session| session["id"] == id).unwrap();
        session["statement"].as_str().unwrap()
    };
    assert_eq!(running(sleeper), "SELECT `SLEEP` (?) , ? AS ` [2J`");
    assert!(running(prepared).starts_with("EXECUTE "));
    assert_eq!(rows(&snapshot, "running").len(), 3);
    let busiest = &rows(&snapshot, "statements")[0];
    let digest = "SELECT `SLEEP` (?) FROM `orders` WHERE `note` != ?";
    assert_eq!(busiest["statement"], digest);
    // The client has been running for longer than one interval.
    assert!(busiest["calls"].as_u64().unwrap() < 10, "{busiest}");
    assert_eq!(rows(&snapshot, "transactions")[0]["id"], row_holder);

    let text = top(&cluster, &[]);
    println!("{text}");
    assert_eq!(text.matches("idle in a transaction").count(), 2);
    let kill = format!("KILL {row_holder}");
    let command = text.lines().find(|it| it.ends_with(&format!("'{kill}'")));
    let words = command.unwrap().split_once(" -n e2e-top ").unwrap().1;
    let options = words.split(' ').take_while(|word| !word.starts_with('\''));
    testbed::host::run(cluster.plugin_command("mysql").args(options).arg(kill)).unwrap();
    cluster.wait_for_rows(&client, "SELECT note FROM orders", SECRET);

    let replica = snapshot["replicas"][0]["name"].as_str().unwrap();
    let text = top(&cluster, &["--instance", replica, "--admin"]);
    println!("{text}");
    assert!(text.starts_with(&format!("{replica}, replica of e2e-top/shop")));
    assert!(text.contains("Lock waits: none\n\nRunning statements: none"));
    // The agent's polls are the only statements of a replica. Only a costly one may appear.
    // The interval includes a login check.
    let mut command = cluster.plugin_command("top");
    command.args(["--instance", replica, "--interval=12", "--output=json"]);
    let snapshot = testbed::host::run(&mut command).unwrap();
    let snapshot: Value = serde_json::from_str(&snapshot).unwrap();
    for statement in rows(&snapshot, "statements") {
        assert!(
            statement["microseconds"].as_u64().unwrap() >= 100_000,
            "{statement}"
        );
    }

    // A flush waits for every statement that has the table open.
    let (_reader, reader) = start("DO 1", "SELECT SLEEP(600) FROM orders");
    snapshot_with(&cluster, "the reader", |it| {
        let mut sessions = rows(it, "running").iter();
        sessions.any(|session| session["id"] == reader && session["state"] == "User sleep")
    });
    let mut admin = cluster.plugin_command("mysql");
    let _flush = BackgroundClient::start(admin.arg("--admin"), "FLUSH LOCAL TABLES app.orders;");
    snapshot_with(&cluster, "a flush wait", |it| {
        rows(it, "lockWaits").iter().any(|it| it["lock"] == "flush")
    });
}
