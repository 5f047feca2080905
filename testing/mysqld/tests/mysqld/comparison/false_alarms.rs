//! What differs by design, or only for a moment, is no difference.

use differential::{Client, Phase, Report, Workload, seeds_from_environment};
use tokio::task::block_in_place;
use wire::{Command, source::SeedMethod};

use super::{CONTINUOUS, WEEKLY, compare, run, start_cluster, switch_to};
use crate::tier::source::{Release, Source};
use crate::tier::wait::wait_until_applied;
use crate::tier::{Cluster, backup::start_agent, wrappers::client_program};

async fn add_instance(cluster: &mut Cluster, mysql_root_variable: &'static str) {
    let ordinal = cluster.instances.len();
    cluster.add_instance().mysql_root_variable = mysql_root_variable;
    start_agent(cluster, ordinal).await;
}

async fn add_replica(cluster: &mut Cluster) {
    add_instance(cluster, cluster.instances[0].mysql_root_variable).await;
    cluster.provision_replica(1).await;
    cluster.publish_topology(0, 0, &[1]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn memory_tables_local_accounts_events_and_an_upgraded_replica() {
    let mut cluster = Cluster::start_empty(0).await;
    add_instance(&mut cluster, "KATAZUKE_MYSQL_8_4_ROOT").await;
    cluster.bootstrap().await;
    cluster.enable_writes(0, 0).await;
    cluster.execute(0, Command::EnsureApp).await;
    add_replica(&mut cluster).await;
    let script = r#"CREATE TABLE m (n INT PRIMARY KEY) ENGINE=MEMORY; INSERT INTO m VALUES (1);
        CREATE TABLE t (n INT PRIMARY KEY, j JSON, f FLOAT); INSERT INTO t VALUES (1, '[1.5]', 0.1);
        CREATE VIEW v AS SELECT n+1 FROM t; CREATE PROCEDURE p() DO 1;
        CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.f=1;
        CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1;
        CREATE USER dba, external; GRANT ALL ON *.* TO dba; SET sql_log_bin=0;
        ALTER USER external ACCOUNT LOCK ATTRIBUTE '{"katazuke": "locked"}'"#;
    run(&cluster, 0, script).await;
    compare(&cluster, 0, 0).await;

    cluster.stop(1).await;
    let replica = &mut cluster.instances[1];
    replica.kill_agent();
    replica.mysql_root_variable = "KATAZUKE_MYSQL_ROOT";
    replica.start();
    cluster.increment_version();
    cluster.join(1, 0).await;
    compare(&cluster, 0, 0).await;
    // Like any first use, reading its definition logs the truncation of a MEMORY table (fact 31).
    // That must not count as an errant transaction.
    let replica = cluster.query_server(1).await;
    assert_eq!(replica.executed.only(replica.uuid), replica.no_op_gtids);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_instances_of_a_standby() {
    let source = Source::start(Release::Default, &[]).await;
    let mut cluster = Cluster::start_standby(&source, SeedMethod::Logical).await;
    add_replica(&mut cluster).await;
    source
        .run("CREATE DATABASE d; CREATE TABLE d.t (n INT PRIMARY KEY) SELECT 1 AS n")
        .await;
    cluster.wait_until_applied_from(&source).await;
    assert_eq!(compare(&cluster, 0, 0).await.0.last.unwrap().rows, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_sql_of_50_seeds_with_switchovers() {
    let seeds = seeds_from_environment(1..=50).unwrap();
    eprintln!("KATAZUKE_SEEDS={}-{}", seeds.start(), seeds.end());
    let cluster = start_cluster(2).await;
    cluster.configure_comparison(CONTINUOUS).await;
    let clients = [0, 1].map(|ordinal| {
        let mut command = client_program("mysql");
        command.args(["--user=hand", "--password=hand", "--socket"]);
        Client::new(command.arg(cluster.instances[ordinal].path("run/mysqld.sock")))
    });
    let workload = block_in_place(|| Workload::generate(&clients[0], seeds)).unwrap();
    let mut report = Report::default();
    for (primary, phase) in [(0, Phase::BeforeCopy), (1, Phase::AfterCopy)] {
        let is_comparing = |it: &wire::comparison::State| it.running_since_seconds.is_some();
        cluster
            .wait_for_comparison(primary, "a comparison", is_comparing)
            .await;
        block_in_place(|| workload.run(&clients[primary], phase, &mut report)).unwrap();
        wait_until_applied(&cluster, 1 - primary, primary).await;
        switch_to(&cluster, 1 - primary).await;
    }
    cluster.configure_comparison(WEEKLY).await;
    // The first request can join a comparison that began during the workload.
    for _ in 0..2 {
        assert_ne!(compare(&cluster, 0, 0).await.0.last.unwrap().rows, 0);
    }
    for instance in &cluster.instances {
        let log = instance.log();
        assert_eq!(
            log.lines()
                .find(|it| it.contains("differs from the primary")),
            None
        );
    }
}
