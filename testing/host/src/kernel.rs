//! What the local cluster requires of the kernel: cgroups and modules.

use std::path::Path;
use std::process::Command;

use super::run::search_path;
use super::{HostError, cgroup, read, run, succeeds};

/// Loading on demand is not enough: kube-proxy writes the sysctls of
/// `nf_conntrack` before it adds a rule, and `loop` depends on udev.
const MODULES: [&str; 7] = [
    "bridge",
    "loop",
    "nf_conntrack",
    "nf_tables",
    "overlay",
    "veth",
    "xfs",
];

/// Checks for root and usable cgroups, and loads missing kernel modules. They stay loaded.
pub fn prepare_kernel() -> Result<(), HostError> {
    if !nix::unistd::geteuid().is_root() {
        return Err(HostError::NotRoot);
    }
    cgroup::check()?;
    let release = read(Path::new("/proc/sys/kernel/osrelease"))?;
    // Containers and kernels with everything built in have no module directory.
    if !Path::new("/lib/modules").join(release.trim()).exists() {
        return Ok(());
    }
    for module in MODULES {
        if !Path::new("/sys/module").join(module).exists() {
            run(&mut modprobe(module)).map_err(|source| HostError::KernelModule {
                module,
                source: Box::new(source),
            })?;
        }
    }
    // Not required, but kube-proxy loads it to look for old IPVS rules. Loading it
    // here keeps the set of sysctls the same before and after a cluster runs.
    succeeds(&mut modprobe("ip_vs"));
    Ok(())
}

fn modprobe(module: &str) -> Command {
    let mut command = Command::new("modprobe");
    command.env("PATH", search_path()).arg(module);
    command
}
