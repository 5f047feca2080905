//! `cargo xtask bench`

use std::process::ExitCode;

use clap::{Args, Subcommand};
use drills::bench::fleet::{FleetOptions, bench_fleet};
use drills::bench::in_use::writers::{WritersOptions, bench_writers};
use drills::bench::in_use::{InUseOptions, bench_in_use};
use drills::bench::{BenchScenario, bench, table};
use xtask::bench::{
    BackupOptions, ProxyOptions, measure_backup, measure_comparison, measure_fetch, measure_idle,
    measure_migration, measure_proxy, measure_recovery, measure_rejoin, measure_search,
    measure_tenants,
};

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Measure only this fault, on an empty database; may be repeated. By default, all of them are
    /// measured, followed by `in-use`.
    #[arg(long = "only", value_enum)]
    parts: Vec<BenchScenario>,
    #[command(subcommand)]
    what: Option<Benchmark>,
}

#[derive(Debug, Subcommand)]
enum Benchmark {
    /// Compare backup, restore and replay with CLONE, mysqldump and mysqlbinlog. Needs no
    /// Kubernetes.
    Backup(BackupOptions),
    /// Measure one operator with many simulated clusters and one real cluster.
    Fleet(FleetOptions),
    /// Measure the CPU time of idle agents and their mysqld, and start-up. Needs no Kubernetes.
    Idle {
        /// The `katazuke` binary to measure, such as a release build. Defaults to a debug build.
        #[arg(long)]
        binary: Option<std::path::PathBuf>,
    },
    /// Compare switchover and failover on a database in use with those on an empty database.
    InUse(InUseOptions),
    /// Compare MySQL settings by throughput and failover time under 64 writers.
    Writers(WritersOptions),
    /// Measure the comparison of three instances against pt-table-checksum. Needs no Kubernetes.
    Compare {
        /// The size of the table.
        #[arg(long, default_value_t = 1_000_000)]
        rows: u32,
    },
    /// Measure how the work grows from 2,000 to 20,000 tables. Needs no Kubernetes.
    Tenants,
    /// Compare `recover` with a restore. Needs no Kubernetes.
    Recover,
    /// Compare `backup search` with mysqlbinlog. Needs no Kubernetes.
    Search,
    /// Measure the restore of 12,000 small segments from a slow store. Needs no Kubernetes.
    Fetch {
        /// The absolute path of a release build of `katazuke` to compare with.
        #[arg(long)]
        baseline: std::path::PathBuf,
    },
    /// Compare the logical copy with `mysqldump | mysql`, and with mydumper if it is installed.
    /// Needs no Kubernetes.
    Migrate {
        /// Data size in MB. Needs four times as much disk space, plus 3 GB.
        #[arg(long, default_value_t = 200)]
        megabytes: u64,
    },
    /// Compare the proxy with HAProxy and MySQL Router, and measure its memory. Needs no
    /// Kubernetes.
    Proxy(ProxyOptions),
    /// Compare binary log truncation and re-cloning for rejoining a former primary. Needs no
    /// Kubernetes.
    Rejoin {
        /// Data size in MB. Needs twice as much disk space.
        #[arg(long, default_value_t = 0)]
        megabytes: u64,
    },
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    match arguments.what {
        Some(Benchmark::Backup(ref options)) => measure_backup(options)?,
        Some(Benchmark::Compare { rows }) => measure_comparison(rows)?,
        Some(Benchmark::Tenants) => measure_tenants()?,
        Some(Benchmark::Recover) => measure_recovery()?,
        Some(Benchmark::Search) => measure_search()?,
        Some(Benchmark::Fetch { ref baseline }) => measure_fetch(baseline)?,
        Some(Benchmark::Fleet(ref options)) => bench_fleet(options)?,
        Some(Benchmark::Idle { ref binary }) => measure_idle(binary.as_deref())?,
        Some(Benchmark::InUse(ref options)) => bench_in_use(options)?,
        Some(Benchmark::Writers(ref options)) => bench_writers(options)?,
        Some(Benchmark::Migrate { megabytes }) => measure_migration(megabytes)?,
        Some(Benchmark::Proxy(ref options)) => measure_proxy(options)?,
        Some(Benchmark::Rejoin { megabytes }) => measure_rejoin(megabytes)?,
        None if arguments.parts.is_empty() => {
            println!("\n{}", table(&bench(&BenchScenario::ALL)?));
            bench_in_use(&InUseOptions::DEFAULT)?;
        }
        None => println!("\n{}", table(&bench(&arguments.parts)?)),
    }
    Ok(ExitCode::SUCCESS)
}
