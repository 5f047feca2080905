//! Installs missing Debian packages. Without root, reports the command to run instead.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::paths::lock;
use super::run::{is_installed, search_path};
use super::{
    HostError, Progress, build_if_missing, cache_folder, create_folder, remove_folder, rename, run,
};

/// A program and the Debian package that has it.
const PROGRAMS: [(&str, &str); 18] = [
    ("containerd", "containerd"),
    ("ctr", "containerd"),
    ("runc", "runc"),
    ("/usr/lib/cni/ptp", "containernetworking-plugins"),
    ("nft", "nftables"),
    ("iptables", "iptables"),
    ("mkfs.xfs", "xfsprogs"),
    ("xfs_io", "xfsprogs"),
    ("mmdebstrap", "mmdebstrap"),
    (
        "/usr/share/keyrings/debian-archive-keyring.gpg",
        "debian-archive-keyring",
    ),
    ("ip", "iproute2"),
    ("losetup", "mount"),
    ("findmnt", "util-linux"),
    ("nsenter", "util-linux"),
    ("setpriv", "util-linux"),
    ("unshare", "util-linux"),
    ("strip", "binutils"),
    ("sysctl", "procps"),
];

/// Installs the local cluster's missing packages. Concurrent calls are safe.
pub fn ensure_packages(progress: &Progress) -> Result<(), HostError> {
    ensure_programs(&PROGRAMS, progress)
}

/// Installs the package of each missing `(program, package)`. Concurrent calls are safe.
pub fn ensure_programs(programs: &[(&str, &str)], progress: &Progress) -> Result<(), HostError> {
    // Lock first: during an installation, a program exists before it is usable.
    let _lock = lock_apt()?;
    let packages = packages_to_install(programs)?;
    if packages.is_empty() {
        return Ok(());
    }
    progress.step(&format!("installing {} with apt-get", packages.join(", ")));
    let mut install = Command::new("apt-get");
    install
        .env("PATH", search_path())
        .env("DEBIAN_FRONTEND", "noninteractive")
        .args(["install", "--yes", "--quiet", "--no-install-recommends"])
        .args(["-o", "DPkg::Lock::Timeout=600"])
        .args(packages);
    run_with_current_lists(&mut install)
}

/// Downloads the `.deb` file of `package` into `folder`. Concurrent calls are safe.
pub fn download_package(package: &str, folder: &Path) -> Result<(), HostError> {
    let _lock = lock_apt()?;
    let mut download = Command::new("apt-get");
    download
        .current_dir(folder)
        .args(["download", "--quiet", package]);
    run_with_current_lists(&mut download)
}

/// Extracts `package` into the cache without installing it, and returns the root of its files.
pub fn unpack_package(package: &str, progress: &Progress) -> Result<PathBuf, HostError> {
    let folder = cache_folder().join(package);
    build_if_missing(&folder, || {
        progress.step(&format!("unpacking the Debian package {package}"));
        let unfinished = folder.with_extension("unfinished");
        remove_folder(&unfinished)?;
        create_folder(&unfinished)?;
        download_package(package, &unfinished)?;
        run(Command::new("sh")
            .current_dir(&unfinished)
            .args(["-c", "dpkg-deb --extract *.deb files"]))?;
        rename(&unfinished.join("files"), &folder)?;
        remove_folder(&unfinished)
    })?;
    Ok(folder)
}

/// Fails if [`ensure_packages`] would fail even for root.
pub(super) fn check_packages() -> Result<(), HostError> {
    if is_installed("apt-get") {
        return Ok(());
    }
    packages_to_install(&PROGRAMS).map(drop)
}

fn packages_to_install<'a>(programs: &[(&str, &'a str)]) -> Result<Vec<&'a str>, HostError> {
    let (missing, mut packages): (Vec<&str>, Vec<&str>) = programs
        .iter()
        .copied()
        .filter(|(program, _)| !is_installed(program))
        .unzip();
    packages.sort_unstable();
    packages.dedup();
    if missing.is_empty() || (nix::unistd::geteuid().is_root() && is_installed("apt-get")) {
        return Ok(packages);
    }
    Err(HostError::MissingPrograms {
        programs: missing.join(", "),
        packages: packages.join(" "),
    })
}

/// `apt-get update` fails instead of waiting when another one is running.
fn lock_apt() -> Result<File, HostError> {
    lock(&cache_folder().join("apt.lock"))
}

fn run_with_current_lists(apt_get: &mut Command) -> Result<(), HostError> {
    if run(apt_get).is_ok() {
        return Ok(());
    }
    // The package lists may be missing or older than the mirror.
    run(Command::new("apt-get").args(["update", "--quiet"]))?;
    run(apt_get).map(drop)
}
