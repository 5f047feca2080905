//! Tests Katazuke and the local cluster on cgroup v2, in a QEMU guest with Debian's kernel and
//! systemd. `files` and `qemu` run on the host, and the other modules in the guest.

mod checks;
mod database;
mod expect;
mod files;
mod qemu;

use crate::host::{
    Needs, Progress, check_prerequisites, create_folder, ensure_packages, ensure_programs,
    project_root, remove_file,
};

use super::ClusterError;

pub use checks::run_checks;

/// Each program with its Debian package. The guest uses the host's /usr.
const PROGRAMS: [(&str, &str); 4] = [
    (qemu::PROGRAM, "qemu-system-x86"),
    ("depmod", "kmod"),
    ("mke2fs", "e2fsprogs"),
    ("systemd-run", "systemd"),
];
/// The kernel parameter that identifies the guest.
const GUEST_PARAMETER: &str = "katazuke.guest=1";
/// The guest's last line of output if every check passed.
const PASSED: &str = "all cgroup v2 checks passed";

/// Boots the guest and waits for the result of [`run_checks`].
pub fn test_cgroup_v2(timeout_minutes: u32, progress: &Progress) -> Result<(), ClusterError> {
    progress.step("preparing the cgroup v2 guest");
    check_prerequisites(Needs::LocalCluster)?;
    ensure_packages(progress)?;
    ensure_programs(&PROGRAMS, progress)?;
    let kernel = files::kernel(progress)?;
    let folder = project_root().join("target/cgroup-v2-test");
    create_folder(&folder)?;
    let disk = files::root_disk(&folder, progress)?;
    let console = folder.join("console.log");
    let result = qemu::run(&kernel, &disk, &console, timeout_minutes, progress);
    remove_file(&disk)?;
    result
}

fn failure(problem: impl Into<String>) -> ClusterError {
    ClusterError::GuestTest {
        problem: problem.into(),
    }
}
