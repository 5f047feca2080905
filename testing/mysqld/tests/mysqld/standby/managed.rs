//! Migration from a source that is set up like a managed one: the provider has accounts, routines
//! and a heartbeat, the Performance Schema is off, and only `read_only` stops the writes.

use mysql_async::{Conn, prelude::Queryable};
use wire::source::{Comparison, SeedMethod, SourceLink, SourceState, Writers};

use super::compare::{assert_equal, compare, mirror_test_accounts};
use crate::tier::source::{Release, Source};
use crate::tier::{Cluster, sql::Sql, wait::wait_until};

const SETUP: &str = "REVOKE BACKUP_ADMIN, RELOAD ON *.* FROM copier; GRANT PROCESS ON *.* TO copier;
    CREATE USER rdsadmin@localhost; GRANT ALL ON *.* TO rdsadmin@localhost; CREATE USER cloudsqlreplica;
    CREATE DEFINER=rdsadmin@localhost PROCEDURE mysql.rds_kill(id BIGINT) KILL id;
    CREATE DEFINER=rdsadmin@localhost FUNCTION mysql.rds_version() RETURNS INT NO SQL RETURN 1;
    CREATE TABLE mysql.heartbeat (id INT PRIMARY KEY, n BIGINT); INSERT INTO mysql.heartbeat VALUES (1, 0);
    CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, f FLOAT, j JSON);
    INSERT INTO d.t VALUES (1, 35.681236, '[1.5]'), (2, NULL, NULL); CREATE VIEW d.v AS TABLE d.t;
    CREATE USER web; GRANT ALL ON d.* TO web; GRANT EXECUTE ON PROCEDURE mysql.rds_kill TO web";

async fn start() -> (Source, Cluster) {
    let source = Source::start(Release::Default, &["--performance-schema=OFF"]).await;
    source.run(SETUP).await;
    let standby = Cluster::start_standby(&source, SeedMethod::Logical).await;
    (source, standby)
}

async fn log_in(source: &Source, user: &str) -> Conn {
    Conn::new(source.root_options().user(Some(user)))
        .await
        .unwrap()
}

/// Waits until the standby is caught up, and its message has `text` but not `resolved`.
async fn wait_for_writers(standby: &Cluster, text: &str, resolved: &str) {
    let is_named = |link: &SourceLink| {
        link.state == SourceState::CaughtUp
            && match link.writers.as_ref().expect("caught up without a check") {
                Writers::Possible { message } => {
                    message.contains(text) && !message.contains(resolved)
                }
                Writers::Nobody => false,
            }
    };
    standby.wait_for_source(text, is_named).await;
}

async fn wait_until_promotable(standby: &Cluster) {
    let is_stopped = |link: &SourceLink| {
        link.state == SourceState::CaughtUp && link.writers == Some(Writers::Nobody)
    };
    standby.wait_for_source("no writers", is_stopped).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_source_is_copied_and_compared_with_grants_on_provider_routines() {
    let (source, standby) = start().await;
    mirror_test_accounts(&source, &standby).await;
    assert_equal(&standby).await;
    let changes = "REVOKE EXECUTE ON PROCEDURE mysql.rds_kill FROM web;
        GRANT EXECUTE ON FUNCTION mysql.rds_version TO web; DELETE FROM d.t WHERE id=2";
    source.run(changes).await;
    standby.wait_until_applied_from(&source).await;
    assert_equal(&standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_comparison_that_skips_objects_is_incomplete() {
    let source = Source::start(Release::Default, &[]).await;
    let standby = Cluster::start_standby(&source, SeedMethod::Logical).await;
    mirror_test_accounts(&source, &standby).await;
    source.run("REVOKE TRIGGER ON *.* FROM copier").await;
    let message = compare(&standby).await;
    assert!(
        message.contains("is incomplete") && message.contains("TRIGGER"),
        "{message}"
    );
    let is_incomplete =
        |link: &SourceLink| matches!(link.comparison, Some(Comparison::Incomplete { .. }));
    standby.wait_for_source("Incomplete", is_incomplete).await;
    source.run("GRANT TRIGGER ON *.* TO copier").await;
    assert_equal(&standby).await;
}

async fn assert_writers_are_named(source: &Source, standby: &Cluster) {
    let accounts = "CREATE USER dba, batch; CREATE ROLE inner_role, outer_role;
        GRANT CONNECTION_ADMIN ON *.* TO inner_role; GRANT inner_role TO outer_role;
        GRANT outer_role TO dba; GRANT SUPER ON *.* TO batch; GRANT ALL ON d.* TO dba, batch;
        SET GLOBAL read_only=ON";
    source.run(accounts).await;
    let _provider = log_in(source, "rdsadmin").await;
    let mut web = log_in(source, "web").await;
    let mut batch = log_in(source, "batch").await;
    wait_for_writers(standby, "write: 'batch'@'%', 'dba'@'%'.", "rdsadmin").await;

    source
        .run("ALTER USER dba, batch ACCOUNT LOCK; REVOKE SUPER ON *.* FROM batch")
        .await;
    batch.run("INSERT INTO d.t (id) VALUES (3)").await;
    wait_for_writers(standby, "sessions can write: batch.", "'dba'").await;
    source.run(&format!("KILL {}", batch.id())).await;
    wait_until_promotable(standby).await;

    let programs = "GRANT CONNECTION_ADMIN ON *.* TO batch;
        CREATE DEFINER=batch PROCEDURE d.p() INSERT INTO d.t (id) VALUES (4);
        CREATE DEFINER=batch EVENT d.e ON SCHEDULE AT NOW() + INTERVAL 1 DAY DO CALL d.p()";
    source.run(programs).await;
    web.run("CALL d.p()").await;
    wait_for_writers(standby, "definer: event d.e, procedure d.p.", "sessions").await;
    source
        .run("REVOKE CONNECTION_ADMIN ON *.* FROM batch")
        .await;
    wait_until_promotable(standby).await;

    source
        .run("SET GLOBAL mandatory_roles='other, `outer_role`@`%`'")
        .await;
    wait_for_writers(standby, "write: 'copier'@'%', 'web'@'%'.", "rdsadmin").await;
    source.run("SET GLOBAL super_read_only=ON").await;
    wait_until_promotable(standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_can_write_despite_read_only_is_named_until_stopped() {
    let (source, standby) = start().await;
    assert_writers_are_named(&source, &standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writers_on_8_0_are_found_through_the_performance_schema() {
    let source = Source::start(Release::Mysql80, &[]).await;
    source
        .run(&format!("{SETUP}; REVOKE PROCESS ON *.* FROM copier"))
        .await;
    let standby = Cluster::start_standby(&source, SeedMethod::Logical).await;
    assert_writers_are_named(&source, &standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_read_only_waits_for_is_seen_without_the_performance_schema() {
    let (source, standby) = start().await;
    source
        .run("REVOKE PROCESS ON *.* FROM copier; SET GLOBAL read_only=ON")
        .await;
    wait_for_writers(&standby, "Grant PROCESS", "Accounts").await;
    source.run("GRANT PROCESS ON *.* TO copier").await;
    wait_until_promotable(&standby).await;

    source.run("SET GLOBAL read_only=OFF").await;
    let is_following = |link: &SourceLink| link.state == SourceState::Following;
    standby.wait_for_source("Following", is_following).await;
    let mut holder = source.root().await;
    holder.run("DO GET_LOCK('write', 0)").await;
    let mut statements = Vec::new();
    for (user, statement, state) in [
        (
            "web",
            "UPDATE d.t SET f=GET_LOCK('write', 600) WHERE id=2",
            "User lock",
        ),
        (
            "rdsadmin",
            "SET GLOBAL read_only=ON",
            "Waiting for global read lock",
        ),
    ] {
        let mut session = log_in(&source, user).await;
        statements.push(tokio::spawn(
            async move { session.query_drop(statement).await },
        ));
        let query =
            format!("SELECT COUNT(*) FROM information_schema.processlist WHERE state='{state}'");
        wait_until(state, async || source.select(&query).await != "0").await;
    }
    // Each sample has fewer than ten queries, and three samples would confirm a read-only source.
    let mut count_queries = async || holder.global_status("Com_select").await;
    let before = count_queries().await;
    wait_until("more samples", async || count_queries().await > before + 50).await;
    assert!(is_following(&standby.query_server(0).await.source.unwrap()));
    holder.disconnect().await.unwrap();
    for statement in statements {
        statement.await.unwrap().unwrap();
    }
    wait_until_promotable(&standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_heartbeat_does_not_prevent_the_promotion() {
    let (source, standby) = start().await;
    let heartbeat = "CREATE DEFINER=rdsadmin@localhost PROCEDURE mysql.beat() LOOP
          SET binlog_format=ROW; UPDATE mysql.heartbeat SET n=n+1; SET binlog_format=STATEMENT;
          INSERT INTO mysql.heartbeat(id, n) VALUES (1, 0) ON DUPLICATE KEY UPDATE n=n+1;
          DO SLEEP(0.3);
        END LOOP";
    source.run(heartbeat).await;
    let mut provider = log_in(&source, "rdsadmin").await;
    let beating = tokio::spawn(async move { provider.query_drop("CALL mysql.beat()").await });
    source.run("SET GLOBAL read_only=ON").await;
    wait_until_promotable(&standby).await;
    standby.set_standby(false);
    standby.enable_writes(0, 0).await;
    assert!(!beating.is_finished(), "{:?}", beating.await);
}
