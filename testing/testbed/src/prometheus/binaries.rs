//! Unpacks Prometheus and promtool from Debian's package into the cache. Installing it would start
//! a system service.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::host::{
    HostError, Progress, build_if_missing, cache_folder, create_folder, download_package,
    remove_folder, run,
};

const PACKAGE: &str = "prometheus";

/// The paths of the binaries.
#[derive(Debug, Clone)]
pub struct PrometheusBinaries {
    /// The server.
    pub prometheus: PathBuf,
    /// What checks rules and asks a server.
    pub promtool: PathBuf,
}

/// Unpacks the binaries unless they are cached.
pub fn ensure_binaries(progress: &Progress) -> Result<PrometheusBinaries, HostError> {
    let folder = cache_folder().join("prometheus");
    build_if_missing(&folder, || unpack(&folder, progress))?;
    let program = |name: &str| folder.join("usr/bin").join(name);
    Ok(PrometheusBinaries {
        prometheus: program("prometheus"),
        promtool: program("promtool"),
    })
}

fn unpack(to: &Path, progress: &Progress) -> Result<(), HostError> {
    progress.step("unpacking Prometheus from its Debian package");
    let unfinished = to.with_extension("unfinished");
    remove_folder(&unfinished)?;
    create_folder(&unfinished)?;
    download_package(PACKAGE, &unfinished)?;
    let script = "dpkg --extract *.deb files && rm *.deb";
    run(Command::new("sh")
        .current_dir(&unfinished)
        .args(["-c", script]))?;
    let failed = |source| HostError::File {
        operation: "rename",
        path: unfinished.clone(),
        source,
    };
    std::fs::rename(unfinished.join("files"), to).map_err(failed)?;
    remove_folder(&unfinished)
}
