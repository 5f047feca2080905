//! Checks the machine and fetches what the selected steps need, before the first of them runs.

use std::collections::BTreeSet;

use host::{
    Needs, Progress, check_platform, check_prerequisites, conda_mysql, has_micromamba, local_kube,
    prebuilt_kubernetes, project_root,
};
use nix::sys::statvfs::statvfs;

use super::plan::{is_default, needs_image};
use super::process::{StepError, cargo, run_with_timeout, xtask};
use super::selection::Selection;
use super::step::Step;
use super::tier::{Machine, Scope, Tier};

/// The peak disk use of a first run (docs/performance.md), rounded up.
const DEFAULT_GIB: u128 = 12;
const CI_GIB: u128 = 20;
/// Allows for compiling Kubernetes where no prebuilt binaries are available.
const FETCH_TIMEOUT_MINUTES: u64 = 90;

pub(super) fn machine() -> Machine {
    if check_platform().is_err() {
        Machine::OtherPlatform
    } else if has_micromamba() {
        Machine::WithMicromamba
    } else {
        Machine::WithoutMicromamba
    }
}

pub(super) fn prepare(
    steps: &[(Tier, Step)],
    selection: &Selection,
    mysql: &str,
) -> Result<(), StepError> {
    if selection.is_default() {
        warn_about_disk_space(DEFAULT_GIB);
    } else if selection.has_all_tiers() {
        check_prerequisites(Needs::AllTests)?;
        warn_about_disk_space(CI_GIB);
    } else if steps.iter().any(|(tier, _)| tier.needs_kubernetes()) {
        check_prerequisites(Needs::LocalCluster)?;
    } else if steps.iter().any(needs_image) && !nix::unistd::geteuid().is_root() {
        return Err(StepError::NotRoot);
    }
    run_with_timeout(&mut cargo("fetch"), FETCH_TIMEOUT_MINUTES)?;
    // The default steps are prepared here, because xtask takes minutes to compile.
    let mut tiers = BTreeSet::new();
    for (tier, step) in steps.iter().filter(|(tier, _)| !tier.needs_only_rust()) {
        if *tier == Tier::Apiserver {
            if prebuilt_kubernetes(&Progress::stderr())?.is_none() {
                local_kube(&Progress::stderr())?;
            }
        } else if is_default(step) {
            conda_mysql(mysql, &Progress::stderr())?;
        } else {
            tiers.insert(format!("--tier={tier}"));
        }
    }
    if tiers.is_empty() {
        return Ok(());
    }
    let mut fetch = xtask("fetch")?;
    fetch.env(super::MYSQL_VARIABLE, mysql).args(tiers);
    fetch.args((selection.scope() == Scope::Full).then_some("--full"));
    run_with_timeout(&mut fetch, FETCH_TIMEOUT_MINUTES)
}

/// Not an error, because earlier runs may have filled the caches.
pub fn warn_about_disk_space(needed_gib: u128) {
    let root = project_root();
    let Ok(disk) = statvfs(&root) else { return };
    let free = (u128::from(disk.blocks_available()) * u128::from(disk.fragment_size())) >> 30;
    if free < needed_gib {
        eprintln!(
            "warning: the file system of {} has {free} GiB free, and a first run needs about \
             {needed_gib} GiB; free some space, or the run may fail",
            root.display()
        );
    }
}
