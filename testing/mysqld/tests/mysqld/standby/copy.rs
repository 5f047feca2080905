//! The logical copy is exact and does not disturb its source.

use differential::{
    APPLICATIONS, Client, Kind, Phase, Report, Snapshot, Workload, seeds_from_environment,
};
use mysql_async::{Conn, prelude::Queryable};
use testbed::host::{Progress, unpack_package};
use testbed::profile::Profile;
use tokio::task::block_in_place;
use wire::source::{SeedMethod, SourceLink, SourceState};

use super::compare::{self, mirror_test_accounts};
use crate::tier::source::{Release, Source};
use crate::tier::writers::{Writers, assert_rows_present, wait_for_writes};
use crate::tier::{Cluster, sql::Sql, wrappers::client_program};

const NUMBERS: &str = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<1000)";

async fn select(standby: &Cluster, query: &str) -> String {
    standby.value(0, query).await
}

async fn start_writers(source: &Source, count: usize) -> Writers {
    source
        .run("CREATE DATABASE shop; CREATE TABLE shop.w (id BIGINT PRIMARY KEY)")
        .await;
    let mut clients = Vec::new();
    for _ in 0..count {
        clients.push(
            Conn::new(source.root_options().db_name(Some("shop")))
                .await
                .unwrap(),
        );
    }
    let writers = Writers::start(clients);
    wait_for_writes(&writers, 10).await;
    writers
}

/// Compares with the `mysql` client, and then checks the agent's own comparison.
async fn assert_equal(source: &Source, standby: &Cluster) {
    standby.wait_until_applied_from(source).await;
    let mut client = client_program("mysql");
    client.args(["--user=hand", "--password=hand", "--socket"]);
    client.arg(standby.instances[0].path("run/mysqld.sock"));
    let [original, copy] = [source.client(), client].map(|client| {
        let mut snapshot = block_in_place(|| Snapshot::take(&Client::new(&client))).unwrap();
        let own = ["katazuke_", "kz_", "mysql.", "root@", "hand@", "auditor@"];
        snapshot.retain(|kind, name| {
            let is_account = matches!(kind, Kind::Account | Kind::Grants);
            let is_own = is_account && own.iter().any(|it| name.starts_with(it));
            kind != Kind::MemoryRows && !is_own
        });
        // A replica disables replicated events.
        for state in [
            " ENABLE COMMENT",
            " DISABLE ON SLAVE COMMENT",
            " DISABLE ON REPLICA COMMENT",
        ] {
            snapshot.replace(Kind::Event, state, " DISABLE COMMENT");
        }
        snapshot
    });
    eprintln!("{original}");
    if let Some(differences) = original.differences(&copy) {
        panic!("{differences}");
    }
    compare::assert_equal(standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn values_whose_text_is_not_exact_and_unusual_objects_are_copied() {
    let source = Source::start(Release::Default, &["--plugin-load-add=auth_socket.so"]).await;
    source
        .run(&format!(
            r#"CREATE DATABASE d; USE d; CREATE TABLE f (f FLOAT NOT NULL DEFAULT 1234567);
        INSERT INTO f VALUES (1234567), (35.681236), (-0e0);
        CREATE TABLE j (j JSON); INSERT INTO j VALUES (NULL), ('null'), ('{{"a":[],"\\"]":{{}}}}'),
          (JSON_OBJECT('é''s', JSON_ARRAY(1.50, 0.9999999999999999e0, DATE'2020-01-01', X'FF'),
            'u', CAST(5 AS UNSIGNED), 't', NOW(6))), (CAST(CAST(5 AS DECIMAL) AS JSON));
        CREATE TABLESPACE general; CREATE TABLE g (a INT) TABLESPACE general;
        CREATE TABLE big (s VARCHAR(9) CHARSET latin1, i INT, j JSON, pad CHAR(200), k INT,
          PRIMARY KEY (s, i), KEY z (k), KEY a (k, i));
        INSERT INTO big {NUMBERS} SELECT CONCAT('é', m.i), n.i, '1', REPEAT('x', 200), RAND()*99
          FROM n, n AS m WHERE m.i <= 50; ANALYZE TABLE big;
        CREATE USER unix IDENTIFIED WITH auth_socket; CREATE USER owner ACCOUNT LOCK;
        GRANT SELECT ON d.f TO owner; CREATE DEFINER=owner VIEW z AS SELECT 1 AS a FROM f;
        GRANT SELECT ON d.z TO owner; CREATE DEFINER=owner VIEW a AS SELECT a FROM z;
        CREATE TABLE gone (a INT); CREATE VIEW broken AS SELECT a FROM gone; DROP TABLE gone"#
        ))
        .await;
    let standby = Cluster::start_standby(&source, SeedMethod::Logical).await;
    mirror_test_accounts(&source, &standby).await;
    let warnings = format!("{:?}", standby.state(0).await.warnings);
    assert!(warnings.contains("the view `d`.`broken`"), "{warnings}");
    let changes = "DROP VIEW d.broken; DROP USER unix; DELETE FROM d.f WHERE f > 99";
    source.run(changes).await;
    assert_equal(&source, &standby).await;
    for query in [
        "SELECT CAST(CAST(DEFAULT(f) AS DOUBLE) AS CHAR) FROM d.f",
        "SELECT GROUP_CONCAT(JSON_TYPE(v)) FROM d.j, JSON_TABLE(JSON_EXTRACT(JSON_ARRAY(j), \
         '$**.*', '$**[*]'), '$[*]' COLUMNS (v JSON PATH '$')) AS t",
    ] {
        assert_eq!(select(&standby, query).await, source.select(query).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_mysql_misprints_are_copied_even_if_unused() {
    let source = Source::start(Release::Mysql80, &["--sql-require-primary-key"]).await;
    source
        .run(
            "CREATE DATABASE d CHARSET utf8mb4; CREATE TABLE d.t (id INT PRIMARY KEY, \
             e ENUM('a,''b\\\\', '😀', '?', 'é😁') NOT NULL DEFAULT '😀', s SET('a', '😀', '😁'), \
             b ENUM(X'FF0101', 'a') CHARSET binary, u ENUM('', '😀') CHARSET utf16, \
             v CHAR(2) DEFAULT '😀?'); \
             INSERT INTO d.t (id) VALUES (1); CREATE VIEW d.v AS TABLE d.t",
        )
        .await;
    let config = source.config(SeedMethod::Logical);
    let standby = Cluster::start_copying(&source, &config).await;
    let is_named = |it: &wire::AgentState| it.job_failure.iter().any(|it| it.contains(": d.t."));
    standby.wait_for_state(0, "the obstacle", is_named).await;
    source
        .run("GRANT CREATE TEMPORARY TABLES ON *.* TO copier; SET GLOBAL super_read_only=ON")
        .await;
    let gtids = source.select("SELECT @@gtid_executed").await;
    let has_passed = |it: &wire::AgentState| it.job_failure.is_none();
    standby.wait_for_state(0, "the preflight", has_passed).await;
    standby.wait_for_copy().await;
    assert_eq!(source.select("SELECT @@gtid_executed").await, gtids);
    standby.open_standby().await;
    source
        .run(
            "SET GLOBAL read_only=OFF; INSERT INTO d.t (id, e, s, b, u) VALUES (2, 1, 2, 1, 1), \
             (3, 3, 4, 2, 2), (4, 4, 7, 1, 2)",
        )
        .await;
    standby.wait_until_applied_from(&source).await;
    let rows = "SELECT GROUP_CONCAT(CONCAT_WS(' ', HEX(e), HEX(s), HEX(b), HEX(u), \
         HEX(DEFAULT(e)), HEX(DEFAULT(v))) ORDER BY id) FROM d.t";
    assert_eq!(select(&standby, rows).await, source.select(rows).await);
}

async fn assert_json_types_and_defaults_are_exact(release: Release) {
    let source = Source::start(release, &[]).await;
    source
        .run(
            "CREATE DATABASE d CHARSET utf8mb4; USE d; \
             CREATE TABLE e (f FLOAT NOT NULL DEFAULT 1.0000001, v CHAR(2) NOT NULL DEFAULT '😀?', \
             KEY (v)); \
             CREATE TABLE b (t TINYBLOB, b BLOB, m MEDIUMBLOB, l LONGBLOB, f BINARY(255), \
             z BINARY(0), x BIT(9), y BIT(64), u TEXT CHARSET utf16, s TIMESTAMP(6)); \
             INSERT INTO b VALUES (X'275C00FF', REPEAT('b', 99), '', 'l', 'f', '', 1, ~0, \
             CONCAT('é😀\"', CHAR(8, 9, 10, 12, 13, 31, 92 USING ascii)), FROM_UNIXTIME(1.5)); \
             CREATE TABLE j (id SERIAL, j JSON, s TIMESTAMP DEFAULT '2020-01-01'); \
             SET time_zone='-05:00'; INSERT INTO j (j) SELECT CAST(b AS JSON) FROM b; \
             INSERT INTO j (j) SELECT JSON_ARRAY(t, m, l, f, z, x, y, u, JSON_OBJECT('s', s)) FROM b; \
             UPDATE b SET t='t', s=FROM_UNIXTIME(2147483647); SET time_zone='+09:00'; \
             INSERT INTO j (j) SELECT JSON_ARRAY(t, s) FROM b",
        )
        .await;
    let long = "00".repeat(70_000);
    let insert = format!("INSERT INTO d.j (j) VALUES (JSON_ARRAY(X'{long}'))");
    source.run(&insert).await;
    let standby = Cluster::start_standby(&source, SeedMethod::Logical).await;
    for query in [
        "SELECT GROUP_CONCAT(CRC32(j), ' ', UNIX_TIMESTAMP(s) ORDER BY id) FROM d.j",
        "SELECT GROUP_CONCAT(JSON_TYPE(v) ORDER BY id, n) FROM d.j, JSON_TABLE(JSON_EXTRACT(\
         JSON_ARRAY(j), '$**.*', '$**[*]'), '$[*]' COLUMNS (n FOR ORDINALITY, v JSON PATH '$')) AS t",
        "SELECT CONCAT(COUNT(*)) FROM information_schema.routines WHERE routine_schema='mysql'",
    ] {
        assert_eq!(select(&standby, query).await, source.select(query).await);
    }
    source.run("INSERT INTO d.e VALUES (0, '')").await;
    standby.wait_until_applied_from(&source).await;
    let defaults = "SELECT CONCAT(CAST(DEFAULT(f) AS DOUBLE), ' ', HEX(DEFAULT(v))) FROM d.e";
    let expected = "1.0000001192092896 F09F98803F";
    assert_eq!(select(&standby, defaults).await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn json_types_and_defaults_of_empty_tables_are_exact() {
    assert_json_types_and_defaults_are_exact(Release::Default).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn json_types_and_defaults_of_empty_tables_are_exact_from_8_0() {
    assert_json_types_and_defaults_are_exact(Release::Mysql80).await;
}

/// `COALESCE` yields the value's decimal digits as a `BIT` value, here of more than 64 bits.
#[tokio::test(flavor = "multi_thread")]
async fn a_json_value_that_sql_cannot_recreate_fails_the_copy() {
    let source = Source::start(Release::Mysql80, &[]).await;
    source
        .run(
            "CREATE DATABASE d; CREATE TABLE d.t (b BIT(64), j JSON); \
             INSERT INTO d.t (b) VALUES (~0); UPDATE d.t SET j=JSON_ARRAY(COALESCE(b))",
        )
        .await;
    let config = source.config(SeedMethod::Logical);
    let standby = Cluster::start_copying(&source, &config).await;
    let message = "d.t: a document in the JSON column j has a binary value";
    let is_named = |it: &wire::AgentState| {
        let mut failures = it.job_failure.iter();
        failures.any(|it| it.replace('`', "").contains(message))
    };
    standby.wait_for_state(0, "the failure", is_named).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn floats_keep_every_bit() {
    let source = Source::start(Release::Default, &[]).await;
    let table = "CREATE TABLE d.f (f FLOAT); INSERT INTO d.f VALUES (1234567), (35.681236)";
    source.run(&format!("CREATE DATABASE d; {table}")).await;
    let standby = Cluster::start_standby(&source, SeedMethod::Logical).await;
    let values = "SELECT GROUP_CONCAT(CAST(f AS DOUBLE) ORDER BY f) FROM d.f";
    assert_eq!(select(&standby, values).await, source.select(values).await);
    source.run("DELETE FROM d.f").await;
    standby.wait_until_applied_from(&source).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn values_generated_from_timestamps_keep_the_servers_time_zone() {
    let zone = "default_time_zone=+09:00";
    let source = Source::start(Release::Default, &[&format!("--{zone}")]).await;
    source
        .run(
            "CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, \
             ts TIMESTAMP DEFAULT NOW() ON UPDATE NOW(), stored_day DATE AS (DATE(ts)) STORED, \
             virtual_hour INT AS (HOUR(ts)), KEY (virtual_hour), KEY ((DAY(ts)))); \
             INSERT INTO d.t (id, ts) VALUES (1, '2026-01-02 03:00:00')",
        )
        .await;
    let config = source.config(SeedMethod::Logical);
    let mut standby = Cluster::unstarted_standby(&source, &config).await;
    standby.instances[0].append_to_my_cnf(zone);
    standby.begin_copy().await;
    standby.wait_for_copy().await;
    standby.open_standby().await;
    for condition in ["stored_day='2026-01-02'", "virtual_hour=3", "DAY(ts)=2"] {
        let query = format!("SELECT CAST(MAX(ts) AS CHAR) FROM d.t WHERE {condition}");
        assert_eq!(select(&standby, &query).await, "2026-01-02 03:00:00");
    }
}

/// A session owns a GTID throughout, as if a commit were always in progress.
#[tokio::test(flavor = "multi_thread")]
async fn the_lock_waits_for_a_long_query_and_names_it() {
    let source = Source::start(Release::Default, &[]).await;
    let writers = start_writers(&source, 1).await;
    let mut owner = source.root().await;
    let gtid = "SET gtid_next='aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1'";
    owner.run(gtid).await;
    let mut slow = source.root().await;
    let id = slow.id();
    let query = tokio::spawn(async move {
        slow.query_drop("SELECT SLEEP(600) FROM shop.w LIMIT 1")
            .await
    });
    let config = source.config(SeedMethod::Logical);
    let standby = Cluster::start_copying(&source, &config).await;
    let named = format!("connection {id} of root has finished: SELECT `SLEEP`");
    let is_named = |it: &wire::AgentState| it.job.iter().any(|job| job.stage.contains(&named));
    standby
        .wait_for_state(0, "the query's name", is_named)
        .await;
    wait_for_writes(&writers, writers.count() + 10).await;
    source.run(&format!("KILL {id}")).await;
    let _killed = query.await;
    standby.wait_for_copy().await;
    writers.finish().await;
    standby.open_standby().await;
    mirror_test_accounts(&source, &standby).await;
    assert_equal(&source, &standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_source_without_the_lock_is_migrated_despite_a_lost_connection() {
    let source = Source::start(Release::Default, &[]).await;
    source
        .run(&format!(
            "REVOKE RELOAD ON *.* FROM copier; CREATE DATABASE d; CREATE TABLE d.keyless (i INT, \
         pad CHAR(250)); INSERT INTO d.keyless {NUMBERS} SELECT n.i, REPEAT('x', 250) \
         FROM n, n AS m WHERE m.i <= 80"
        ))
        .await;
    let writers = start_writers(&source, 4).await;
    let mut config = source.config(SeedMethod::Logical);
    config.mebibytes_per_second = Some(2);
    let standby = Cluster::start_copying(&source, &config).await;
    let is_copying = |it: &wire::AgentState| it.job.iter().any(|job| job.percent.is_some());
    standby.wait_for_state(0, "rows", is_copying).await;
    let reader = "SELECT id FROM information_schema.processlist WHERE info LIKE 'SELECT `i`%'";
    source
        .run(&format!("KILL {}", source.select(reader).await))
        .await;
    standby.wait_for_copy().await;
    standby.configure_source(&source.config(SeedMethod::Logical));
    standby.open_standby().await;

    // The writers run until the source rejects them.
    wait_for_writes(&writers, writers.count() + 100).await;
    source.run("SET GLOBAL super_read_only=ON").await;
    let acknowledged = writers.finish().await;
    // `read_only` stays on, which suffices for `CaughtUp`.
    source.run("SET GLOBAL super_read_only=OFF").await;
    mirror_test_accounts(&source, &standby).await;
    assert_equal(&source, &standby).await;
    let is_caught_up = |link: &SourceLink| link.state == SourceState::CaughtUp;
    standby.wait_for_source("CaughtUp", is_caught_up).await;
    standby.set_standby(false);
    standby.enable_writes(0, 0).await;
    let mut admin = standby.admin(0).await;
    let write = "USE shop; INSERT INTO d.keyless VALUES (0, '')";
    admin.run_verbatim(write).await;
    assert_rows_present(&acknowledged, &mut admin).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_copy_gives_way_to_ddl_that_waits_for_it() {
    let source = Source::start(Release::Default, &["--performance-schema=OFF"]).await;
    source
        .run(&format!(
            "CREATE DATABASE d; CREATE TABLE d.keyless (pad CHAR(250)); \
         INSERT INTO d.keyless {NUMBERS} SELECT REPEAT('x', 250) FROM n, n AS m WHERE m.i <= 80"
        ))
        .await;
    let mut config = source.config(SeedMethod::Logical);
    config.mebibytes_per_second = Some(1);
    let standby = Cluster::start_copying(&source, &config).await;
    let is_copying = |it: &wire::AgentState| it.job.iter().any(|job| job.percent.is_some());
    standby.wait_for_state(0, "rows", is_copying).await;
    source
        .run("SET lock_wait_timeout=5; ALTER TABLE d.keyless ADD b INT")
        .await;
    let is_named = |it: &wire::AgentState| {
        it.job_failure
            .iter()
            .any(|it| it.contains("`d`.`keyless` was changed"))
    };
    standby.wait_for_state(0, "the failure", is_named).await;
}

/// Installs applications and runs generated SQL before the copy, runs more after it, and inserts
/// rows throughout.
async fn assert_copy_is_exact(release: Release, seed: SeedMethod, profile: Profile) {
    let settings: Vec<_> = profile
        .config()
        .iter()
        .map(|(name, it)| format!("--{name}={it}"))
        .collect();
    let mut options = vec!["--plugin-load-add=mysql_clone.so"];
    options.extend(settings.iter().map(String::as_str));
    let mut source = Source::initialize(release, &options);
    let zone = profile.time_zone().map(|zone| ("TZ", zone));
    source.environment.extend(zone);
    source.resume().await;
    source.create_copier().await;
    let client = Client::new(&source.client());
    block_in_place(|| {
        for application in APPLICATIONS {
            let root = unpack_package(application.package, &Progress::stderr()).unwrap();
            eprintln!("{}", application.install(&client, &root).unwrap());
        }
    });
    let seeds = seeds_from_environment(1..=50).unwrap();
    let workload = block_in_place(|| Workload::generate(&client, seeds)).unwrap();
    let mut report = Report::default();
    block_in_place(|| workload.run(&client, Phase::BeforeCopy, &mut report)).unwrap();
    // The preflight check refuses other engines.
    let mut root = source.root().await;
    let conversions = "SELECT CONCAT('ALTER TABLE `', table_schema, '`.`', table_name, \
         '` ENGINE=InnoDB') FROM information_schema.tables WHERE engine IN ('MEMORY', 'MyISAM')";
    for statement in root.rows::<String>(conversions).await {
        source.run(&statement).await;
    }
    let writers = start_writers(&source, 1).await;
    let mut standby = Cluster::unstarted_standby(&source, &source.config(seed)).await;
    standby.instances[0].apply_profile(profile);
    standby.begin_copy().await;
    let prepared: Vec<(u64, usize, usize, String)> = root.rows("XA RECOVER").await;
    if seed == SeedMethod::Logical && !prepared.is_empty() {
        let is_waiting = |it: &wire::AgentState| it.job.iter().any(|job| job.stage.contains("XA"));
        standby.wait_for_state(0, "the wait", is_waiting).await;
        for (format, length, _, data) in prepared {
            let (global, branch) = data.split_at(length);
            source
                .run(&format!("XA COMMIT '{global}', '{branch}', {format}"))
                .await;
        }
    }
    standby.wait_for_copy().await;
    writers.finish().await;
    standby.open_standby().await;
    mirror_test_accounts(&source, &standby).await;
    assert_equal(&source, &standby).await;
    // The source has no named time zones, so a replicated CONVERT_TZ would give other values.
    compare::corrupt(&standby, "DELETE FROM mysql.time_zone_name").await;
    block_in_place(|| workload.run(&client, Phase::AfterCopy, &mut report)).unwrap();
    assert_equal(&source, &standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_sql_through_a_logical_copy_of_8_0() {
    assert_copy_is_exact(Release::Mysql80, SeedMethod::Logical, Profile::Default).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_sql_through_a_logical_copy_of_8_4() {
    assert_copy_is_exact(Release::Mysql84, SeedMethod::Logical, Profile::Production).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_sql_through_a_clone_of_8_4() {
    assert_copy_is_exact(Release::Mysql84, SeedMethod::Clone, Profile::Production).await;
}
