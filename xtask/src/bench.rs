//! Starts the benchmarks in `crates/agent/benches`, which need mysqld but no Kubernetes.

use testbed::host::project_root;
use testbed::image::{BuildProfile, MysqlImage, Release, binary_dir};

use crate::process::{StepError, cargo, run_with_timeout, with_mysqld, with_seaweedfs};

/// `cargo xtask bench backup`: compares backups and restores with MySQL's own tools.
pub fn measure_backup(megabytes: u64) -> Result<(), StepError> {
    run_with_timeout(&mut cargo("build --release --workspace --bin katazuke"), 30)?;
    let mut command = cargo("bench --profile dev --workspace --bench backup -- --megabytes");
    with_seaweedfs(&mut command)?.arg(megabytes.to_string());
    run_with_timeout(with_mysqld(&mut command, MysqlImage::default())?, 120)
}

/// `cargo xtask bench migrate`: compares the logical copy with an earlier release's and mydumper.
pub fn measure_migration(megabytes: u64) -> Result<(), StepError> {
    let mut command = cargo("bench --profile dev --workspace --bench migrate -- --megabytes");
    command.arg(megabytes.to_string());
    let current = binary_dir(BuildProfile::Release).join("katazuke");
    command.arg("--current").arg(current);
    command
        .arg("--earlier")
        .arg(Release::WITH_BACKUPS.program()?);
    run_with_timeout(&mut cargo("build --release --workspace --bin katazuke"), 30)?;
    run_with_timeout(with_mysqld(&mut command, MysqlImage::V8_4)?, 120)
}

/// `cargo xtask bench idle`: measures the CPU time of idle agents and their start-up.
pub fn measure_idle(binary: Option<&std::path::Path>) -> Result<(), StepError> {
    let mut command = cargo("bench --profile dev --workspace --bench idle --");
    if let Some(binary) = binary {
        // Cargo runs benchmarks in the directory of their package.
        command.arg("--binary").arg(project_root().join(binary));
    }
    run_with_timeout(with_mysqld(&mut command, MysqlImage::default())?, 30)
}

/// `cargo xtask bench rejoin`: compares binary log truncation with a new clone.
pub fn measure_rejoin(megabytes: u64) -> Result<(), StepError> {
    let mut command = cargo("bench --profile dev --workspace --bench rejoin -- --megabytes");
    command.arg(megabytes.to_string());
    run_with_timeout(with_mysqld(&mut command, MysqlImage::default())?, 30)
}
