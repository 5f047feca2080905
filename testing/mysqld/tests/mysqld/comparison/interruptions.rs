//! The comparison gives way to other work, and continues afterward.

use wire::comparison::{Settings, State};

use super::{CONTINUOUS, OFF, WEEKLY, numbers, restart_primary, run, start_cluster, switch_to};
use crate::tier::wait::{wait_until, wait_until_applied};
use crate::tier::{Cluster, sql::Sql};

/// Waits until a session has or wants a lock to read `table`, and meets `condition`.
async fn wait_for_reader(cluster: &Cluster, ordinal: usize, table: &str, condition: &str) {
    let query = format!(
        "SELECT 1 FROM performance_schema.metadata_locks JOIN performance_schema.threads \
         ON thread_id=owner_thread_id WHERE object_name='{table}' AND lock_type='SHARED_READ' \
         AND {condition}"
    );
    let mut session = cluster.admin(ordinal).await;
    let is_read = async || !session.rows::<u8>(&query).await.is_empty();
    wait_until(&format!("a reader of {table}"), is_read).await;
}

async fn wait_for_log(cluster: &Cluster, ordinal: usize, text: &str, count: usize) {
    let is_logged = |_: &State| cluster.instances[ordinal].log().matches(text).count() >= count;
    cluster.wait_for_comparison(ordinal, text, is_logged).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gives_way_to_ddl_and_to_an_applier_and_stops_when_turned_off() {
    const HASHING: &str = "processlist_info LIKE '%SUM(%'";
    let cluster = start_cluster(2).await;
    // Without a key, one statement reads the table. An instant column takes no time to write.
    let script = format!(
        "CREATE DATABASE z; CREATE TABLE z.gate (n INT); CREATE TABLE big SELECT n FROM {}; \
         ALTER TABLE big ADD pad VARBINARY(60000) DEFAULT '{}'",
        numbers(200),
        "x".repeat(30_000)
    );
    run(&cluster, 0, &script).await;
    wait_until_applied(&cluster, 1, 0).await;
    let mut gate = cluster.admin(1).await;
    gate.run("LOCK TABLES z.gate READ").await;
    cluster.configure_comparison(CONTINUOUS).await;

    wait_for_reader(&cluster, 0, "big", HASHING).await;
    run(
        &cluster,
        0,
        "INSERT INTO z.gate VALUES (1); ALTER TABLE big COMMENT ''",
    )
    .await;
    wait_for_log(&cluster, 0, "gave way", 1).await;
    wait_for_reader(&cluster, 0, "big", HASHING).await;
    wait_for_reader(&cluster, 1, "big", HASHING).await;
    gate.disconnect().await.unwrap();
    wait_for_log(&cluster, 0, "gave way", 2).await;

    wait_for_reader(&cluster, 0, "big", HASHING).await;
    switch_to(&cluster, 1).await;
    wait_for_reader(
        &cluster,
        1,
        "big",
        &format!("{HASHING} AND processlist_user='katazuke_agent'"),
    )
    .await;
    cluster.configure_comparison(OFF).await;
    cluster
        .wait_for_comparison(1, "no comparison", |it| *it == State::default())
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn continues_after_a_restart_and_a_switchover() {
    const WAITING: &str = "lock_status='PENDING'";
    let mut cluster = start_cluster(2).await;
    let create = |name| {
        format!(
            "CREATE DATABASE {name}; CREATE TABLE {name}.{name} (n INT PRIMARY KEY) SELECT n FROM {}",
            numbers(1)
        )
    };
    run(&cluster, 0, &["a", "b", "c"].map(create).join(";")).await;
    let mut started = None;
    for (done, next) in [("a", "b"), ("b", "c")] {
        let mut lock = cluster.admin(0).await;
        lock.run(format!("LOCK TABLES {next}.{next} WRITE")).await;
        cluster
            .configure_comparison(Settings {
                load_percent: 50,
                ..CONTINUOUS
            })
            .await;
        wait_for_reader(&cluster, 0, next, WAITING).await;
        cluster.configure_comparison(WEEKLY).await;
        started = started.or(cluster
            .state(0)
            .await
            .comparison
            .unwrap()
            .running_since_seconds);
        // Reading this table again would count fewer rows.
        run(&cluster, 0, &format!("DELETE FROM {done}.{done}")).await;
        cluster.begin_transition(0).await;
        wait_for_log(
            &cluster,
            0,
            "suspended the comparison",
            1 + usize::from(done == "b"),
        )
        .await;
        lock.disconnect().await.unwrap();
        if done == "a" {
            restart_primary(&mut cluster, 0).await;
            cluster.publish_topology(0, 1, &[1]).await;
        }
    }
    switch_to(&cluster, 1).await;
    let state = cluster
        .wait_for_comparison(1, "the result", |it| it.last.is_some())
        .await;
    let last = state.last.unwrap();
    assert_eq!(
        (
            Some(last.started_at_seconds),
            last.tables,
            last.rows,
            last.equal.len()
        ),
        (started, 3, 3000, 2)
    );
}
