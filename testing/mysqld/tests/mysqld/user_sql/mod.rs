//! The SQL of applications and administrators does not break the agent.

mod accounts;
pub(crate) mod app_logins;
mod app_password;
mod app_tightened;
mod declared;
mod events;
mod missing_keys;
mod one_time_events;

use mysql_async::{Conn, OptsBuilder, prelude::Queryable};
use wire::{AgentState, Command, ServerState};

use crate::tier::wait::{wait_for_rows, wait_for_warning};
use crate::tier::{
    Cluster, commands::freeze_command, instance::Instance, sql::Sql, state::exit_of,
};

async fn login(instance: &Instance, user: &str, password: &str) -> mysql_async::Result<Conn> {
    let socket = instance.path("run/mysqld.sock");
    let options = OptsBuilder::default().socket(Some(socket.to_string_lossy()));
    Conn::new(options.user(Some(user)).pass(Some(password))).await
}

/// Logs in like `katazuke agent mysql --admin`.
async fn admin(cluster: &Cluster, ordinal: usize) -> Conn {
    let instance = &cluster.instances[ordinal];
    let password = std::fs::read_to_string(instance.path("run/administrator")).unwrap();
    login(instance, "katazuke_admin", &password).await.unwrap()
}

/// Sums a column of the statement statistics, for the statements that match a `LIKE` pattern.
async fn statement_total(session: &mut Conn, column: &str, pattern: &str) -> u64 {
    let query = format!(
        "SELECT COALESCE(SUM({column}), 0) FROM performance_schema.events_statements_summary_by_digest \
         WHERE digest_text LIKE '{pattern}'"
    );
    session.value(query).await
}

/// Also asserts that the replica has no errant transactions.
async fn wait_for_replica(cluster: &Cluster, replica: usize, primary: usize) {
    let query = "SELECT @@global.gtid_executed";
    let mut session = admin(cluster, primary).await;
    let mut executed = async || -> gtid::GtidSet {
        let text: String = session.value(query).await;
        text.parse().unwrap()
    };
    let written = executed().await;
    let server = cluster.wait_for_executed(replica, &written).await;
    assert_eq!(server.executed.subtract(&executed().await).to_string(), "");
}

async fn switch_over(cluster: &Cluster, old: usize, new: usize) {
    cluster.increment_epoch();
    cluster.execute(old, freeze_command("s1", 3000)).await;
    wait_for_replica(cluster, new, old).await;
    cluster.promote(new, 1).await;
    cluster.attach(old, new).await;
    cluster.enable_writes(new, 1).await;
}

/// The former primary applies the statement while its source-side semi-sync is still enabled.
#[tokio::test(flavor = "multi_thread")]
async fn account_statement_right_after_a_switchover_does_not_block_the_former_primary() {
    let cluster = Cluster::start_writable(2).await;
    switch_over(&cluster, 0, 1).await;
    admin(&cluster, 1).await.run("CREATE USER early").await;
    wait_for_replica(&cluster, 0, 1).await;
    let created = "SELECT user FROM mysql.user WHERE user = 'early'";
    wait_for_rows(&mut admin(&cluster, 0).await, created, &["early"]).await;
}

/// A kill would leave the applier's transaction prepared, which fails the next MySQL upgrade.
#[tokio::test(flavor = "multi_thread")]
async fn former_primary_shuts_down_cleanly_right_after_a_switchover() {
    let cluster = Cluster::start_writable(2).await;
    switch_over(&cluster, 0, 1).await;
    admin(&cluster, 1).await.run("CREATE DATABASE early").await;
    let written = cluster.query_server(1).await.executed;
    // The commit waits for acknowledgements, unless semi-sync has been disabled by now.
    let is_applying =
        |it: &ServerState| it.executed.union(&it.last_binlog_gtids).contains(&written);
    cluster.wait_for_server(0, "the commit", is_applying).await;
    assert_eq!(exit_of(&cluster.stop(0).await).code, Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn system_accounts_connect_when_applications_use_all_connections() {
    let cluster = Cluster::start_writable_with(2, &["max_connections=40"]).await;
    let mut first = admin(&cluster, 0).await;
    first.run("CREATE USER a, b").await;
    cluster.execute(1, Command::Fence).await;
    let dump_threads = "SELECT id FROM information_schema.processlist WHERE user='kz_shop-1'";
    wait_for_rows(&mut first, dump_threads, &[]).await;
    let mut pool = Vec::new();
    let mut administrators = Vec::new();
    for _ in 0..3 {
        for user in ["a", "b"].repeat(25) {
            pool.extend(login(&cluster.instances[0], user, "").await);
        }
        wait_for_warning(&cluster, 0, "ConnectionsExhausted").await;
        administrators.push(admin(&cluster, 0).await);
    }
    assert!(pool.len() < 40, "applications took the reserve");
    let agent = "SELECT id FROM information_schema.processlist WHERE user='katazuke_agent'";
    let polling: u64 = first.value(format!("{agent} ORDER BY id")).await;
    first.run(format!("KILL {polling}")).await;
    cluster.attach(1, 0).await;
    first.run("CREATE TABLE shop.t (id INT PRIMARY KEY)").await;
    let reconnected = format!("SELECT EXISTS({agent} AND id > {})", administrators[2].id());
    wait_for_rows(&mut first, &reconnected, &["1"]).await;
    for mut session in pool {
        session.ping().await.unwrap();
    }
    let limits = "SELECT CONCAT(@@global.max_connections, ' ', @@global.max_user_connections)";
    wait_for_rows(&mut first, limits, &["40 24"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_with_extra_channels_are_promoted_and_repointed() {
    let cluster = Cluster::start_writable(3).await;
    let add_channel = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT={}, \
         SOURCE_USER='nobody' FOR CHANNEL 'extra'; START REPLICA FOR CHANNEL 'extra'",
        cluster.instances[0].mysql_port
    );
    for ordinal in [1, 2] {
        admin(&cluster, ordinal).await.run(&add_channel).await;
    }
    switch_over(&cluster, 0, 1).await;
    cluster.attach(2, 1).await;
    admin(&cluster, 1).await.run("CREATE DATABASE later").await;
    wait_for_replica(&cluster, 2, 1).await;
    let receivers = "SELECT CONCAT(channel_name, ':', service_state) \
         FROM performance_schema.replication_connection_status ORDER BY channel_name";
    wait_for_rows(
        &mut admin(&cluster, 2).await,
        receivers,
        &[":ON", "extra:OFF"],
    )
    .await;
    let warning = wait_for_warning(&cluster, 2, "ExtraReplicationChannels").await;
    assert!(warning.contains(": extra. "), "{warning}");
}

#[tokio::test(flavor = "multi_thread")]
async fn names_cascading_foreign_keys_that_replicas_apply_differently() {
    let cluster = Cluster::start_writable_with(1, &["loose_innodb_native_foreign_keys=OFF"]).await;
    let mut session = admin(&cluster, 0).await;
    let tables = "USE shop; CREATE TABLE parent (a INT PRIMARY KEY); CREATE TABLE child (a INT, \
         FOREIGN KEY (a) REFERENCES parent (a) ON DELETE CASCADE)";
    session.run(tables).await;
    // The same scan raises this warning last.
    wait_for_warning(&cluster, 0, "TablesWithoutPrimaryKey").await;
    let warnings = cluster.state(0).await.warnings;
    let warning = warnings.iter().find(|it| it.reason == "UnsafeForeignKeys");
    let version: String = session.value("SELECT @@version").await;
    assert_eq!(
        warning.map(|it| it.message.contains(": shop.child. ")),
        version.starts_with("9.").then_some(true)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn names_keyless_and_memory_tables_without_opening_them() {
    let cluster = Cluster::start_writable(1).await;
    let mut session = admin(&cluster, 0).await;
    let tables = "USE shop; CREATE TABLE cache (a INT PRIMARY KEY) ENGINE=MEMORY; \
         CREATE TABLE plain (a INT); CREATE TABLE nullable (a INT UNIQUE); \
         CREATE TABLE keyed (a INT NOT NULL UNIQUE); CREATE VIEW v AS SELECT 1; \
         SET sql_generate_invisible_primary_key=ON; CREATE TABLE hidden (a INT); FLUSH TABLES";
    session.run(tables).await;
    let names_tables = |state: &AgentState| {
        let named = |names| state.warnings.iter().any(|w| w.message.contains(names));
        named("no primary key: shop.nullable, shop.plain. ") && named("engine: shop.cache. ")
    };
    cluster
        .wait_for_state(0, "both warnings", names_tables)
        .await;
    let open: Vec<mysql_async::Row> = session.rows("SHOW OPEN TABLES FROM shop").await;
    assert_eq!(open, []);
    session.run("DROP TABLE cache, plain, nullable").await;
    let is_clear = |state: &AgentState| !state.warnings.iter().any(|w| w.reason.contains("Tables"));
    cluster.wait_for_state(0, "no warnings", is_clear).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn catch_up_reports_changed_rows_and_ends_when_replication_resumes() {
    let cluster = Cluster::start_writable(2).await;
    let mut primary = admin(&cluster, 0).await;
    let mut replica = admin(&cluster, 1).await;
    let table = "CREATE TABLE shop.t (id INT PRIMARY KEY); INSERT INTO shop.t VALUES (1), (2), (3)";
    primary.run(table).await;
    wait_for_replica(&cluster, 1, 0).await;
    // The agent does not kill sessions with a replication user's name, so the applier stays blocked.
    let reader = "CREATE USER 'kz_test-0'@localhost; GRANT ALL ON *.* TO 'kz_test-0'@localhost";
    primary.run(reader).await;
    wait_for_replica(&cluster, 1, 0).await;
    let mut reader = login(&cluster.instances[1], "kz_test-0", "").await.unwrap();
    reader
        .run("BEGIN; SELECT * FROM shop.t WHERE id=3 FOR SHARE")
        .await;
    primary.run("DELETE FROM shop.t").await;
    let waits = "SELECT COUNT(*) FROM performance_schema.data_lock_waits";
    wait_for_rows(&mut replica, waits, &["1"]).await;
    cluster.execute(1, Command::Fence).await;
    cluster.start_job(1, Command::CatchUp).await;
    let stage = "1 transaction to apply, 2 rows changed in the current one";
    let has_stage = |state: &AgentState| state.job.as_ref().is_some_and(|job| job.stage == stage);
    cluster.wait_for_state(1, stage, has_stage).await;
    cluster.attach(1, 0).await;
    let state = cluster.wait_for_job_end(1).await;
    assert_eq!(state.job_failure, None);
    wait_for_rows(&mut reader, waits, &["1"]).await;
}
