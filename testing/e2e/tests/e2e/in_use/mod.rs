//! Failover and maintenance of a database that is in use: replicas lag, statements are long and the
//! buffer pool matters.

mod database;
mod node_pool;

use std::time::Instant;

use e2e::{SharedCluster, Undo, test_bed};
use serde_json::json;
use testbed::harness::Signal;

use database::BusyDatabase;

/// The buffer pool has MySQL's default size. InnoDB keeps 16 MiB of it free, which would leave no
/// room for a hot table in the 32 MiB of other tests.
static SHARED: SharedCluster = SharedCluster::new("in-use", include_str!("mod.rs"))
    .with_spec(|| json!({"replicas": 3, "config": {"innodb_buffer_pool_size": "128M"}}));

/// From 10 s of lag, a replica is no target even for the switchover of a terminating primary.
const LONG_LAG_SECONDS: u32 = 14;
/// Less than the default of `maxReplicaLagSeconds`, so lag alone removes no replica in this time.
const BLOCKED_READS_SECONDS_MAX: u64 = 25;

#[test]
fn eviction_waits_for_lagging_replicas() {
    SHARED.run(|topology| {
        let database = BusyDatabase::start(topology);
        let cordon = database.cordon_node_of(&topology.primary);
        let stall = database.stall_appliers();
        database.wait_for_lag(LONG_LAG_SECONDS);
        assert!(
            !database.try_evict(&topology.primary),
            "the primary was evicted although no replica could take over"
        );
        database.wait_without_outage("the status to name a lagging replica", |status| {
            let disruption = status.resource.status.clone().and_then(|it| it.disruption);
            disruption
                .is_some_and(|it| topology.replicas.iter().any(|pod| it.message.contains(pod)))
        });

        drop(stall);
        database.evict_when_allowed(&topology.primary);
        database.wait_for_switchover();
        drop(cordon);
        assert_eq!(database.finish_planned_work(), 1);
    });
}

#[test]
fn deleted_primary_serves_until_a_replica_catches_up() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let database = BusyDatabase::start(topology);
        let cordon = database.cordon_node_of(&topology.primary);
        let stall = database.stall_appliers();
        database.wait_for_lag(LONG_LAG_SECONDS);
        // Unlike an eviction, a deletion ignores the PodDisruptionBudget.
        cluster.kubectl(&["delete", "--wait=false", "pod", &topology.primary]);
        database.wait_for_lag(LONG_LAG_SECONDS + 15);
        let write = "UPDATE items SET v = v + 1 WHERE id = 1; SELECT @@hostname";
        assert_eq!(
            cluster.service_client("primary").sql(write).unwrap(),
            topology.primary
        );

        drop(stall);
        database.wait_for_switchover();
        drop(cordon);
        assert_eq!(database.finish_planned_work(), 1);
    });
}

#[test]
fn replica_that_catches_up_replaces_a_slowly_recovering_primary() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let database = BusyDatabase::start(topology);
        let stall = database.stall_appliers();
        database.wait_for_lag(LONG_LAG_SECONDS);
        let processes = || {
            test_bed()
                .processes(&cluster.name.namespace, &topology.primary)
                .unwrap()
        };
        let crashed = processes();
        crashed.signal_mysqld(Signal::SIGKILL).unwrap();
        cluster.poll_until("mysqld to be restarted in place", || {
            !crashed.is_mysqld_running() && processes().signal_mysqld(Signal::SIGSTOP).is_ok()
        });
        let recovering = processes();
        let resume = Undo(|| drop(recovering.signal_mysqld(Signal::SIGCONT)));

        drop(stall);
        cluster.poll_with_timeout(60, "a failover", || {
            let status = test_bed().snapshot(&cluster.name).unwrap().unwrap();
            status.primary().is_some_and(|it| it != topology.primary)
        });
        database.write_on_primary();
        drop(resume);
        assert_eq!(database.finish(), 1);
    });
}

#[test]
fn eviction_during_a_long_update_is_one_switchover() {
    SHARED.run(|topology| {
        let database = BusyDatabase::start(topology);
        let _update = database.start_statement("UPDATE orders SET v = 1 + SLEEP(0.3)");
        database.evict_when_allowed(&topology.primary);
        let primary = database.wait_for_switchover();
        assert_eq!(primary.sql("SELECT SUM(v) FROM orders").unwrap(), "0");
        assert_eq!(database.finish_planned_work(), 1);
    });
}

#[test]
fn reads_do_not_hang_behind_a_report_and_a_migration() {
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let replicas = &topology.replicas;
        let database = BusyDatabase::start(topology);
        let block_migration = |replica: &str, table: &str| {
            let mut report = test_bed().app_session(&cluster.name, replica).unwrap();
            report.run("BEGIN").unwrap();
            report.run(&format!("SELECT SUM(v) FROM {table}")).unwrap();
            cluster.app_sql(&format!("ALTER TABLE {table} FORCE"));
            let queued =
                format!("metadata_locks WHERE object_name = '{table}' AND lock_status = 'PENDING'");
            database.wait_for_row(replica, &queued);
            (report, Instant::now())
        };

        let (mut first_report, blocked) = block_migration(&replicas[0], "orders");
        let what = "the blocked replica to leave the Service";
        cluster.poll_with_timeout(BLOCKED_READS_SECONDS_MAX, what, || {
            cluster.read_endpoints() == replicas[1..]
        });
        println!("the first replica left after {:.1?}", blocked.elapsed());

        // The last replica cannot leave, so its agent ends the report.
        let (mut last_report, blocked) = block_migration(&replicas[1], "items");
        let read = format!(
            "SET lock_wait_timeout = {BLOCKED_READS_SECONDS_MAX}; SELECT COUNT(*) FROM items"
        );
        assert_eq!(cluster.pod_client(&replicas[1]).sql(&read).unwrap(), "2000");
        println!("the last replica answered after {:.1?}", blocked.elapsed());
        last_report.run("COMMIT").unwrap_err();
        first_report.run("COMMIT").unwrap();
        assert_eq!(database.finish_planned_work(), 0);
    });
}

#[test]
fn rolling_restart_ends_on_a_warm_primary() {
    const SCAN: &str = "SELECT SUM(LENGTH(note)) FROM orders";
    const CACHED_PAGES: &str = "SELECT COUNT(*) FROM information_schema.innodb_buffer_page \
         JOIN information_schema.innodb_tablespaces_brief USING (space) \
         WHERE name = 'app/orders' AND page_type = 'INDEX'";
    SHARED.run(|topology| {
        let cluster = topology.cluster;
        let database = BusyDatabase::start(topology);
        cluster.app_sql("ALTER TABLE orders ADD note VARCHAR(3000) AS (REPEAT('x', 3000)) STORED");
        cluster.app_sql(SCAN);
        // The replicas have just written the table. Their own lists must not bring it back.
        for replica in &topology.replicas {
            cluster.admin_sql_on(
                replica,
                "SET GLOBAL innodb_buffer_pool_dump_at_shutdown = OFF",
            );
        }

        let old_pods = cluster.pods();
        cluster.run_plugin("restart");
        let primary = database.wait_for_switchover();
        let cached_pages = || cluster.admin_sql(CACHED_PAGES).parse::<u32>().unwrap();
        let warm = cached_pages();
        primary.sql(SCAN).unwrap();
        let all = cached_pages();
        println!("the new primary had {warm} of the table's {all} pages");
        database.wait_without_outage("every Pod to be replaced", |_| {
            cluster.pods().iter().all(|pod| !old_pods.contains(pod))
        });
        assert_eq!(database.finish_planned_work(), 1);
        assert!(warm > all * 3 / 4, "the new primary was cold");
    });
}

#[test]
fn node_pool_upgrade_stops_writes_only_for_switchovers() {
    SHARED.run(node_pool::upgrade_during_batch_job_and_migration);
}
