//! Stored objects that observe their connection close the sessions that can reach them, and no others.

use super::client::{CLOSED, Client, Eof};
use super::{administer, closed_total, start_cluster, wait_for_count};
use crate::tier::{Cluster, WAIT_TIMEOUT, proxy::Proxy, sql::Sql, wait::eventually};

const TENANTS: &str = "USE other;
CREATE TABLE context (id BIGINT PRIMARY KEY, tenant INT);
CREATE PROCEDURE enter(t INT) REPLACE INTO context VALUES (CONNECTION_ID(), t);
CREATE VIEW mine AS SELECT tenant FROM context WHERE id = CONNECTION_ID()";

/// Waits until the first instance's warning lists exactly these objects.
async fn wait_for_warning(cluster: &Cluster, objects: Option<&str>) {
    let is_listed = |state: &wire::AgentState| {
        let mut warnings = state.warnings.iter();
        let warning = warnings.find(|it| it.reason == "ProxySessionsCannotMove");
        warning.and_then(|it| it.message.rsplit(": ").next()) == objects
    };
    cluster.wait_for_state(0, "the warning", is_listed).await;
}

/// Switches over from `primary` to the other instance, and returns the users whose sessions closed.
async fn closed_users<'a>(
    cluster: &Cluster,
    proxy: &Proxy,
    primary: usize,
    users: &[&'a str],
) -> Vec<&'a str> {
    let mut clients = Vec::new();
    for user in users {
        clients.push(
            Client::log_in(proxy.port, user, Eof::Deprecated)
                .await
                .unwrap(),
        );
    }
    cluster.switch_over(primary, 1 - primary).await;
    let mut closed = Vec::new();
    for (user, client) in users.iter().zip(&mut clients) {
        if !client.run("DO 1").await.starts_with("ok") {
            closed.push(*user);
        }
    }
    closed
}

#[tokio::test(flavor = "multi_thread")]
async fn no_session_reads_the_row_of_another_tenant() {
    let cluster = start_cluster(2).await;
    administer(&cluster, 0, TENANTS).await;
    let proxy = Proxy::start(&cluster).await;
    let mut clients = Vec::new();
    for tenant in 0..60 {
        let mut client = Client::connect(proxy.port).await;
        client.execute(&format!("CALL other.enter({tenant})")).await;
        assert_eq!(client.row("TABLE other.mine").await, tenant.to_string());
        clients.push(client);
    }
    let closed = closed_users(&cluster, &proxy, 0, &["stranger", "tester"]).await;
    for client in &mut clients {
        let response = client.run("TABLE other.mine").await;
        assert!(
            response == CLOSED || response.starts_with("error 1152"),
            "{response}"
        );
    }
    assert_eq!(closed, ["tester"]);
    wait_for_count(&proxy, &closed_total("stored_program"), 61).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cursor_count_and_a_harmless_trigger_close_no_session() {
    let cluster = start_cluster(2).await;
    let counter = "CREATE PROCEDURE main.p() BEGIN DECLARE n INT; DECLARE c CURSOR FOR SELECT 1; \
                   OPEN c; SELECT FOUND_ROWS() INTO n; CLOSE c; END";
    administer(&cluster, 0, counter).await;
    let proxy = Proxy::start(&cluster).await;
    for primary in [0, 1] {
        assert_eq!(
            closed_users(&cluster, &proxy, primary, &["tester"]).await,
            [""; 0]
        );
    }

    let trigger = "CREATE TRIGGER main.Log BEFORE INSERT ON main.writes FOR EACH ROW \
                   SET NEW.connection_id = CONNECTION_ID()";
    administer(&cluster, 0, trigger).await;
    wait_for_warning(&cluster, Some("trigger main.Log uses CONNECTION_ID().")).await;
    let (instance, names) = (&cluster.instances[0], br#"["ma*.`log`"]"#.to_vec());
    instance.call(wire::PATH_HARMLESS_OBJECTS, names).await;
    wait_for_warning(&cluster, None).await;
    assert_eq!(
        closed_users(&cluster, &proxy, 0, &["tester"]).await,
        [""; 0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn every_path_to_an_observing_object_closes_the_session() {
    let cluster = start_cluster(2).await;
    let proxy = Proxy::start(&cluster).await;
    let users = [
        "stranger",
        "everywhere",
        "pattern",
        "one_column",
        "routine",
        "nested",
        "chained",
        "defaulted",
        "cascading",
    ];
    // Both instances scan first, and one then gets the objects from its applier.
    for primary in [0, 1] {
        assert_eq!(
            closed_users(&cluster, &proxy, primary, &users[..1]).await,
            [""; 0]
        );
    }
    let names = users[1..].join(", ");
    let script = format!(
        r"CREATE USER {names}, inner_role, outer_role;
GRANT SELECT ON main.* TO {names};
CREATE DATABASE `My-core`;
CREATE FUNCTION `My-core`.id() RETURNS TEXT NO SQL RETURN CONCAT('\0', /*!50000CONNECTION_ID*/ ());
CREATE VIEW other.v AS SELECT `My-core`.id() AS id;
CREATE DATABASE api;
CREATE PROCEDURE api.p() TABLE other.v;
CREATE DATABASE parent;
CREATE TABLE parent.t (id INT PRIMARY KEY);
CREATE TABLE api.t (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES parent.t (id) ON DELETE CASCADE);
CREATE DATABASE plain;
CREATE TABLE plain.t (id BIGINT PRIMARY KEY DEFAULT (CONNECTION_ID()));
GRANT EXECUTE ON *.* TO everywhere;
GRANT EXECUTE ON `M_-%`.* TO pattern, inner_role;
GRANT SELECT (id) ON other.v TO one_column;
GRANT EXECUTE ON FUNCTION `My-core`.id TO routine;
GRANT inner_role TO outer_role;
GRANT outer_role TO nested;
GRANT EXECUTE ON api.* TO chained;
GRANT INSERT ON plain.* TO defaulted;
GRANT DELETE ON parent.* TO cascading;
FLUSH STATUS"
    );
    administer(&cluster, 0, &script).await;
    for primary in [0, 1] {
        assert_eq!(
            closed_users(&cluster, &proxy, primary, &users).await,
            users[1..]
        );
    }
    administer(&cluster, 0, "SET GLOBAL mandatory_roles = 'outer_role'").await;
    assert_eq!(closed_users(&cluster, &proxy, 0, &users).await, users);
    administer(
        &cluster,
        1,
        "DROP FUNCTION `My-core`.id;\nDROP TABLE plain.t",
    )
    .await;
    assert_eq!(closed_users(&cluster, &proxy, 1, &users).await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trigger_whose_creation_spans_a_scan_is_found() {
    let cluster = start_cluster(2).await;
    let proxy = Proxy::start(&cluster).await;
    let port = cluster.instances[0].mysql_port;
    let mut blocker = Client::connect(port).await;
    blocker.execute("LOCK TABLES writes READ").await;
    let trigger = "CREATE TRIGGER main.late BEFORE INSERT ON main.writes FOR EACH ROW \
                   DO CONNECTION_ID()";
    let scan = async {
        let mut reader = Client::log_in(port, "watcher", Eof::Deprecated)
            .await
            .unwrap();
        let query = "SELECT COUNT(*) FROM performance_schema.processlist \
                     WHERE state = 'Waiting for table metadata lock'";
        assert!(eventually(WAIT_TIMEOUT, async || reader.row(query).await == "1").await);
        administer(&cluster, 0, "CREATE VIEW other.v AS SELECT CONNECTION_ID()").await;
        wait_for_warning(&cluster, Some("view other.v uses CONNECTION_ID().")).await;
        blocker.execute("UNLOCK TABLES").await;
    };
    administer(
        &cluster,
        0,
        "CREATE USER watcher;\nGRANT SELECT, PROCESS ON *.* TO watcher",
    )
    .await;
    tokio::join!(administer(&cluster, 0, trigger), scan);
    assert_eq!(
        closed_users(&cluster, &proxy, 0, &["stranger"]).await,
        ["stranger"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_code_of_an_object_is_judged() {
    let cluster = start_cluster(2).await;
    let script = format!(
        "USE main;
CREATE PROCEDURE a() SELECT 'Show profile', -- show status of the order
  sys.gps_lat -- @Description：{}
  FROM places sys;
CREATE PROCEDURE b(a DECIMAL(2)) COMMENT 'it''s' BEGIN IF a THEN UPDATE t SET n = 1; -- new row
  ELSE INSERT INTO t VALUES (1); END IF; SELECT ROW_COUNT(); END;
CREATE VIEW c AS SELECT variable_name FROM performance_schema.global_variables;
CREATE TABLE d (a CHAR(50) PRIMARY KEY DEFAULT ('it''s show status'));
USE other;
CREATE TABLE e (a CHAR(50) PRIMARY KEY DEFAULT (CONCAT('it''s', CONNECTION_ID())));
CREATE TRIGGER f BEFORE INSERT ON e FOR EACH ROW BEGIN DO 'it''s #'; DO `ROW_COUNT`(); END;
CREATE FUNCTION g(id INT) RETURNS INT NO SQL BEGIN KILL id; RETURN 1; END",
        "字".repeat(20)
    );
    administer(&cluster, 0, &script).await;
    let proxy = Proxy::start(&cluster).await;
    let objects = "function other.g uses KILL, table other.e uses CONNECTION_ID(), \
                   trigger other.f uses its caller's ROW_COUNT() or FOUND_ROWS().";
    wait_for_warning(&cluster, Some(objects)).await;

    // Each instance reads the exact text of a procedure only once.
    let reads = async |ordinal: usize| {
        let mut admin = cluster.admin(ordinal).await;
        let query = "SHOW GLOBAL STATUS LIKE 'Com_show_create_proc'";
        let (_, count): (String, u32) = admin.value(query).await;
        count
    };
    let first_scan = reads(0).await;
    administer(&cluster, 0, "DROP DATABASE other").await;
    wait_for_warning(&cluster, None).await;
    assert_eq!(reads(0).await, first_scan);
    assert!(eventually(WAIT_TIMEOUT, async || reads(1).await == first_scan).await);
    assert_eq!(
        closed_users(&cluster, &proxy, 0, &["tester"]).await,
        [""; 0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_variable_name_outlives_its_program() {
    let cluster = start_cluster(2).await;
    let script = format!(
        "CREATE PROCEDURE other.p() SET @'a''{}' = 1;
CREATE USER caller;
GRANT SELECT ON main.* TO caller;
GRANT EXECUTE ON PROCEDURE other.p TO caller",
        "é".repeat(40)
    );
    administer(&cluster, 0, &script).await;
    let proxy = Proxy::start(&cluster).await;
    let mut client = Client::log_in(proxy.port, "caller", Eof::Deprecated)
        .await
        .unwrap();
    client.execute("CALL other.p()").await;
    let object = "procedure other.p uses a user variable whose name exceeds 64 bytes (never \
                  harmless; after a change, it counts until mysqld restarts).";
    wait_for_warning(&cluster, Some(object)).await;
    administer(&cluster, 0, "DROP PROCEDURE other.p;\nFLUSH PRIVILEGES").await;
    assert_eq!(
        closed_users(&cluster, &proxy, 0, &["stranger", "caller"]).await,
        ["caller"]
    );
    wait_for_count(&proxy, &closed_total("stored_program"), 2).await;
}
