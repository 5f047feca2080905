//! `cargo xtask bench tenants`: measures how operations and the idle CPU time grow with the number
//! of tables. Each tenant has a database with ten tables, an account and a scheduled event.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use bench::resources::CpuMeter;
use bench::statistics::median;
use clap::ValueEnum;
use futures::future::join_all;
use mysql_async::prelude::Queryable;
use testbed::image::MysqlImage::V9_7;
use tokio::time::sleep;
use wire::source::{SeedMethod, SourceConfig, SourceTls};
use wire::{Command, upgrade_check};

use super::steps::{ON_REQUEST, agent_pid, clone, compare_equal, wait_for_data, watch_agents};
use super::{process::Process, run_on};
use crate::tier::backup::{Backups, unstarted_cluster};
use crate::tier::{Cluster, instance::Instance};
use crate::{Outcome, program::Program};

const TABLES_PER_TENANT: usize = 10;
const LOADERS: usize = 4;
const TABLE: &str = "(id BIGINT AUTO_INCREMENT PRIMARY KEY, owner INT NOT NULL, name VARCHAR(100), \
     created DATETIME DEFAULT CURRENT_TIMESTAMP, KEY (owner))";
const SETTINGS: [&str; 2] = [
    "innodb_buffer_pool_size=1G",
    "innodb_redo_log_capacity=256M",
];
/// Sizes the temporary servers of the backup and the copy.
const MEMORY: &str = "--memory-bytes=4294967296";
const COPY_TIMEOUT: Duration = Duration::from_hours(2);
const SCRAPE_INTERVAL: Duration = Duration::from_secs(15);

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    program: Program,
    /// The numbers of tables. Ratios refer to the first.
    #[arg(long, value_delimiter = ',', default_value = "2000,20000")]
    tables: Vec<usize>,
    /// The operations to measure. Defaults to all.
    #[arg(long, value_delimiter = ',')]
    only: Vec<Operation>,
    /// The duration of the idle measurement. A minute includes each periodic check.
    #[arg(long, default_value_t = 60)]
    idle_seconds: u64,
}

/// In the order of execution. `Idle` is last because it kills the agents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum Operation {
    UpgradeCheck,
    Comparison,
    Backup,
    Copy,
    Idle,
}

pub(crate) fn start(options: &Options) -> Outcome {
    run_on(V9_7, Some(&options.program), 120, measure(options))
}

async fn measure(options: &Options) {
    let mut operations = Operation::value_variants().to_vec();
    operations.retain(|it| options.only.is_empty() || options.only.contains(it));
    let mut first = BTreeMap::new();
    for tables in &options.tables {
        let tenants = tables.div_ceil(TABLES_PER_TENANT);
        println!("{} tables, {tenants} accounts", tenants * TABLES_PER_TENANT);
        let mut cluster = start_cluster(tenants).await;
        for operation in &operations {
            let duration = match operation {
                Operation::UpgradeCheck => check_upgrade(&cluster.instances[0]).await,
                Operation::Comparison => compare_equal(&cluster).await,
                Operation::Backup => back_up(&cluster).await,
                Operation::Copy => copy(&cluster.instances[0]).await,
                Operation::Idle => {
                    measure_idle(&mut cluster, Duration::from_secs(options.idle_seconds)).await;
                    continue;
                }
            };
            let ratio = duration.div_duration_f64(*first.entry(operation).or_insert(duration));
            println!("  {operation:?}: {duration:.2?}, ratio {ratio:.1}");
        }
    }
}

/// Loads the primary without binary logging, and then clones its replica.
async fn start_cluster(tenants: usize) -> Cluster {
    let cluster = Cluster::start_empty(2).await;
    for instance in &cluster.instances {
        instance.append_to_my_cnf(&SETTINGS.join("\n"));
    }
    cluster.bootstrap().await;
    cluster.enable_writes(0, 0).await;
    cluster.execute(0, Command::EnsureApp).await;
    let started = Instant::now();
    let primary = &cluster.instances[0];
    join_all((0..LOADERS).map(|first| load(primary, (first..tenants).step_by(LOADERS)))).await;
    println!("  loaded in {:.1?}", started.elapsed());

    let started = Instant::now();
    clone(&cluster, 0, 1, COPY_TIMEOUT).await;
    cluster.join(1, 0).await;
    cluster.execute(0, Command::SemiSync { k: 1 }).await;
    cluster.execute(1, Command::ServeReads).await;
    cluster.configure_comparison(ON_REQUEST).await;
    cluster.publish_topology(0, 1, &[1]).await;
    println!("  cloned in {:.1?}", started.elapsed());
    cluster
}

async fn load(primary: &Instance, tenants: impl Iterator<Item = usize>) {
    let mut admin = primary.admin_client().await.unwrap();
    admin.query_drop("SET sql_log_bin=0").await.unwrap();
    for tenant in tenants {
        let name = format!("tenant{tenant}");
        let mut statements = vec![
            format!("CREATE DATABASE {name}"),
            format!("CREATE USER {name} IDENTIFIED BY '{name}'"),
            format!("GRANT ALL ON {name}.* TO {name}"),
            format!(
                "CREATE DEFINER={name} EVENT {name}.cleanup \
                 ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 1 DAY DO DO 1"
            ),
        ];
        let tables = (0..TABLES_PER_TENANT).map(|it| format!("{name}.t{it}"));
        statements.extend(
            tables
                .clone()
                .map(|it| format!("CREATE TABLE {it} {TABLE}")),
        );
        statements.push("BEGIN".to_owned());
        let rows = "(owner, name) VALUES (1, 'a'), (2, 'b'), (3, 'c')";
        statements.extend(tables.map(|it| format!("INSERT INTO {it} {rows}")));
        statements.push("COMMIT".to_owned());
        for statement in statements {
            admin.query_drop(statement).await.unwrap();
        }
    }
}

/// Returns the median of three checks, because one takes only a fraction of a second.
async fn check_upgrade(instance: &Instance) -> Duration {
    let request = upgrade_check::Request {
        target: "9.7".to_owned(),
        my_cnf: String::new(),
    };
    let mut durations = [Duration::ZERO; 3];
    for duration in &mut durations {
        let body = serde_json::to_vec(&request).unwrap();
        let started = Instant::now();
        let response = instance.post(&instance.operator, upgrade_check::PATH, body);
        let (status, body) = response.await.unwrap();
        assert_eq!(status, 200, "{}", String::from_utf8_lossy(&body));
        *duration = started.elapsed();
    }
    median(&durations).unwrap()
}

/// Includes the test restore, whose failure fails the command.
async fn back_up(cluster: &Cluster) -> Duration {
    let backups = Backups::new().await;
    backups.route_to(cluster, 0);
    let archiver = backups.start_archiver(cluster);
    let result = format!("--termination-log={}", backups.path("result").display());
    let more = [
        "--name=tenants",
        "--verify-every-seconds=86400",
        MEMORY,
        &result,
    ];
    let backup = Process::start(&backups.create_arguments(cluster, &[1], &more)).wait();
    archiver.stop().await;
    backup.duration
}

/// Includes the preflight. The primary serves as the source, so that the data is loaded only once.
async fn copy(source: &Instance) -> Duration {
    let mut admin = source.admin_client().await.unwrap();
    for statement in [
        "CREATE USER copier IDENTIFIED BY 'copier'",
        "GRANT ALL ON *.* TO copier",
    ] {
        admin.query_drop(statement).await.unwrap();
    }
    let mut standby = unstarted_cluster().await;
    standby.configure_source(&SourceConfig {
        compress: false,
        host: "127.0.0.1".to_owned(),
        port: source.mysql_port,
        user: "copier".to_owned(),
        password: "copier".to_owned(),
        tls: SourceTls::Required,
        seed: Some(SeedMethod::Logical),
        copy_connections: None,
        mebibytes_per_second: None,
    });
    standby.set_standby(true);
    standby.instances[0].arguments.push(MEMORY.to_owned());
    let started = Instant::now();
    standby.begin_copy().await;
    wait_for_data(&standby.instances[0], COPY_TIMEOUT).await;
    started.elapsed()
}

/// Compares each instance, with a watch stream and scrapes, with the same mysqld without its agent.
async fn measure_idle(cluster: &mut Cluster, duration: Duration) {
    let mysqld_meter = |it: &Instance| CpuMeter::start_precise(it.mysqld_pid());
    watch_agents(cluster).await;
    // Active mode and the checks that follow it end meanwhile.
    sleep(duration / 3).await;
    let meters = [0, 1].map(|ordinal| {
        let instance = &cluster.instances[ordinal];
        [
            CpuMeter::start_precise(agent_pid(instance)),
            mysqld_meter(instance),
        ]
    });
    let started = Instant::now();
    while let Some(remaining) = duration.checked_sub(started.elapsed()) {
        for instance in &cluster.instances {
            assert_eq!(instance.probe("/metrics").await.0, 200);
        }
        sleep(SCRAPE_INTERVAL.min(remaining)).await;
    }
    let managed = meters.map(|meters| meters.map(|it| it.percent().unwrap()));
    cluster.instances.iter_mut().for_each(Instance::kill_agent);
    let meters = [0, 1].map(|ordinal| mysqld_meter(&cluster.instances[ordinal]));
    sleep(duration / 2).await;
    for (ordinal, role) in ["primary", "replica"].into_iter().enumerate() {
        let ([agent, mysqld], alone) = (managed[ordinal], meters[ordinal].percent().unwrap());
        let extra = agent + mysqld - alone;
        println!(
            "  Idle {role}: {extra:.2}% of a core more than unmanaged \
             (agent {agent:.2}%, mysqld {mysqld:.2}%, unmanaged mysqld {alone:.2}%)"
        );
    }
}
