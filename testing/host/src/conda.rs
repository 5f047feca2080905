//! Installs conda-forge packages into the cache directory with micromamba.

use std::path::PathBuf;
use std::process::Command;

use super::paths::lock;
use super::{
    HostError, Progress, build_if_missing, cache_folder, hash_inputs, remove_folder, run, write,
};

/// Whether [`conda_environment`] can be used on this machine.
pub fn has_micromamba() -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|folder| folder.join("micromamba").is_file())
}

/// Returns the prefix of an environment with `packages`, creating it if it is not cached.
pub fn conda_environment(
    name: &str,
    packages: &[&str],
    progress: &Progress,
) -> Result<PathBuf, HostError> {
    let root = cache_folder().join("conda");
    let prefix = root.join(format!("{name}-{}", hash_inputs(packages)));
    // An environment contains its own path, so it cannot be renamed into place.
    let marker = prefix.with_extension("complete");
    build_if_missing(&marker, || {
        // All environments share one package cache.
        let _lock = lock(&root.with_extension("lock"))?;
        progress.step(&format!(
            "installing {} from conda-forge",
            packages.join(", ")
        ));
        remove_folder(&prefix)?;
        run(Command::new("micromamba")
            .args(["create", "--yes", "--quiet"])
            .args(["--override-channels", "--channel", "conda-forge"])
            .arg("--root-prefix")
            .arg(&root)
            .arg("--prefix")
            .arg(&prefix)
            .args(packages))?;
        write(&marker, "")
    })?;
    Ok(prefix)
}

/// Returns the prefix of an environment with the server and clients of a MySQL series.
pub fn conda_mysql(series: &str, progress: &Progress) -> Result<PathBuf, HostError> {
    if !has_micromamba() {
        return Err(HostError::NoMicromamba {
            needed_for: "this test of MySQL",
        });
    }
    let [server, client] = conda_mysql_packages(series);
    conda_environment("mysql", &[&server, &client], progress)
}

/// The server and client packages that are nearest to a MySQL series, such as "8.4".
pub fn conda_mysql_packages(series: &str) -> [String; 2] {
    ["mysql-server", "mysql-client"].map(|package| match series {
        "9.7" => format!("{package}>=9.6,<9.8"),
        "8.4" => format!("{package}=8.4.2"),
        _ => format!("{package}={series}"),
    })
}
