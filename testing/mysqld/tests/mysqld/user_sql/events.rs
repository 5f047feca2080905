//! Scheduled events follow the primary.

use wire::Command;

use super::{admin, statement_total, switch_over, wait_for_replica};
use crate::tier::wait::{wait_for_rows, wait_for_warning, wait_until};
use crate::tier::{Cluster, commands::freeze_command, sql::Sql};

const ENABLED_EVENTS: &str = "SELECT CONCAT_WS(' ', event_name, definer, character_set_client) \
     FROM information_schema.events WHERE status='ENABLED' ORDER BY event_name";

#[tokio::test(flavor = "multi_thread")]
async fn enabled_events_follow_switchover_and_failover() {
    let cluster = Cluster::start_writable_with(2, &["terminology_use_previous=BEFORE_8_2_0"]).await;
    let mut app = cluster.app(0).await;
    let events = "CREATE TABLE runs (id SERIAL, server CHAR(36)); \
         CREATE EVENT `it's ``é` ON SCHEDULE EVERY 1 SECOND \
         DO INSERT INTO runs (server) VALUES (@@server_uuid); \
         CREATE EVENT paused ON SCHEDULE EVERY 1 SECOND DISABLE DO DROP TABLE runs; \
         SET NAMES latin1; CREATE EVENT legacy ON SCHEDULE EVERY 1 DAY DO DO 1";
    app.run(events).await;
    let expected = ["it's `é app@% utf8mb4", "legacy app@% latin1"];
    let has_run = "SELECT EXISTS(SELECT 1 FROM shop.runs WHERE server=@@server_uuid)";

    switch_over(&cluster, 0, 1).await;
    let mut session = admin(&cluster, 1).await;
    wait_for_rows(&mut session, ENABLED_EVENTS, &expected).await;
    wait_for_rows(&mut session, has_run, &["1"]).await;
    session
        .run("DELETE FROM shop.runs; ALTER EVENT shop.legacy DISABLE")
        .await;
    let recorded = "SELECT enabled FROM mysql.katazuke_events WHERE event_name='legacy'";
    wait_for_rows(&mut session, recorded, &["0"]).await;
    // The lock keeps the agent from recording the last event.
    let mut blocker = admin(&cluster, 1).await;
    blocker.run("LOCK TABLES mysql.katazuke_events READ").await;
    session
        .run("CREATE EVENT shop.late ON SCHEDULE EVERY 1 DAY DO DO 1")
        .await;
    wait_for_replica(&cluster, 0, 1).await;

    cluster.kill_mysqld(1).await;
    cluster.increment_epoch();
    cluster.promote(0, 0).await;
    cluster.enable_writes(0, 0).await;
    let warning = wait_for_warning(&cluster, 0, "ScheduledEventsNotEnabled").await;
    assert!(warning.contains(": shop.late. "), "{warning}");
    let mut session = admin(&cluster, 0).await;
    wait_for_rows(&mut session, ENABLED_EVENTS, &expected[..1]).await;
    wait_for_rows(&mut session, has_run, &["1"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_event_that_the_application_can_alter_stays_disabled() {
    let cluster = Cluster::start_writable(2).await;
    let mut session = admin(&cluster, 0).await;
    let events = "CREATE EVENT shop.exposed ON SCHEDULE EVERY 1 DAY DO DO 1; \
         CREATE DATABASE ops; CREATE EVENT ops.cleanup ON SCHEDULE EVERY 1 DAY DO DO 1";
    session.run(events).await;
    let has_table =
        "SELECT COUNT(*) FROM information_schema.tables WHERE table_name='katazuke_events'";
    wait_for_rows(&mut session, has_table, &["1"]).await;
    let recorded = "SELECT COUNT(*) FROM mysql.katazuke_events";
    wait_for_rows(&mut session, recorded, &["2"]).await;

    switch_over(&cluster, 0, 1).await;
    let warning = wait_for_warning(&cluster, 1, "ScheduledEventsNotEnabled").await;
    assert!(warning.contains(": shop.exposed. "), "{warning}");
    let enabled = "SELECT event_name FROM information_schema.events WHERE status='ENABLED'";
    wait_for_rows(&mut admin(&cluster, 1).await, enabled, &["cleanup"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_stays_disabled_if_any_account_could_gain_privileges_through_it() {
    let cluster = Cluster::start_writable(2).await;
    let mut session = admin(&cluster, 0).await;
    let accounts = "CREATE USER tenant@'10.%', member, owner, peer, copier; \
         CREATE ROLE inner_role, outer_role, owner_role; \
         GRANT EVENT ON `dir%`.* TO tenant@'10.%'; \
         GRANT EVENT ON by_role.* TO inner_role; GRANT inner_role TO outer_role; \
         GRANT outer_role TO member; \
         GRANT ALL ON shared.* TO owner_role, peer; GRANT owner_role TO owner; \
         SET DEFAULT ROLE ALL TO owner; GRANT EVENT, REPLICATION SLAVE ON *.* TO copier; \
         CREATE USER alice, dumper; CREATE ROLE dba; GRANT SELECT, EVENT ON *.* TO dba, dumper; \
         GRANT dba TO alice; \
         CREATE DATABASE shared; CREATE TABLE shared.runs (server CHAR(36) PRIMARY KEY); \
         CREATE DEFINER=owner EVENT shared.e ON SCHEDULE EVERY 1 SECOND \
         DO INSERT IGNORE INTO shared.runs VALUES (@@server_uuid)";
    session.run(accounts).await;
    for name in ["by_role", "direct", "ops"] {
        let event = format!(
            "CREATE DATABASE {name}; CREATE EVENT {name}.e ON SCHEDULE EVERY 1 DAY DO DO 1"
        );
        session.run(&event).await;
    }
    let recorded = "SELECT COUNT(*) FROM mysql.katazuke_events";
    wait_for_rows(&mut session, recorded, &["4"]).await;

    switch_over(&cluster, 0, 1).await;
    let warning = wait_for_warning(&cluster, 1, "ScheduledEventsNotEnabled").await;
    assert!(warning.contains(": by_role.e, direct.e. "), "{warning}");
    let mut session = admin(&cluster, 1).await;
    let enabled =
        "SELECT event_schema FROM information_schema.events WHERE status='ENABLED' ORDER BY 1";
    wait_for_rows(&mut session, enabled, &["ops", "shared"]).await;
    let has_run = "SELECT COUNT(*) FROM shared.runs WHERE server=@@server_uuid";
    wait_for_rows(&mut session, has_run, &["1"]).await;
}

/// Account changes briefly disable `super_read_only`.
#[tokio::test(flavor = "multi_thread")]
async fn events_do_not_run_on_a_read_only_instance() {
    let cluster = Cluster::start_bootstrapped(2).await;
    cluster.enable_writes(0, 0).await;
    let event = "CREATE DATABASE d; CREATE TABLE d.runs (id SERIAL); \
         CREATE EVENT d.e ON SCHEDULE EVERY 1 SECOND DO INSERT INTO d.runs VALUES ()";
    admin(&cluster, 0).await.run(event).await;
    cluster.execute(0, freeze_command("s1", 3000)).await;
    let frozen = cluster.query_server(0).await.executed;
    let started = std::time::Instant::now();
    while started.elapsed().as_secs() < 3 {
        cluster.execute_without_peers(0, Command::Peers).await;
        assert_eq!(cluster.query_server(0).await.executed, frozen);
    }
    let mut session = admin(&cluster, 0).await;
    let count = "SELECT COUNT(*) FROM d.runs";
    let runs: u64 = session.value(count).await;
    cluster.enable_writes(0, 0).await;
    wait_for_rows(&mut session, &format!("SELECT ({count}) > {runs}"), &["1"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn more_than_a_thousand_events_follow_a_switchover() {
    let cluster = Cluster::start_writable(2).await;
    let mut app = cluster.app(0).await;
    let schedule = "ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 1 DAY";
    for number in 0..1100 {
        app.run(format!("CREATE EVENT e{number} {schedule} DO DO 1"))
            .await;
    }
    app.run(format!("CREATE EVENT paused {schedule} DISABLE DO DO 1"))
        .await;

    switch_over(&cluster, 0, 1).await;
    let mut session = admin(&cluster, 1).await;
    let counts = "SELECT CONCAT(status, ' ', COUNT(*)) FROM information_schema.events \
         GROUP BY status ORDER BY 1";
    wait_for_rows(
        &mut session,
        counts,
        &["ENABLED 1100", "REPLICA_SIDE_DISABLED 1"],
    )
    .await;
    let replace =
        format!("DROP DATABASE shop; CREATE DATABASE d; CREATE EVENT d.e {schedule} DO DO 1");
    session.run(&replace).await;
    wait_for_rows(
        &mut session,
        "SELECT event_name FROM mysql.katazuke_events",
        &["e"],
    )
    .await;
    wait_for_replica(&cluster, 0, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn busy_primary_reads_definitions_only_when_they_change() {
    let cluster = Cluster::start_writable(1).await;
    let mut session = admin(&cluster, 0).await;
    let setup = "CREATE TABLE shop.t (n INT); SET time_zone='Asia/Tokyo'; \
         CREATE EVENT shop.daily ON SCHEDULE EVERY 1 DAY DO DO 1; \
         CREATE EVENT shop.once ON SCHEDULE AT NOW() + INTERVAL 4 SECOND ON COMPLETION PRESERVE DO DO 1";
    session.run(setup).await;
    // No statement announces that the scheduler has disabled the event.
    let recorded = "SELECT enabled FROM mysql.katazuke_events ORDER BY event_name";
    wait_for_rows(&mut session, recorded, &["1", "0"]).await;

    // The channels are checked before each scan of the tables.
    let mut quiet_since = (0, 0);
    wait_until("two rounds without a scan", async || {
        session.run("INSERT INTO shop.t VALUES (1)").await;
        let mut count = async |pattern| statement_total(&mut session, "count_star", pattern).await;
        let scans = count("%`last_altered`%").await + count("%`column_key`%").await;
        let rounds = count("%`replication_connection_configuration`%").await;
        if scans != quiet_since.0 {
            quiet_since = (scans, rounds);
        }
        rounds >= quiet_since.1 + 2
    })
    .await;
}
