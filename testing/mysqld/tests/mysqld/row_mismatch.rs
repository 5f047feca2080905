//! The evidence that an agent reports when its applier stops on a row event.

use mysql_async::prelude::Queryable;
use wire::ServerState;

use crate::tier::{Cluster, sql::run_as_admin, wait::wait_until_applied};

/// The condition makes MySQL log the parent's rows first.
const CASCADE: &str = "DELETE p, k FROM p JOIN k ON k.p = p.id WHERE p.id = 1";
const SCHEMA: &str = "DROP DATABASE IF EXISTS d; CREATE DATABASE d; USE d; \
     CREATE TABLE p (id INT PRIMARY KEY); CREATE TABLE other (id INT PRIMARY KEY); \
     CREATE TABLE k (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE); \
     INSERT INTO p VALUES (1), (2), (3); INSERT INTO k VALUES (1, 1), (2, 1), (3, 2)";

#[tokio::test(flavor = "multi_thread")]
async fn only_a_repeated_cascade_explains_a_stopped_applier() {
    let cluster = Cluster::start_writable(2).await;
    let inserts: Vec<_> = (0..2500)
        .map(|id| format!("INSERT INTO other VALUES ({id})"))
        .collect();
    let long = format!("BEGIN; {}; {CASCADE}; COMMIT", inserts.join(";"));
    let compressed = format!("SET binlog_transaction_compression=ON; {long}");
    let separate = "BEGIN; DELETE FROM p WHERE id=3; DELETE FROM k; COMMIT";
    for (damage, statements, is_explained) in [
        ("DO 0", CASCADE, true),
        ("FLUSH LOCAL RELAY LOGS", &long, true),
        ("DO 0", &compressed, true),
        ("DELETE FROM d.k WHERE id=1", separate, false),
        (
            "INSERT INTO d.k VALUES (9, 1)",
            "INSERT INTO k VALUES (9, 2)",
            false,
        ),
        ("DROP TABLE d.k", "DELETE FROM k", false),
    ] {
        run_as_admin(&cluster, 0, SCHEMA).await;
        wait_until_applied(&cluster, 1, 0).await;
        let unlogged = format!(
            "SET sql_log_bin=0; SET GLOBAL super_read_only=0; {damage}; SET GLOBAL super_read_only=1"
        );
        run_as_admin(&cluster, 1, &unlogged).await;
        let before = cluster.query_server(0).await.executed;
        let mut admin = cluster.admin(0).await;
        let now: Option<u64> = admin.query_first("SELECT UNIX_TIMESTAMP()").await.unwrap();
        run_as_admin(&cluster, 0, &format!("USE d; {statements}")).await;
        let gtid = cluster.query_server(0).await.executed.subtract(&before);

        let mismatch = |server: &ServerState| server.replication.clone()?.row_mismatch;
        let is_reported = |server: &ServerState| mismatch(server).is_some_and(|it| it.gtid == gtid);
        let server = cluster.wait_for_server(1, damage, is_reported).await;
        let found = mismatch(&server).unwrap();
        assert_eq!(
            (found.object.as_str(), found.is_explained),
            ("table `d`.`k`", is_explained),
            "{damage}; {statements:.60}"
        );
        assert!(Some(found.at_seconds) >= now);

        let skip = format!(
            "SET gtid_next='{gtid}'; BEGIN; COMMIT; SET gtid_next=AUTOMATIC; START REPLICA"
        );
        run_as_admin(&cluster, 1, &skip).await;
        let is_cleared = |server: &ServerState| mismatch(server).is_none();
        cluster.wait_for_server(1, "no mismatch", is_cleared).await;
    }
}
