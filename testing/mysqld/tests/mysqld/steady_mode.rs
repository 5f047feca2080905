//! An agent in steady mode queries little, and still reports every change.

use std::time::Instant;

use mysql_async::Conn;
use wire::{Command, MysqldState, ReceiverState, ServerState};

use crate::tier::{Cluster, WAIT_TIMEOUT, instance::WatchStream, sql::Sql};

/// The number of full observations and of probes so far.
async fn count_polls(admin: &mut Conn) -> (u64, u64) {
    let query = "SELECT SUM(IF(digest_text LIKE 'SHOW GLOBAL STATUS%', count_star, 0)), \
         SUM(IF(digest_text LIKE 'SELECT `CONCAT_WS`%', count_star, 0)) \
         FROM performance_schema.events_statements_summary_by_digest";
    admin.value(query).await
}

/// Waits for three consecutive probes without a full observation.
async fn wait_until_idle(cluster: &Cluster, ordinal: usize) -> (WatchStream, Conn) {
    let instance = &cluster.instances[ordinal];
    let mut admin = instance.admin_client().await.unwrap();
    let mut stream = instance.watch().await.unwrap();
    let deadline = Instant::now() + WAIT_TIMEOUT;
    let mut start = count_polls(&mut admin).await;
    loop {
        stream.next().await.unwrap();
        let now = count_polls(&mut admin).await;
        assert!(Instant::now() < deadline, "not idle: {now:?}");
        if now.0 != start.0 {
            start = now;
        } else if now.1 >= start.1 + 3 {
            return (stream, admin);
        }
    }
}

/// Waits on an open stream, whose changes may be coalesced.
async fn wait_for_frame(stream: &mut WatchStream, wanted: impl Fn(&ServerState) -> bool) {
    let deadline = Instant::now() + WAIT_TIMEOUT;
    loop {
        let state = stream.next().await.unwrap().state;
        if let Some(MysqldState::Running { server }) = state.as_ref().map(|state| &state.mysqld)
            && wanted(server)
        {
            return;
        }
        assert!(Instant::now() < deadline, "last frame: {state:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_agents_only_probe_and_still_stream_changes() {
    let cluster = Cluster::start_writable(2).await;
    cluster.execute(1, Command::ServeReads).await;
    let (mut replica, _) = wait_until_idle(&cluster, 1).await;
    let (mut primary, mut admin) = wait_until_idle(&cluster, 0).await;

    let create = "CREATE TABLE shop.w (id BIGINT PRIMARY KEY)";
    admin.run(create).await;
    let executed: String = admin.value("SELECT @@global.gtid_executed").await;
    let executed: gtid::GtidSet = executed.parse().unwrap();
    for stream in [&mut primary, &mut replica] {
        wait_for_frame(stream, |server| server.executed == executed).await;
    }

    let (mut primary, mut admin) = wait_until_idle(&cluster, 0).await;
    let disable = "SET GLOBAL rpl_semi_sync_source_enabled=OFF";
    admin.run(disable).await;
    wait_for_frame(&mut primary, |server| !server.semi_sync.enabled).await;
    let epoch = cluster.record_version().epoch;
    cluster
        .wait_for_state(0, "a non-strict epoch", |state| state.not_strict == [epoch])
        .await;

    let (mut replica, _) = wait_until_idle(&cluster, 1).await;
    cluster.kill_mysqld(0).await;
    wait_for_frame(&mut replica, |server| {
        let replication = server.replication.as_ref();
        replication.is_some_and(|it| it.receiver == ReceiverState::Connecting)
    })
    .await;
}
