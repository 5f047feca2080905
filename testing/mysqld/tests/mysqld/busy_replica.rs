//! Replicas whose applier is inside a long statement, or whose logs are large.

use std::time::Instant;

use mysql_async::{Conn, prelude::Queryable};
use tokio::io::{AsyncReadExt, copy};
use tokio::net::{TcpListener, TcpStream};
use wire::{Command, CommandOutcome, MysqlEndpoint, ReceiverState, ReplicationStatus};

use crate::tier::commands::{assert_refused, freeze_command};
use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::{Cluster, WAIT_TIMEOUT, wait::wait_until_applied};

/// A cluster that serves reads, with eight rows in `shop.t`.
async fn cluster_with_table(count: usize) -> Cluster {
    let cluster = Cluster::start_writable(count).await;
    let schema = "CREATE TABLE shop.t (id INT PRIMARY KEY, v LONGBLOB); \
                  INSERT INTO shop.t (id) VALUES (1), (2), (3), (4), (5), (6), (7), (8)";
    run_as_admin(&cluster, 0, schema).await;
    for replica in 1..count {
        wait_until_applied(&cluster, replica, 0).await;
        cluster.execute(replica, Command::ServeReads).await;
    }
    cluster
}

/// A session on instance 1 that survives `offline_mode`.
async fn session_after(cluster: &Cluster, statements: &str) -> Conn {
    let mut session = cluster.admin(1).await;
    session.run(statements).await;
    session
}

async fn wait_for_row(cluster: &Cluster, ordinal: usize, query: &str) {
    let instance = &cluster.instances[ordinal];
    let mut admin = instance.admin_client().await.unwrap();
    let mut heartbeats = instance.watch().await.unwrap();
    let deadline = Instant::now() + WAIT_TIMEOUT;
    while admin.query_first::<u8, _>(query).await.unwrap().is_none() {
        assert!(Instant::now() < deadline, "no row from {query}");
        heartbeats.next().await.unwrap();
    }
}

async fn wait_for_replication(
    cluster: &Cluster,
    what: &str,
    wanted: impl Fn(&ReplicationStatus) -> bool,
) -> ReplicationStatus {
    let server =
        cluster.wait_for_server(1, what, |it| it.replication.as_ref().is_some_and(&wanted));
    server.await.replication.unwrap()
}

const REPORT: &str = "BEGIN; SELECT id FROM shop.t";
const MIGRATION: &str = "ALTER TABLE shop.t FORCE";
const APPLIER_IN_STATEMENT: &str = "SELECT 1 FROM performance_schema.metadata_locks \
     JOIN performance_schema.threads ON thread_id=owner_thread_id \
     WHERE object_type='GLOBAL' AND name='thread/sql/replica_worker'";

/// Connects a replica to instance 0 through a link that stalls after 500 kB.
async fn limit_transfer(cluster: &Cluster, replica: usize) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let source = ("127.0.0.1", cluster.instances[0].mysql_port);
    tokio::spawn(async move {
        let (mut from_replica, mut to_replica) = listener.accept().await.unwrap().0.into_split();
        drop(listener);
        let (from_source, mut to_source) = TcpStream::connect(source).await.unwrap().into_split();
        let mut from_source = from_source.take(500_000);
        tokio::join!(
            copy(&mut from_replica, &mut to_source),
            copy(&mut from_source, &mut to_replica)
        )
    });
    let change = format!(
        "STOP REPLICA IO_THREAD; CHANGE REPLICATION SOURCE TO SOURCE_PORT={port}; \
         START REPLICA IO_THREAD"
    );
    run_as_admin(cluster, replica, &change).await;
}

async fn follow_with_acks(cluster: &Cluster, source: MysqlEndpoint) -> Command {
    Command::Follow {
        source,
        within: cluster.server(1).await.executed,
        acknowledge: true,
        defer_applier: false,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failover_with_a_half_received_transaction_kills_no_replica() {
    let cluster = cluster_with_table(3).await;
    for replica in [1, 2] {
        limit_transfer(&cluster, replica).await;
    }
    let mut client = cluster.app(0).await;
    let update = "UPDATE t SET v=REPEAT('x', 100000)";
    let update = tokio::spawn(async move { client.query_drop(update).await });
    for replica in [1, 2] {
        wait_for_row(&cluster, replica, APPLIER_IN_STATEMENT).await;
    }
    cluster.kill_mysqld(0).await;
    update.await.unwrap().unwrap_err();
    cluster.increment_epoch();
    for replica in [1, 2] {
        cluster.execute(replica, Command::Fence).await;
    }
    // Both lists change, and the replica connects before its source enables semi-sync.
    let follow = follow_with_acks(&cluster, cluster.endpoint(1).await).await;
    cluster.execute_with_peers(2, &[1], follow.clone()).await;
    let dump_threads = "SELECT processlist_id FROM performance_schema.threads \
                        WHERE processlist_command LIKE 'Binlog Dump%'";
    wait_for_row(&cluster, 1, &format!("SELECT 1 FROM ({dump_threads}) d")).await;
    let mut admin = session_after(&cluster, "DO 1").await;
    let connected: Vec<u64> = admin.rows(dump_threads).await;
    let until = cluster.server(1).await.executed;
    cluster
        .execute_with_peers(1, &[2], Command::Promote { until, k: 1 })
        .await;
    assert_eq!(
        cluster.server(1).await.unlocked_peers,
        Some(cluster.peer_names(&[2]))
    );
    cluster.execute_with_peers(2, &[1], follow).await;
    cluster
        .execute_with_peers(1, &[2], Command::Open { k: 1 })
        .await;
    let delete = admin.query_drop("DELETE FROM shop.t WHERE v IS NULL");
    tokio::time::timeout(WAIT_TIMEOUT, delete)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(admin.affected_rows(), 8);
    assert_eq!(admin.rows::<u64>(dump_threads).await, connected);
    wait_until_applied(&cluster, 2, 1).await;
    assert_eq!(cluster.server(1).await.semi_sync.no_tx, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn promotion_does_not_apply_the_queued_part_of_a_half_received_transaction() {
    let cluster = cluster_with_table(2).await;
    limit_transfer(&cluster, 1).await;
    // The lock stands in for a queue that takes long to apply.
    let lock = "BEGIN; SELECT id FROM shop.t WHERE id=2 FOR SHARE";
    let mut reader = session_after(&cluster, lock).await;
    let mut client = cluster.app(0).await;
    let update = "UPDATE t SET v=REPEAT('x', 100000)";
    let update = tokio::spawn(async move { client.query_drop(update).await });
    let waiting = "SELECT 1 FROM performance_schema.data_lock_waits";
    wait_for_row(&cluster, 1, waiting).await;
    cluster.kill_mysqld(0).await;
    update.await.unwrap().unwrap_err();
    cluster.increment_epoch();
    cluster.execute(1, Command::Fence).await;
    let until = cluster.server(1).await.executed;
    cluster.execute(1, Command::Promote { until, k: 0 }).await;
    let changed: u32 = reader.value("SELECT COUNT(v) FROM shop.t FOR SHARE").await;
    assert_eq!(changed, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledgements_end_if_the_source_has_another_uuid() {
    let cluster = cluster_with_table(2).await;
    let source = MysqlEndpoint {
        uuid: "11111111-1111-1111-1111-111111111111".parse().unwrap(),
        ..cluster.endpoint(0).await
    };
    let outcome = cluster
        .send(1, follow_with_acks(&cluster, source).await)
        .await
        .outcome;
    assert!(
        matches!(outcome, CommandOutcome::Failed { .. }),
        "{outcome:?}"
    );
    let status = cluster.server(1).await.replication.unwrap();
    assert_eq!(
        (status.receiver, status.semi_sync_enabled),
        (ReceiverState::No, false)
    );
    let follow = follow_with_acks(&cluster, cluster.endpoint(0).await).await;
    cluster.execute(1, follow).await;
    assert!(
        cluster
            .server(1)
            .await
            .replication
            .unwrap()
            .semi_sync_active
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn account_change_waits_for_a_busy_applier() {
    let cluster = cluster_with_table(2).await;
    let mut reader = cluster.app(1).await;
    let mut report = session_after(&cluster, REPORT).await;
    run_as_admin(&cluster, 0, MIGRATION).await;
    wait_for_row(&cluster, 1, APPLIER_IN_STATEMENT).await;
    cluster.execute_without_peers(1, Command::Peers).await;
    assert_eq!(
        cluster.server(1).await.unlocked_peers,
        Some(cluster.peer_names(&[0]))
    );
    reader.ping().await.unwrap();
    report.run("COMMIT").await;
    cluster
        .wait_for_server(1, "the new list", |server| {
            assert!(server.read_only);
            server.unlocked_peers == Some(Vec::new()) && !server.offline
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_statement_that_starts_during_an_account_change_is_restarted() {
    let cluster = cluster_with_table(2).await;
    let mut report = session_after(&cluster, REPORT).await;
    let mut delay = session_after(&cluster, "LOCK TABLES mysql.user READ").await;
    let migrate = async {
        wait_for_row(
            &cluster,
            1,
            "SELECT 1 FROM DUAL WHERE NOT @@super_read_only",
        )
        .await;
        run_as_admin(&cluster, 0, MIGRATION).await;
        wait_for_row(&cluster, 1, APPLIER_IN_STATEMENT).await;
        delay.run("UNLOCK TABLES").await;
    };
    tokio::join!(cluster.execute_without_peers(1, Command::Peers), migrate);
    assert!(report.value::<bool>("SELECT @@super_read_only").await);
    let server = cluster.server(1).await;
    assert_eq!(
        (server.offline, server.unlocked_peers),
        (false, Some(Vec::new()))
    );
    report.run("COMMIT").await;
    wait_until_applied(&cluster, 1, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_sessions_that_block_the_applier_are_ended() {
    let cluster = cluster_with_table(2).await;
    let mut report = session_after(&cluster, REPORT).await;
    let mut reader = session_after(&cluster, "DO 1").await;
    run_as_admin(&cluster, 0, MIGRATION).await;
    let status = wait_for_replication(&cluster, "a wait", |it| it.applier_waits.is_some()).await;
    assert!(!status.blocks_readers);
    let read = tokio::spawn(async move { reader.query_drop("SELECT id FROM shop.t").await });
    wait_for_replication(&cluster, "a queued reader", |it| it.blocks_readers).await;
    cluster.execute(1, Command::UnblockApplier).await;
    read.await.unwrap().unwrap();
    report.ping().await.unwrap_err();
    wait_until_applied(&cluster, 1, 0).await;

    let mut report = session_after(&cluster, REPORT).await;
    for (lock, state) in [
        ("LOCK TABLES shop.t READ", "Waiting for table metadata lock"),
        (
            "BEGIN; SELECT id FROM shop.t FOR SHARE",
            "Waiting for row lock",
        ),
    ] {
        let mut holder = session_after(&cluster, lock).await;
        run_as_admin(&cluster, 0, "UPDATE shop.t SET v=UUID()").await;
        wait_for_replication(&cluster, state, |it| {
            it.applier_waits.as_deref() == Some(state)
        })
        .await;
        cluster.execute(1, Command::UnblockApplier).await;
        wait_until_applied(&cluster, 1, 0).await;
        holder.ping().await.unwrap_err();
    }
    let mut holder = session_after(&cluster, "DO 1").await;
    let scan = tokio::spawn(async move { holder.query_drop("SELECT SLEEP(99) FROM shop.t").await });
    let sleeping = "SELECT 1 FROM performance_schema.threads WHERE processlist_state='User sleep'";
    wait_for_row(&cluster, 1, sleeping).await;
    run_as_admin(&cluster, 0, "FLUSH TABLES").await;
    wait_for_replication(&cluster, "a flush", |it| it.applier_waits.is_some()).await;
    cluster.execute(1, Command::UnblockApplier).await;
    wait_until_applied(&cluster, 1, 0).await;
    scan.await.unwrap().unwrap_err();

    let repairs = cluster.execute(1, Command::UnblockApplier).await.repairs;
    let reasons: Vec<_> = repairs.iter().map(|it| it.reason.as_str()).collect();
    assert_eq!(reasons, ["ApplierUnblocked"; 4]);
    report.ping().await.unwrap();
    let outcome = cluster.send(0, Command::UnblockApplier).await.outcome;
    assert_refused(&outcome);
}

#[tokio::test(flavor = "multi_thread")]
async fn lag_grows_despite_a_future_timestamp_and_a_stopped_receiver() {
    let cluster = cluster_with_table(2).await;
    let mut holder = session_after(&cluster, "LOCK TABLES shop.t READ").await;
    let write = "SET TIMESTAMP=UNIX_TIMESTAMP()+3600; UPDATE shop.t SET v=1";
    run_as_admin(&cluster, 0, write).await;
    wait_for_replication(&cluster, "lag", |it| it.lag_seconds >= Some(2)).await;
    cluster.execute(1, Command::Fence).await;
    wait_for_replication(&cluster, "more lag", |it| it.lag_seconds >= Some(3)).await;
    holder.run("UNLOCK TABLES").await;
    wait_for_replication(&cluster, "no lag", |it| it.lag_seconds <= Some(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_and_former_primaries_keep_their_logs_small() {
    let cluster = cluster_with_table(2).await;
    let mut admin = session_after(&cluster, "FLUSH STATUS").await;
    let relay_log: u64 = admin.value("SELECT @@max_relay_log_size").await;
    assert_eq!(relay_log, 16 << 20);
    cluster.publish_topology(0, 1, &[1]).await;
    let files = async || {
        [
            cluster.query_server(0).await.binlog_end.file,
            cluster.query_server(1).await.binlog_end.file,
        ]
    };
    let before = files().await;
    run_as_admin(&cluster, 0, "UPDATE shop.t SET v=REPEAT('x', 2200000)").await;
    wait_until_applied(&cluster, 1, 0).await;
    assert_eq!(files().await, before, "the primary lacks the no-op GTID");
    let gtids = cluster.server(1).await.no_op_gtids;
    cluster
        .send(
            0,
            Command::CommitEmpty {
                gtids: gtids.clone(),
            },
        )
        .await;
    let server = cluster
        .wait_for_server(1, "a rotation", |it| it.binlog_end.file > before[1])
        .await;
    assert_eq!(server.executed.only(server.uuid), gtids);
    assert_eq!(files().await, [before[0], before[1] + 1]);

    cluster.execute(0, freeze_command("1", 10_000)).await;
    wait_until_applied(&cluster, 1, 0).await;
    cluster.increment_epoch();
    cluster.promote(1, 1).await;
    cluster.attach(0, 1).await;
    cluster.publish_topology(1, 1, &[0]).await;
    cluster
        .wait_for_server(0, "a rotation", |it| it.binlog_end.file > before[0])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn donor_reports_a_running_clone() {
    let mut cluster = Cluster::start_empty(2).await;
    // By default, a donor waits five minutes for a lost recipient to resume.
    cluster.instances[0].append_to_my_cnf("loose_clone_donor_timeout_after_network_failure=0");
    cluster.bootstrap().await;
    assert!(!cluster.server(0).await.donating);
    cluster.instances[1].append_to_my_cnf("loose_clone_max_data_bandwidth=1");
    cluster.start_clone(1, 0).await;
    cluster
        .wait_for_server(0, "a clone", |it| it.donating)
        .await;
    cluster.instances.pop();
    cluster
        .wait_for_server(0, "its end", |it| !it.donating)
        .await;
}
