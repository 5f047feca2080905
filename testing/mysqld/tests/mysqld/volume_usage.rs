//! The explanation of a filling volume.

use mysql_async::{Conn, prelude::Queryable};
use wire::{AgentState, VOLUME_FILLING_WARNING, VolumeState};

use crate::tier::{Cluster, instance::Instance};

fn warning(state: &AgentState) -> Option<&str> {
    let mut warnings = state.warnings.iter();
    Some(
        &warnings
            .find(|it| it.reason == VOLUME_FILLING_WARNING)?
            .message,
    )
}

/// Waits until the warning names the connection, and follows its advice.
async fn kill_holder(cluster: &Cluster, holder: &Conn, kind: &str) {
    let advice = format!("KILL {}", holder.id());
    let names_holder = |state: &AgentState| warning(state).is_some_and(|it| it.contains(&advice));
    let state = cluster.wait_for_state(0, &advice, names_holder).await;
    let message = warning(&state).unwrap();
    println!("{message}");
    assert!(message.contains(&format!("It holds {kind} (")), "{message}");
    let mut admin = cluster.instances[0].admin_client().await.unwrap();
    admin.query_drop(advice).await.unwrap();
    let is_cleared = |state: &AgentState| warning(state).is_none();
    cluster.wait_for_state(0, "free space", is_cleared).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn warning_names_the_idle_session_that_holds_the_space() {
    let mut cluster = Cluster::start_empty(0).await;
    let mut instance = Instance::new(cluster.directory.path(), cluster.ca(), 0);
    instance.volume_bytes = Some(600 << 20);
    instance.append_to_my_cnf("innodb_max_undo_log_size=32M");
    instance.append_to_my_cnf("innodb_purge_rseg_truncate_frequency=1");
    instance.start();
    let is_empty = |state: &AgentState| state.volume == VolumeState::Empty;
    instance.wait_for_state("empty volume", is_empty).await;
    cluster.instances.push(instance);
    cluster.bootstrap().await;
    cluster.enable_writes(0, 0).await;
    let mut writer = cluster.instances[0].admin_client().await.unwrap();
    let schema = "SET sql_log_bin=0; CREATE DATABASE d; \
         CREATE TABLE d.t (id INT PRIMARY KEY, v VARBINARY(5000)); INSERT INTO d.t \
         WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<1000) \
         SELECT i, REPEAT('x', 5000) FROM n";
    writer.query_drop(schema).await.unwrap();

    let mut pooled = cluster.instances[0].admin_client().await.unwrap();
    let spill = "SELECT /*+ NO_MERGE(x) */ MAX(v) FROM (SELECT a.v FROM d.t a, d.t b) x";
    let error = pooled.query_drop(spill).await.unwrap_err();
    assert!(error.to_string().contains("is full"), "{error}");
    kill_holder(&cluster, &pooled, "temporary tables").await;

    let mut reader = cluster.instances[0].admin_client().await.unwrap();
    let snapshot = "START TRANSACTION WITH CONSISTENT SNAPSHOT";
    reader.query_drop(snapshot).await.unwrap();
    let undo_bytes = "SELECT SUM(file_size) FROM information_schema.innodb_tablespaces \
         WHERE space_type='Undo'";
    let initial: u64 = writer.query_first(undo_bytes).await.unwrap().unwrap();
    let target = initial + cluster.state(0).await.disk.free_bytes - (110 << 20);
    while writer.query_first(undo_bytes).await.unwrap() < Some(target) {
        let update = "UPDATE d.t SET v=REPEAT(RANDOM_BYTES(10), 500)";
        writer.query_drop(update).await.unwrap();
    }
    kill_holder(&cluster, &reader, "undo logs").await;
}
