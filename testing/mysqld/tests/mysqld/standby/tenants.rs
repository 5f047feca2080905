//! Migration of a source with a schema and an account for each tenant.

use std::cell::Cell;

use wire::AgentState;
use wire::source::SeedMethod;

use super::compare::{assert_equal, mirror_test_accounts};
use crate::tier::Cluster;
use crate::tier::source::{Release, Source};

async fn assert_tenants_can_be_created_during_the_copy(release: Release) {
    let source = Source::start(release, &[]).await;
    source.run("CREATE USER shared").await;
    let standby = Cluster::start_copying(&source, &source.config(SeedMethod::Logical)).await;
    let is_copied = Cell::new(false);
    let create = async {
        let mut count = 0;
        while !is_copied.get() {
            count += 1;
            let name = format!("tenant{count}");
            // The pause bounds the number of tenants.
            let statements = format!(
                "CREATE DATABASE {name}; USE {name}; CREATE TABLE t (id INT PRIMARY KEY); \
                 INSERT INTO t VALUES ({count}); CREATE VIEW v AS TABLE t; CREATE USER {name}; \
                 GRANT ALL ON {name}.* TO {name}, shared; DO SLEEP(0.05)"
            );
            source.run(&statements).await;
        }
    };
    let copy = async {
        standby.wait_for_copy().await;
        is_copied.set(true);
    };
    tokio::join!(create, copy);
    standby.open_standby().await;
    standby.wait_until_applied_from(&source).await;
    mirror_test_accounts(&source, &standby).await;
    assert_equal(&standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tenants_can_be_created_during_the_copy() {
    assert_tenants_can_be_created_during_the_copy(Release::Default).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tenants_can_be_created_on_8_0_during_the_copy() {
    assert_tenants_can_be_created_during_the_copy(Release::Mysql80).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_change_to_an_object_of_the_snapshot_discards_it() {
    let source = Source::start(Release::Mysql84, &[]).await;
    let objects = "CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, a INT); CREATE USER u;
        CREATE TABLE d.p (id INT) STATS_PERSISTENT=0 PARTITION BY RANGE (id) (PARTITION a VALUES LESS THAN (1))";
    source.run(objects).await;
    // These steps only read from the target.
    let options = copy::Options {
        source: source.root_options(),
        target: source.root_options(),
        readers: 1,
        loaders: 1,
        bytes_per_second: 1,
        report: &drop,
    };
    for (change, expected) in [
        ("CREATE TABLE d.n (a INT); GRANT ALL ON d.* TO u", None),
        ("INSERT INTO d.t VALUES (1, 1); ANALYZE TABLE d.t", None),
        ("ALTER TABLE d.t ADD b INT", Some("d.t")),
        ("ALTER TABLE d.t ADD KEY (a)", Some("d.t")),
        (
            "ALTER TABLE d.t ADD CHECK (a > 0) NOT ENFORCED",
            Some("d.t"),
        ),
        (
            "ALTER TABLE d.p ADD PARTITION (PARTITION b VALUES LESS THAN (2))",
            Some("d.p"),
        ),
        ("DROP TABLE d.n", Some("d.n")),
        ("REVOKE ALL ON d.* FROM u", Some("the access of u@% to d")),
        ("ALTER USER u IDENTIFIED BY 'new'", Some("the account u@%")),
    ] {
        let mut copy = copy::LogicalCopy::begin(&options).await.unwrap();
        source.run(change).await;
        let changed = match copy
            .verify_accounts()
            .await
            .and(copy.read_definitions().await)
        {
            Ok(()) => None,
            Err(copy::Error::Changed(name)) => Some(name),
            Err(error) => panic!("{change}: {error}"),
        };
        assert_eq!(changed.as_deref(), expected, "{change}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preflight_opens_only_tables_that_may_have_a_defect() {
    let mut source = Source::start(Release::Mysql80, &[]).await;
    let objects = "CREATE DATABASE d; CREATE TABLE d.`plain-é` (id INT PRIMARY KEY);
        CREATE TABLE d.parts (id INT) PARTITION BY HASH (id) PARTITIONS 2;
        INSTALL PLUGIN simple_parser SONAME 'mypluglib.so';
        CREATE TABLE d.words (t TEXT, FULLTEXT (t) WITH PARSER simple_parser)";
    source.run(objects).await;
    source.stop().await;
    source.resume().await;
    let standby = Cluster::start_copying(&source, &source.config(SeedMethod::Logical)).await;
    let is_named = |it: &AgentState| it.job_failure.iter().any(|it| it.contains(": d.words."));
    standby.wait_for_state(0, "the obstacle", is_named).await;
    let opened = "SELECT GROUP_CONCAT(DISTINCT object_name) FROM performance_schema.table_handles \
         WHERE object_schema='d'";
    assert_eq!(source.select(opened).await, "words");
}
