//! Warming a replica's buffer pool with the primary's hot pages.

use mysql_async::Conn;
use wire::{Command, Warmup};

use crate::tier::{Cluster, sql::Sql};

const HOT_TABLE: &str = "shop.`h``ot' é`";

#[tokio::test(flavor = "multi_thread")]
async fn loads_hot_pages_by_tablespace_name_and_finishes_without_the_primary() {
    let settings = [
        "innodb_buffer_pool_load_at_startup=OFF",
        "innodb_buffer_pool_size=128M",
    ];
    let mut cluster = Cluster::start_writable_with(2, &settings).await;
    let mut primary = cluster.admin(0).await;
    // The unlogged table shifts the primary's tablespace IDs. The hot table needs two batches.
    let create = format!(
        "SET sql_log_bin = 0; CREATE TABLE shop.unlogged (id INT PRIMARY KEY); SET sql_log_bin = 1;
         CREATE TABLE {HOT_TABLE} (id INT PRIMARY KEY, note VARCHAR(7000));
         SET cte_max_recursion_depth = 5000;
         INSERT INTO {HOT_TABLE}
         WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers LIMIT 5000)
         SELECT n, REPEAT('x', 7000) FROM numbers"
    );
    primary.run_verbatim(create).await;
    let executed = cluster.query_server(0).await.executed;
    cluster.wait_for_executed(1, &executed).await;
    let command = Command::Warm {
        source: cluster.endpoint(0).await,
    };

    restart_replica(&cluster).await;
    let warm = warm_and_count_reads(&cluster, &command).await;
    let percent: u32 = primary.value("SELECT @@innodb_buffer_pool_dump_pct").await;
    assert_eq!(percent, 25);

    restart_replica(&cluster).await;
    cluster.instances[0].kill_agent();
    let cold = warm_and_count_reads(&cluster, &command).await;
    println!("a scan read {warm} pages after the warm-up, and {cold} without it");
    assert!(
        cold >= 2500 && warm < cold / 20,
        "{}",
        cluster.instances[1].log_tail()
    );
}

async fn restart_replica(cluster: &Cluster) {
    cluster.stop(1).await;
    cluster.boot(1).await;
    cluster.attach(1, 0).await;
    cluster.publish_topology(0, 1, &[1]).await;
}

/// Returns the number of pages that a scan of the hot table reads from disk after the command.
async fn warm_and_count_reads(cluster: &Cluster, command: &Command) -> u64 {
    cluster.start_job(1, command.clone()).await;
    cluster
        .wait_for_server(1, "the end of the warm-up", |server| {
            server.warmup == Some(Warmup::Done)
        })
        .await;
    cluster.execute(1, command.clone()).await;
    let mut replica = cluster.admin(1).await;
    let before = pages_read(&mut replica).await;
    let scan = format!("SELECT SUM(LENGTH(note)) FROM {HOT_TABLE}");
    replica.run(scan).await;
    pages_read(&mut replica).await - before
}

async fn pages_read(session: &mut Conn) -> u64 {
    session.global_status("Innodb_pages_read").await
}
