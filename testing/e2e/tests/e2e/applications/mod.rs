//! Everyday SQL and the promises of docs/guide/applications.md, where only a whole cluster shows
//! them.

mod credentials;

use e2e::{BackgroundClient, ClusterFixture, SharedCluster, Undo, test_bed};
use serde_json::{Value, json};
use testbed::harness::{Signal, pod_is_ready};

static SHARED: SharedCluster = SharedCluster::new("applications", include_str!("mod.rs"));

#[test]
fn flush_status_on_both_replicas_is_reconciled() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let replicas = &topology.replicas;
        let objects = (cluster.pods(), cluster.children());
        let before = cluster.executed_gtids();
        for replica in replicas {
            cluster.admin_sql_on(replica, "FLUSH STATUS");
        }
        for replica in replicas {
            wait_until_primary_has_gtids_of(cluster, replica);
            let uuid = cluster.admin_sql_on(replica, "SELECT @@server_uuid");
            cluster.wait_for_event(&["ErrantReconciled", &uuid]);
        }
        assert_ne!(
            cluster.executed_gtids(),
            before,
            "FLUSH STATUS was not logged"
        );
        cluster.wait_for_read_endpoints(replicas);
        assert_eq!((cluster.pods(), cluster.children()), objects);
    });
}

#[test]
fn memory_table_keeps_reads_and_failover_available_after_replica_restarts() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let primary = &topology.primary;
        let replicas = &topology.replicas;
        cluster.app_sql(
            "CREATE TABLE cache (id INT PRIMARY KEY) ENGINE=MEMORY; INSERT INTO cache VALUES (1)",
        );
        cluster.wait_for_warning(&["MemoryTables", "cache"]);
        let count = "SELECT COUNT(*) FROM cache";
        for replica in replicas {
            cluster.wait_for_rows(&cluster.pod_client(replica), count, "1");
            restart_pod(cluster, replica);
            cluster.pod_client(replica).sql(count).unwrap();
            wait_until_primary_has_gtids_of(cluster, replica);
        }
        // The replicas lack this row, but must keep applying the InnoDB changes that follow.
        cluster.app_sql(
            "UPDATE cache SET id = 2; CREATE TABLE durable (id INT PRIMARY KEY);
             INSERT INTO durable VALUES (3)",
        );
        for replica in replicas {
            cluster.wait_for_rows(&cluster.pod_client(replica), "TABLE durable", "3");
        }
        cluster.wait_for_read_endpoints(replicas);

        test_bed()
            .kill_mysqld(&cluster.name.namespace, primary)
            .unwrap();
        wait_for_new_primary(cluster, primary);
        let temporary = "DROP TABLE cache, durable;
             CREATE TEMPORARY TABLE scratch (id INT) ENGINE=MEMORY;
             INSERT INTO scratch VALUES (7); SELECT id FROM scratch";
        assert_eq!(cluster.app_sql(temporary), "7");
    });
}

#[test]
fn lagging_replica_leaves_the_read_service_unless_it_is_the_last() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let replicas = &topology.replicas;
        let set_bound = |seconds: Value| {
            let patch = json!({"spec": {"maxReplicaLagSeconds": seconds}});
            test_bed().patch_cluster(&cluster.name, patch)
        };
        let _undo = Undo(|| drop(set_bound(Value::Null)));
        set_bound(json!(10)).unwrap();
        cluster.app_sql("CREATE TABLE news (id INT PRIMARY KEY)");
        let count = "SELECT COUNT(*) FROM news";
        let block_applier = |replica: &str, rows: &str| {
            cluster.wait_for_rows(&cluster.pod_client(replica), count, rows);
            // A table lock would remove the replica from the Service whatever its lag.
            let lock_rows = "BEGIN; SELECT COUNT(*) FROM news FOR SHARE INTO @rows";
            open_session(cluster, replica, lock_rows)
        };
        let reads = cluster.service_client("replica");

        let first_lock = block_applier(&replicas[0], "0");
        cluster.app_sql("INSERT INTO news VALUES (1)");
        cluster.wait_for_read_endpoints(&replicas[1..]);
        cluster.wait_for_explanation(&[&replicas[0], "maxReplicaLagSeconds"]);

        let second_lock = block_applier(&replicas[1], "1");
        cluster.app_sql("INSERT INTO news VALUES (2)");
        cluster.wait_for_explanation(&["stays in the replica Service"]);
        cluster.wait_for_read_endpoints(&replicas[1..]);
        assert_eq!(reads.sql(count).unwrap(), "1");

        drop(first_lock);
        cluster.wait_for_read_endpoints(&replicas[..1]);
        cluster.wait_for_rows(&reads, count, "2");
        drop(second_lock);
        cluster.wait_for_read_endpoints(replicas);
        cluster.app_sql("DROP TABLE news");
    });
}

#[test]
fn deleted_primary_resumes_while_replicas_apply_a_large_keyless_delete() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let primary = &topology.primary;
        let replicas = &topology.replicas;
        cluster.app_sql(
            "CREATE TABLE keyless (n INT, filler CHAR(100));
             SET cte_max_recursion_depth = 150000;
             INSERT INTO keyless
             WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers LIMIT 150000)
             SELECT n, REPEAT('x', 100) FROM numbers",
        );
        cluster.wait_for_warning(&["TablesWithoutPrimaryKey", "keyless"]);
        let count = "SELECT COUNT(*) FROM keyless";
        for replica in replicas {
            cluster.wait_for_rows(&cluster.pod_client(replica), count, "150000");
        }

        // The row locks keep the appliers from finishing, and the cordon keeps the primary from
        // returning, so the order of events does not depend on the machine's speed.
        let lock_last_row = |replica: &String| {
            let mut session = topology.admin(replica);
            for statement in [
                "SET TRANSACTION ISOLATION LEVEL READ COMMITTED",
                "BEGIN",
                "SELECT n FROM app.keyless WHERE n = 150000 FOR SHARE",
            ] {
                session.run(statement).unwrap();
            }
            session
        };
        let mut locks: Vec<_> = replicas.iter().map(lock_last_row).collect();
        let node = cluster.kubectl(&["get", "pod", primary, "-o=jsonpath={.spec.nodeName}"]);
        let cordon = Undo(|| drop(test_bed().cluster.kubectl(["uncordon", &node])));
        cluster.kubectl(&["cordon", &node]);

        cluster.app_sql("DELETE FROM keyless");
        // The primary waits 130 s for a switchover. Its orderly stop then allows a failover.
        cluster.kubectl(&["delete", "pod", primary]);
        cluster.wait_for_explanation(&["Progress: ", "rows changed in the current one"]);
        drop(cordon);
        cluster.app_sql("INSERT INTO keyless VALUES (0, '')");
        assert_eq!(cluster.pod_client(primary).sql("SELECT @@read_only").unwrap(), "0");
        let rows = locks[0].query_value("SELECT COUNT(*) FROM app.keyless");
        assert_eq!(rows.unwrap(), "150000");
        drop(locks);
        assert_eq!(cluster.app_sql(count), "1");
        // The next test must not inherit the backlog, which takes minutes on a slow machine.
        for replica in replicas {
            let client = cluster.pod_client(replica);
            cluster.poll_with_timeout(600, "the replica to apply the DELETE", || {
                client.sql(count).is_ok_and(|rows| rows == "1")
            });
        }
        cluster.app_sql("DROP TABLE keyless");
    });
}

#[test]
fn binlog_reader_sees_an_unacknowledged_transaction() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let replicas = &topology.replicas;
        cluster.app_sql("CREATE TABLE pending (id INT PRIMARY KEY)");
        let app = cluster.service_client("primary");
        let cdc = cluster.binlog_client();
        let mut reader = cdc.python("binlog_reader.py");
        reader.args(["pending", &cluster.executed_gtids()]);
        let mut reader = BackgroundClient::start(&mut reader, "");
        cluster.app_sql("INSERT INTO pending VALUES (1)");
        cluster.poll_until("the reader to start", || reader.output() == "1\n");

        let signal_replicas = |signal| {
            replicas.iter().try_for_each(|pod| {
                test_bed()
                    .processes(&cluster.name.namespace, pod)?
                    .signal_mysqld(signal)
            })
        };
        let resume = Undo(|| drop(signal_replicas(Signal::SIGCONT)));
        signal_replicas(Signal::SIGSTOP).unwrap();
        let insert = "INSERT INTO pending VALUES (2); SELECT 'committed';";
        let mut writer = BackgroundClient::start(&mut app.mysql(), insert);
        cluster.poll_until("the reader to see the row", || reader.output() == "1\n2\n");
        assert_eq!(app.sql("SELECT id FROM pending").unwrap(), "1");
        assert_eq!(writer.output(), "");

        drop(resume);
        cluster.poll_until("the commit", || writer.output() == "committed\n");
        cluster.app_sql("DROP TABLE pending");
    });
}

#[test]
fn switchover_closes_connections_and_moves_events() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let primary = &topology.primary;
        cluster.app_sql(
            "CREATE TABLE ticks (server CHAR(36) PRIMARY KEY);
             CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND
             DO INSERT IGNORE INTO ticks VALUES (@@server_uuid)",
        );
        let service = cluster.service_client("primary");
        let old_primary = cluster.pod_client(primary);
        cluster.wait_for_rows(&service, "SELECT COUNT(*) FROM ticks", "1");
        let _session = open_session(cluster, primary, "DO GET_LOCK('session', 0)");
        let is_closed = "SELECT IS_FREE_LOCK('session')";
        assert_eq!(old_primary.sql(is_closed).unwrap(), "0");

        test_bed()
            .switch_over(&cluster.name, "events", None)
            .unwrap();
        wait_for_new_primary(cluster, primary);
        assert_eq!(old_primary.sql(is_closed).unwrap(), "1");
        let error = old_primary
            .sql("DELETE FROM ticks")
            .unwrap_err()
            .to_string();
        assert!(error.contains("ERROR 1290"), "{error}");
        cluster.wait_for_rows(&service, "SELECT COUNT(*) FROM ticks", "2");
        cluster.app_sql("DROP EVENT tick; DROP TABLE ticks");
    });
}

#[test]
fn certificates_cover_the_instances_and_both_services() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let primary = &topology.primary;
        credentials::start_application_pod(cluster);
        let namespace = &cluster.name.namespace;
        let mut hosts = vec![manifests::names::instance_host(namespace, "shop", 0)];
        for service in ["shop-primary", "shop-replica"] {
            hosts.push(service.to_owned());
            let domains = ["", ".svc", ".svc.cluster.local"];
            hosts.extend(domains.map(|domain| format!("{service}.{namespace}{domain}")));
        }
        for host in hosts {
            credentials::connect_from_pod(cluster, &host, "VERIFY_IDENTITY").unwrap();
        }
        let address = cluster.service_address("primary").to_string();
        let connect = |mode| credentials::connect_from_pod(cluster, &address, mode);
        credentials::assert_error(connect("VERIFY_IDENTITY"), 2026);
        connect("VERIFY_CA").unwrap();
        connect("DISABLED").unwrap();

        let replication = "SELECT DISTINCT connection_type FROM performance_schema.threads \
             WHERE processlist_command LIKE 'Binlog Dump%' AND processlist_user LIKE 'kz%'";
        assert_eq!(cluster.admin_sql_on(primary, replication), "SSL/TLS");
        cluster.kubectl(&["delete", "pod", "web"]);
    });
}

/// Runs a statement as the application and keeps the session open until the result is dropped.
fn open_session(cluster: &ClusterFixture, pod: &str, statement: &str) -> BackgroundClient {
    let client = cluster.pod_client(pod);
    let mut session =
        BackgroundClient::start(&mut client.mysql(), &format!("{statement}; SELECT 1;"));
    cluster.poll_until(statement, || session.output() == "1\n");
    session
}

fn wait_until_primary_has_gtids_of(cluster: &ClusterFixture, replica: &str) {
    let gtids = cluster.admin_sql_on(replica, "SELECT @@gtid_executed");
    let query = format!("SELECT GTID_SUBTRACT('{gtids}', @@gtid_executed)");
    cluster.wait_for_rows(&cluster.service_client("primary"), &query, "");
}

fn wait_for_new_primary(cluster: &ClusterFixture, old_primary: &str) {
    cluster.wait_until("a new primary", |status| {
        status.is_ready_and_healthy() && status.primary() != Some(old_primary)
    });
}

fn restart_pod(cluster: &ClusterFixture, pod: &str) {
    cluster.kubectl(&["delete", "pod", pod]);
    cluster.wait_until("the new Pod to be ready", |status| {
        let pod = test_bed().get(&cluster.name.namespace, pod);
        status.is_ready_and_healthy() && pod.is_ok_and(|pod| pod_is_ready(&pod))
    });
}
