//! Restarting an applier that a transient error has stopped.

use katazuke_core::observed::{ReplicationError, ReplicationErrorKind};
use wire::ServerState;

use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::{Cluster, wait::wait_until_applied};

async fn stop_applier_with_locking_read(cluster: &Cluster) {
    let mut reader = cluster.admin(1).await;
    reader
        .run_verbatim("BEGIN; SELECT * FROM d.t FOR SHARE")
        .await;
    run_as_admin(cluster, 0, "UPDATE d.t SET n = n + 1").await;
    let error = |server: &ServerState| {
        server
            .replication
            .clone()
            .filter(|it| !it.applier)?
            .applier_error
    };
    let server = cluster
        .wait_for_server(1, "a stopped applier", |it| error(it).is_some())
        .await;
    let ReplicationError { kind, text } = ReplicationError::parse(&error(&server).unwrap());
    assert_eq!(kind, ReplicationErrorKind::Transient, "{text}");
    reader.run("ROLLBACK").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn follow_and_catch_up_restart_the_applier_after_a_lock_wait_timeout() {
    let settings = [
        "innodb_lock_wait_timeout=1",
        "replica_transaction_retries=1",
    ];
    let cluster = Cluster::start_writable_with(2, &settings).await;
    let schema = "CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, n INT); \
         INSERT INTO d.t VALUES (1, 1)";
    run_as_admin(&cluster, 0, schema).await;
    wait_until_applied(&cluster, 1, 0).await;

    stop_applier_with_locking_read(&cluster).await;
    cluster.start_replication(1, 0).await;
    wait_until_applied(&cluster, 1, 0).await;

    stop_applier_with_locking_read(&cluster).await;
    cluster.increment_epoch();
    cluster.promote(1, 0).await;
    let written = cluster.query_server(0).await.executed;
    assert_eq!(cluster.query_server(1).await.executed, written);
}
