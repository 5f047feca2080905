//! Starts the benchmarks in `testing/mysqld/benches`, which need mysqld but no Kubernetes.

use std::path::PathBuf;

use clap::{Args, ValueEnum, value_parser};
use runner::process::{StepError, cargo, run_with_timeout, with_mysqld};
use testbed::host::{
    HostError, Progress, build_if_missing, cache_folder, ensure_packages, ensure_programs,
    project_root, remove_folder, rename,
};
use testbed::image::{BuildProfile, Release, binary_dir, extract_debian_packages};
use testbed::tools;

/// The options of `cargo xtask bench backup`.
#[derive(Debug, Args)]
pub struct BackupOptions {
    /// Data size in MB. Needs six times as much disk space, plus 4 GB.
    #[arg(long, default_value_t = 200)]
    megabytes: u64,
    /// Only compare uploads and restores with and without encryption. Needs twice the disk space.
    #[arg(long)]
    encryption: bool,
}

/// The options of `cargo xtask bench proxy`.
#[derive(Debug, Args)]
pub struct ProxyOptions {
    /// Run only this part; may be repeated.
    #[arg(long = "only", value_enum, default_values_t = ProxyPart::value_variants().to_vec())]
    parts: Vec<ProxyPart>,
    /// The duration of each sysbench run. A round has 20 runs.
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u32).range(1..=30))]
    seconds: u32,
    /// The number of sysbench rounds.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..=30))]
    rounds: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ProxyPart {
    /// sysbench: direct, and through HAProxy, MySQL Router and the proxy.
    Throughput,
    /// Memory and switchovers with up to 5,000 idle sessions.
    Sessions,
    /// Logins per second with 10 and 5,000 accounts.
    Logins,
    /// Peak memory while a 1 GB result streams.
    Stream,
}

/// `cargo xtask bench backup`: compares backups and restores with MySQL's own tools.
pub fn measure_backup(options: &BackupOptions) -> Result<(), StepError> {
    let mut command = with_release_binary("backup")?;
    command.arg(format!("--megabytes={}", options.megabytes));
    command.args(options.encryption.then_some("--encryption"));
    run_with_timeout(with_mysqld(&mut command, "9.7")?, 120)
}

/// `cargo xtask bench migrate`: compares the logical copy with an earlier release's and mydumper.
pub fn measure_migration(megabytes: u64) -> Result<(), Box<dyn std::error::Error>> {
    let mut command = cargo("bench --profile dev --workspace --bench migrate -- --megabytes");
    command.arg(megabytes.to_string());
    let current = binary_dir(BuildProfile::Release).join("katazuke");
    command.arg("--current").arg(current);
    command
        .arg("--earlier")
        .arg(Release::WITH_BACKUPS.program()?);
    run_with_timeout(&mut cargo("build --release --workspace --bin katazuke"), 30)?;
    Ok(run_with_timeout(with_mysqld(&mut command, "8.4")?, 120)?)
}

/// `cargo xtask bench compare`: measures the comparison of the instances against pt-table-checksum.
pub fn measure_comparison(rows: u32) -> Result<(), StepError> {
    let programs = [
        ("sysbench", "sysbench"),
        ("pt-table-checksum", "percona-toolkit"),
    ];
    ensure_programs(&programs, &Progress::stderr())?;
    let mut command = with_release_binary("compare")?;
    command.arg(format!("--rows={rows}"));
    run_with_timeout(with_mysqld(&mut command, "8.4")?, 30)
}

/// `cargo xtask bench tenants`: measures backups, comparisons, copies and idle CPU at two sizes.
pub fn measure_tenants() -> Result<(), StepError> {
    let mut command = with_release_binary("tenants")?;
    run_with_timeout(with_mysqld(&mut command, "9.7")?, 120)
}

/// `cargo xtask bench recover`: compares a recovery of deleted rows with a restore.
pub fn measure_recovery() -> Result<(), StepError> {
    let mut command = cargo("bench --profile dev --workspace --bench recover");
    run_with_timeout(with_mysqld(&mut command, "9.7")?, 30)
}

/// `cargo xtask bench search`: compares `backup search` with mysqlbinlog.
pub fn measure_search() -> Result<(), StepError> {
    let mut command = with_release_binary("search")?;
    run_with_timeout(with_mysqld(&mut command, "9.7")?, 60)
}

/// `cargo xtask bench fetch`: compares the restore of many small segments with another program's.
pub fn measure_fetch(baseline: &std::path::Path) -> Result<(), StepError> {
    let mut command = with_release_binary("fetch")?;
    command.arg("--baseline").arg(baseline);
    run_with_timeout(with_mysqld(&mut command, "9.7")?, 60)
}

/// Builds the release binary, and returns the command that runs `benchmark` with it.
fn with_release_binary(benchmark: &str) -> Result<std::process::Command, StepError> {
    run_with_timeout(&mut cargo("build --release --workspace --bin katazuke"), 30)?;
    let mut command = cargo("bench --profile dev --workspace --bench");
    command.args([benchmark, "--", "--binary"]);
    command.arg(binary_dir(BuildProfile::Release).join("katazuke"));
    Ok(command)
}

/// `cargo xtask bench idle`: measures the CPU time of idle agents and their start-up.
pub fn measure_idle(binary: Option<&std::path::Path>) -> Result<(), StepError> {
    let mut command = cargo("bench --profile dev --workspace --bench idle --");
    if let Some(binary) = binary {
        // Cargo runs benchmarks in the directory of their package.
        command.arg("--binary").arg(project_root().join(binary));
    }
    run_with_timeout(with_mysqld(&mut command, "9.7")?, 30)
}

/// `cargo xtask bench proxy`: compares the proxy with HAProxy and MySQL Router.
pub fn measure_proxy(options: &ProxyOptions) -> Result<(), StepError> {
    let ProxyOptions {
        parts,
        seconds,
        rounds,
    } = options;
    let mut command = cargo("bench --profile dev --workspace --bench proxy -- --binary");
    command.arg(binary_dir(BuildProfile::Release).join("katazuke"));
    command.args([format!("--seconds={seconds}"), format!("--rounds={rounds}")]);
    for part in parts.iter().filter_map(ValueEnum::to_possible_value) {
        command.args(["--only", part.get_name()]);
    }
    if parts.contains(&ProxyPart::Throughput) {
        let progress = Progress::stderr();
        tools::SYSBENCH.install(&progress)?;
        command.arg("--baselines").arg(unpack_baselines(&progress)?);
    }
    run_with_timeout(&mut cargo("build --release --workspace --bin katazuke"), 30)?;
    let minutes = 30 + u64::from(seconds * rounds);
    run_with_timeout(with_mysqld(&mut command, "9.7")?, minutes)
}

/// Unpacks HAProxy, MySQL Router and their libraries into the cache, and returns the root
/// directory. Only Debian sid has MySQL Router, and installing the packages would start services.
fn unpack_baselines(progress: &Progress) -> Result<PathBuf, HostError> {
    let root = cache_folder().join("proxy-baselines");
    build_if_missing(&root, || {
        ensure_packages(progress)?;
        progress.step("unpacking the Debian packages haproxy and mysql-router");
        let unfinished = root.with_extension("unfinished");
        remove_folder(&unfinished)?;
        extract_debian_packages("sid", "haproxy,mysql-router", &unfinished)?;
        rename(&unfinished, &root)
    })?;
    Ok(root)
}

/// `cargo xtask bench rejoin`: compares binary log truncation with a new clone.
pub fn measure_rejoin(megabytes: u64) -> Result<(), StepError> {
    let mut command = cargo("bench --profile dev --workspace --bench rejoin -- --megabytes");
    command.arg(megabytes.to_string());
    run_with_timeout(with_mysqld(&mut command, "9.7")?, 30)
}
