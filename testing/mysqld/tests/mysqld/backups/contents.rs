//! What a restored cluster contains, and that it works as a cluster.

use wire::Command;

use super::{archive, assert_contains, insert, start_archiving};
use crate::tier::backup::{Backups, start_agent, unstarted_cluster};
use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::wait::{wait_until, wait_until_applied};
use crate::tier::{Cluster, wrappers::client_program};

const BEFORE_BACKUP: &str = "CREATE DATABASE `o'ther`; CREATE TABLE `o'ther`.t (id INT PRIMARY KEY); \
    CREATE TABLE shop.cache (id INT PRIMARY KEY, v INT) ENGINE=MEMORY; \
    INSERT INTO shop.cache VALUES (1, 1); \
    CREATE TABLE shop.large (id INT AUTO_INCREMENT PRIMARY KEY, content LONGBLOB); \
    CREATE DEFINER=app@'%' EVENT shop.`né` ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DELETE FROM shop.w";
/// Has a tagged GTID, a segment of several pieces and an event of several packets.
const AFTER_BACKUP: &str = "UPDATE shop.cache SET v=2; ALTER DATABASE `o'ther` READ ONLY=1; \
    CREATE USER report IDENTIFIED WITH auth_socket; GRANT SELECT ON *.* TO report; \
    REVOKE SELECT ON mysql.* FROM report; \
    SET gtid_next='AUTOMATIC:tagged'; INSERT INTO shop.w VALUES (1); SET gtid_next='AUTOMATIC'; \
    SET cte_max_recursion_depth=20000, group_concat_max_len=30000000; \
    INSERT INTO shop.large (content) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<17000) \
      SELECT GROUP_CONCAT(RANDOM_BYTES(1024)) FROM n; \
    XA START 'open'; INSERT INTO shop.w VALUES (99); XA END 'open'; XA PREPARE 'open'";

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_has_every_kind_of_object_and_gets_replicas_and_its_own_archive() {
    let settings = ["partial_revokes=ON", "plugin_load_add=auth_socket.so"];
    let (source, backups, archiver) =
        archive(Cluster::start_writable_with(1, &settings).await).await;
    run_as_admin(&source, 0, BEFORE_BACKUP).await;
    backups.create(&source, &[0], &["--name=first"]).await;
    run_as_admin(&source, 0, AFTER_BACKUP).await;
    archiver.stop().await;
    // A new dump request must encode the tagged GTID.
    insert(&source, 0, 2).await;
    let archiver = backups.start_archiver(&source);
    archiver.wait_for_round().await;
    archiver.stop().await;
    assert!(backups.objects().join("large").is_dir());
    let digest = "SELECT SHA2(content, 256) FROM shop.large WHERE LENGTH(content) > 17000000";
    let expected: Vec<String> = source.rows(0, digest).await;
    assert_eq!(expected.len(), 1);
    drop(source);

    let refusal = backups.failed_restore(&["--database=shpo"]).await;
    assert_contains(&refusal, &["\"shpo\" does not exist", "o'ther, shop"]);
    let (mut cluster, summary) = backups.restore(&["--database=shop"]).await;
    let warnings = summary.warnings.join(" ");
    assert_contains(
        &warnings,
        &["disabled: `shop`.`né`", "hold locks: 0x6F70656E"],
    );
    assert_eq!(cluster.rows::<String>(0, digest).await, expected);
    assert_eq!(
        cluster.rows::<u64>(0, "SELECT id FROM shop.w").await,
        [1, 2]
    );
    assert_eq!(
        cluster.rows::<String>(0, "SHOW DATABASES LIKE 'o%'").await,
        [""; 0]
    );
    let events = "SELECT CONCAT(status, ' ', definer) FROM information_schema.events";
    assert_eq!(cluster.rows::<String>(0, events).await, ["DISABLED app@%"]);
    let users = "SELECT user FROM mysql.user WHERE user IN ('report', 'katazuke_temporary')";
    assert_eq!(cluster.rows::<String>(0, users).await, ["report"]);

    run_as_admin(&cluster, 0, "XA ROLLBACK 'open'").await;
    add_replica(&mut cluster).await;
    insert(&cluster, 0, 3).await;
    wait_until_applied(&cluster, 1, 0).await;
    let mut own = Backups::new().await;
    (own.store, own.cluster_uid) = (backups.store.clone(), "restored");
    own.route_to(&cluster, 0);
    let _archiver = own.start_archiver(&cluster);
    own.create(&cluster, &[1], &["--name=first"]).await;
    let refusal = backups.failed_restore(&[]).await;
    assert_contains(
        &refusal,
        &["several clusters", "db/shop/restored", backups.cluster_uid],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn kept_events_have_the_status_that_they_had_on_the_source() {
    let (source, backups, archiver) = start_archiving(1).await;
    let create = async |name: &str, status: &str| {
        let schedule = "ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01'";
        let sql = format!("CREATE DEFINER=app@'%' EVENT shop.{name} {schedule} {status} DO DO 1");
        run_as_admin(&source, 0, &sql).await;
    };
    // In Kubernetes, every cluster has its own server IDs.
    run_as_admin(&source, 0, "SET GLOBAL server_id=77").await;
    create("copied", "ENABLE").await;
    backups.create(&source, &[0], &["--name=first"]).await;
    create("paused", "DISABLE").await;
    create("replayed", "ENABLE").await;
    let has_table = "SELECT 1 FROM information_schema.tables WHERE table_name='katazuke_events'";
    let recorded = "SELECT COUNT(*) FROM mysql.katazuke_events";
    wait_until("the agent to record the events", async || {
        source.rows::<u8>(0, has_table).await == [1] && source.rows::<u8>(0, recorded).await == [3]
    })
    .await;
    archiver.stop().await;
    drop(source);

    let (cluster, summary) = backups.restore(&["--keep-events"]).await;
    assert_eq!(summary.warnings, [""; 0]);
    let enabled =
        "SELECT event_name FROM information_schema.events WHERE status='ENABLED' ORDER BY 1";
    wait_until("the events to be enabled", async || {
        cluster.rows::<String>(0, enabled).await == ["copied", "replayed"]
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_passwords_leave_no_trace_in_the_files_of_a_working_cluster() {
    let (source, backups, archiver) = start_archiving(1).await;
    let accounts = "CREATE ROLE readers; GRANT SELECT ON shop.* TO readers; \
        CREATE USER two IDENTIFIED BY 'first' DEFAULT ROLE readers PASSWORD HISTORY 3; \
        ALTER USER two IDENTIFIED BY 'second' RETAIN CURRENT PASSWORD; \
        CREATE DEFINER=two VIEW shop.v AS SELECT id FROM shop.w; \
        CREATE UNDO TABLESPACE own ADD DATAFILE 'own.ibu'; \
        CREATE SERVER remote FOREIGN DATA WRAPPER mysql OPTIONS (PASSWORD 'TraceOfServer')";
    run_as_admin(&source, 0, accounts).await;
    // These fill several pages, which then become free.
    let former = Vec::from_iter((0..400).map(|it| format!("former{it}")));
    let hash = format!("$A$005${:x<63}", "TraceOfAccount");
    let created = former
        .iter()
        .map(|it| format!("{it} IDENTIFIED WITH caching_sha2_password AS '{hash}'"));
    let (created, dropped) = (Vec::from_iter(created).join(","), former[50..].join(","));
    let script = format!("CREATE USER {created}; DROP USER {dropped}");
    let mut client = source.admin(0).await;
    client.run(script).await;
    backups.create(&source, &[0], &["--name=first"]).await;
    // The restored server then creates the test's own account again.
    let later = "CREATE USER late IDENTIFIED WITH sha256_password BY 'third'; \
        INSERT INTO shop.w VALUES (1); DROP USER hand@localhost; \
        XA START 'open'; INSERT INTO shop.w VALUES (2); XA END 'open'; XA PREPARE 'open'";
    run_as_admin(&source, 0, later).await;
    archiver.wait_for_round().await;
    archiver.stop().await;
    let logins = async |cluster: &Cluster| {
        let mut results = Vec::new();
        for (user, password) in [("two", "first"), ("two", "second"), ("late", "third")] {
            let mut client = client_program("mysql");
            client.args(["--execute=DO 1", "--socket"]);
            client.arg(cluster.instances[0].path("run/mysqld.sock"));
            client.args(["--user", user]).env("MYSQL_PWD", password);
            results.push(client.output().unwrap().status.success());
        }
        results
    };
    assert_eq!(logins(&source).await, [true; 3]);
    let hashes = "SELECT RIGHT(authentication_string, 43) FROM mysql.user WHERE user IN ('two', 'late') \
        UNION SELECT RIGHT(password, 43) FROM mysql.password_history";
    let mut traces = client.rows::<String>(hashes).await;
    assert_eq!(traces.len(), 3);
    traces.push("TraceOf".to_owned());
    drop(source);

    let mut cluster = unstarted_cluster().await;
    let copy = &cluster.instances[0];
    let summary = backups.restore_into(copy, &["--remove-passwords"]).await;
    let mut search = std::process::Command::new("grep");
    search.args(["-rlF", &traces.join("\n")]);
    let found = search.arg(copy.path("volume")).output().unwrap();
    assert_eq!(found.status.code(), Some(1), "{found:?}");
    assert_eq!(summary.unwrap().warnings, [""; 0]);
    start_agent(&mut cluster, 0).await;
    cluster.bootstrap().await;
    cluster.enable_writes(0, 0).await;
    assert_eq!(logins(&cluster).await, [false; 3]);
    assert_eq!(cluster.rows::<u64>(0, "SELECT id FROM shop.v").await, [1]);
    let history = "SELECT COUNT(*) FROM mysql.password_history WHERE user='two'";
    assert_eq!(cluster.rows::<u64>(0, history).await, [0]);
    let undo = "SELECT name FROM information_schema.innodb_tablespaces \
        WHERE space_type='Undo' AND state='active' ORDER BY 1";
    assert_eq!(
        cluster.rows::<String>(0, undo).await,
        ["innodb_undo_001", "innodb_undo_002", "own"]
    );
    add_replica(&mut cluster).await;
    insert(&cluster, 0, 2).await;
    wait_until_applied(&cluster, 1, 0).await;
}

async fn add_replica(cluster: &mut Cluster) {
    cluster.add_instance();
    start_agent(cluster, 1).await;
    cluster.provision_replica(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_expects_a_restore_is_not_initialized_empty() {
    let mut cluster = unstarted_cluster().await;
    let refusal = Backups::new()
        .await
        .restore_into(&cluster.instances[0], &[])
        .await;
    assert_contains(
        &refusal.unwrap_err().to_string(),
        &["no backup of cluster db/shop"],
    );
    start_agent(&mut cluster, 0).await;
    cluster.start_job(0, Command::Initialise).await;
    let state = cluster
        .wait_for_state(0, "a failure", |it| it.job_failure.is_some())
        .await;
    assert_contains(&format!("{:?}", state.job_failure), &["no restored data"]);
    assert_eq!(state.volume, wire::VolumeState::Empty);
}
