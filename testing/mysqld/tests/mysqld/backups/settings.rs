//! Restores are exact under non-default settings, also if those changed after the backup.

use std::fs;

use nix::sys::signal::Signal;

use super::{archive, assert_contains, insert, restored_rows, start_archiving};
use crate::tier::{Cluster, backup::unstarted_cluster, sql::run_as_admin, wait::wait_until};

/// Replaces the Pod of a single instance, with another environment and additional settings.
async fn replace_pod(cluster: &mut Cluster, zone: &'static str, settings: &[&str]) {
    let instance = &mut cluster.instances[0];
    instance.signal_agent(Signal::SIGTERM);
    instance.wait_for_agent_exit().await;
    fs::remove_file(instance.path("tmp/katazuke-my.cnf")).unwrap();
    instance.environment = vec![("TZ", zone)];
    for setting in settings {
        instance.append_to_my_cnf(setting);
    }
    instance.start();
    cluster.wait_for_data(0).await;
    cluster.boot(0).await;
    let until = cluster.server(0).await.executed;
    cluster
        .execute(0, wire::Command::Promote { until, k: 0 })
        .await;
    cluster.enable_writes(0, 0).await;
}

/// Converts times on both sides of a change to summer time, and one of a former rule.
fn convert_times(table: &str) -> String {
    format!(
        "CREATE TABLE shop.{table} (id INT PRIMARY KEY, a TIMESTAMP); SET time_zone='+00:00'; \
         INSERT INTO shop.{table} VALUES (1, '2026-03-08 06:59:59'), (2, '2026-03-08 07:00:00'), \
         (3, '1999-03-20 12:00:00'); SET time_zone=SYSTEM; ALTER TABLE shop.{table} MODIFY a DATETIME"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn each_transaction_is_replayed_with_the_time_zone_and_settings_of_its_server() {
    let (mut source, backups, archiver) = start_archiving(1).await;
    backups.create(&source, &[0], &["--name=first"]).await;
    // MyISAM is disabled, so the server substitutes InnoDB.
    let substituted = "SET sql_mode=''; CREATE TABLE shop.m (id INT PRIMARY KEY) ENGINE=MyISAM";
    run_as_admin(&source, 0, substituted).await;
    run_as_admin(&source, 0, "CREATE USER passwordless").await;
    archiver.wait_for_round().await;
    let later = [
        "partial_revokes=ON",
        "plugin_load_add=auth_socket.so",
        "loose_katazuke_components=component_validate_password",
        "validate_password.policy=LOW",
    ];
    replace_pod(&mut source, "Asia/Tokyo", &later).await;
    run_as_admin(&source, 0, &convert_times("tokyo")).await;
    let account = "CREATE USER report IDENTIFIED WITH auth_socket; GRANT SELECT ON *.* TO report; \
         REVOKE SELECT ON mysql.* FROM report";
    run_as_admin(&source, 0, account).await;
    archiver.wait_for_round().await;
    replace_pod(&mut source, "America/New_York", &[]).await;
    run_as_admin(&source, 0, &convert_times("york")).await;
    archiver.wait_for_round().await;
    source.instances[0].append_to_my_cnf("div_precision_increment=8");
    let precision = "SELECT @@global.div_precision_increment";
    wait_until("the setting", async || {
        source.rows::<u8>(0, precision).await == [8]
    })
    .await;
    let view = "CREATE VIEW shop.v AS SELECT id/3 AS third FROM shop.w";
    run_as_admin(&source, 0, view).await;
    archiver.wait_for_round().await;

    let facts = "SELECT CAST(a AS CHAR) FROM shop.tokyo UNION ALL SELECT CAST(a AS CHAR) FROM shop.york \
         UNION ALL SELECT engine FROM information_schema.tables WHERE table_name='m' \
         UNION ALL SELECT column_type FROM information_schema.columns WHERE column_name='third'";
    let expected: Vec<String> = source.rows(0, facts).await;
    assert_eq!(
        expected[..5],
        [
            "2026-03-08 15:59:59",
            "2026-03-08 16:00:00",
            "1999-03-20 21:00:00",
            "2026-03-08 01:59:59",
            "2026-03-08 03:00:00"
        ]
    );
    // The new cluster has none of the settings.
    let (restored, _) = backups.restore(&[]).await;
    assert_eq!(restored.rows::<String>(0, facts).await, expected);
    let second = backups.create(&source, &[0], &["--name=second"]).await;
    assert!(second.verification.unwrap().replayed_from.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_a_password_policy_starts_backs_up_and_restores() {
    let policy = [
        "loose_katazuke_components=component_validate_password",
        "validate_password.policy=LOW",
    ];
    let (source, backups, archiver) = archive(Cluster::start_writable_with(2, &policy).await).await;
    let stricter = "SET GLOBAL validate_password.length=100";
    run_as_admin(&source, 0, stricter).await;
    backups.create(&source, &[1], &["--name=first"]).await;
    insert(&source, 0, 1).await;
    archiver.wait_for_round().await;
    assert_eq!(restored_rows(&backups, &[]).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_that_suit_only_an_instance_do_not_stop_temporary_servers() {
    let settings = [
        "innodb_thread_concurrency=256",
        "innodb_redo_log_capacity=128M",
        "tls_certificates_enforced_validation=ON",
        "plugin_load_add=validate_password.so",
        "validate_password_policy=LOW",
        "validate_password_length=4",
        "validate_password_check_user_name=OFF",
        "max_execution_time=1",
        "max_join_size=1",
        "autocommit=OFF",
        "sql_mode=ANSI,NO_BACKSLASH_ESCAPES",
    ];
    let source = Cluster::start_writable_with(1, &settings).await;
    let (source, backups, archiver) = archive(source).await;
    backups.create(&source, &[0], &["--name=first"]).await;
    run_as_admin(&source, 0, "INSERT INTO shop.w VALUES (1); COMMIT").await;
    archiver.wait_for_round().await;
    assert_eq!(restored_rows(&backups, &[]).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_with_a_multi_valued_index_is_verified_and_its_drift_is_found() {
    let (source, backups, _archiver) = start_archiving(1).await;
    let table = "CREATE TABLE shop.t (f FLOAT, j JSON, KEY ((CAST(j AS UNSIGNED ARRAY)))); \
         INSERT INTO shop.t VALUES (1234567, '[1,2]'), (NULL, '[3]')";
    run_as_admin(&source, 0, table).await;
    backups.create(&source, &[0], &["--name=first"]).await;
    run_as_admin(&source, 0, "SET sql_log_bin=0; UPDATE shop.t SET f=f+1").await;
    let progress = backup::Progress::default();
    let second = backups.try_create(&source, &[0], &["--name=second"], &progress);
    let problem = second.await.unwrap().verification.unwrap().problem;
    assert_contains(&problem.unwrap().message, &["`shop`.`t` differs"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_definition_that_the_replay_does_not_reproduce_fails_the_verification() {
    let (source, backups, _archiver) = start_archiving(1).await;
    run_as_admin(&source, 0, "CREATE TABLE shop.t (e ENUM('a'))").await;
    backups.create(&source, &[0], &["--name=first"]).await;
    let unlogged = "SET sql_log_bin=0; ALTER TABLE shop.t MODIFY e ENUM('b')";
    run_as_admin(&source, 0, unlogged).await;
    let progress = backup::Progress::default();
    let second = backups.try_create(&source, &[0], &["--name=second"], &progress);
    let problem = second.await.unwrap().verification.unwrap().problem;
    assert_contains(&problem.unwrap().message, &["`shop`.`t` differs"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn events_in_read_only_databases_are_disabled_and_a_locked_database_is_named() {
    let (source, backups, _archiver) = start_archiving(1).await;
    let objects = "CREATE DATABASE ro; CREATE EVENT ro.e ON SCHEDULE EVERY 1 DAY DO DO 1; \
         ALTER DATABASE ro READ ONLY=1; \
         XA START 'open'; INSERT INTO shop.w VALUES (1); XA END 'open'; XA PREPARE 'open'";
    run_as_admin(&source, 0, objects).await;
    backups.create(&source, &[0], &["--name=first"]).await;
    let (restored, _) = backups.restore(&[]).await;
    let state = "SELECT CONCAT(status, ' ', options) FROM information_schema.events \
         JOIN information_schema.schemata_extensions ON schema_name = event_schema";
    assert_eq!(
        restored.rows::<String>(0, state).await,
        ["DISABLED READ ONLY=1"]
    );
    let refusal = backups.failed_restore(&["--database=ro"]).await;
    assert_contains(&refusal, &["TargetUnreachable", "`shop`", "0x6F70656E"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_memory_table_hides_no_conflict_and_its_conversion_is_reported() {
    let (source, backups, archiver) = start_archiving(1).await;
    let cache = "CREATE TABLE shop.cache (id INT PRIMARY KEY, v INT) ENGINE=MEMORY; \
         INSERT INTO shop.cache VALUES (1, 1)";
    run_as_admin(&source, 0, cache).await;
    backups.create(&source, &[0], &["--name=first"]).await;
    let convert = "UPDATE shop.cache SET v=2; INSERT INTO shop.w VALUES (1); \
         ALTER TABLE shop.cache ENGINE=InnoDB; RENAME TABLE shop.cache TO shop.kept";
    run_as_admin(&source, 0, convert).await;
    archiver.wait_for_round().await;
    let target = unstarted_cluster().await;
    let summary = backups.restore_into(&target.instances[0], &[]).await;
    let warnings = summary.unwrap().warnings.join(" ");
    assert_contains(&warnings, &["MEMORY", "`shop`.`cache`"]);

    let conflict = "SET sql_log_bin=0; INSERT INTO shop.w VALUES (2); SET sql_log_bin=1; \
         DELETE FROM shop.w WHERE id=2";
    run_as_admin(&source, 0, conflict).await;
    archiver.wait_for_round().await;
    assert_contains(&backups.failed_restore(&[]).await, &["error 1032"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_reports_why_its_temporary_server_did_not_start() {
    let (source, backups, _archiver) = start_archiving(1).await;
    backups.create(&source, &[0], &["--name=first"]).await;
    let target = unstarted_cluster().await;
    // mysqld logs errors for the missing plugins, but would start without them.
    target.instances[0].append_to_my_cnf("plugin_load_add=a.so;b.so;c.so");
    target.instances[0].append_to_my_cnf("default_tmp_storage_engine=typo");
    let error = backups.restore_into(&target.instances[0], &[]).await;
    let message = error.unwrap_err().to_problem().message;
    assert_contains(&message, &["spec.config", "storage engine: typo"]);
}
