//! Builds a MySQL image layer from conda-forge packages; `conda-root.sh` lays out the files.

use std::path::Path;
use std::process::Command;

use super::debian;
use crate::host::{
    HostError, Progress, conda_environment, conda_mysql_packages, create_folder, hash_inputs,
    remove_folder, run, write,
};

const SCRIPT: &str = include_str!("conda-root.sh");
/// glibc 2.34 is that of Oracle Linux 9, the base of the official images.
const BASE_PACKAGES: [&str; 3] = ["sysroot_linux-64=2.34", "bash", "coreutils"];
/// This Debian release's libnss-myhostname runs on glibc 2.34.
const DEBIAN_SUITE: &str = "bookworm";

/// What differs between the images.
pub(super) struct CondaImage {
    series: &'static str,
    removed_programs: &'static [&'static str],
}

/// Like the official image, it has no mysqlbinlog.
pub(super) const MYSQL_8_4: CondaImage = CondaImage {
    series: "8.4",
    removed_programs: &["mysqlbinlog"],
};

/// The substitute for Debian's 9.7.
pub(super) const MYSQL_9: CondaImage = CondaImage {
    series: "9.7",
    removed_programs: &[],
};

impl CondaImage {
    pub(super) fn cache_key(&self) -> String {
        let [server, client] = conda_mysql_packages(self.series);
        hash_inputs(
            &[
                &[SCRIPT, DEBIAN_SUITE],
                self.removed_programs,
                &[server.as_str(), client.as_str()],
                &BASE_PACKAGES,
            ]
            .concat(),
        )
    }

    /// Writes the layer and returns the output of its `mysqld --version`.
    pub(super) fn write_layer(
        &self,
        layer: &Path,
        progress: &Progress,
    ) -> Result<String, HostError> {
        let [server, client] = conda_mysql_packages(self.series);
        let packages = [&[server.as_str(), client.as_str()][..], &BASE_PACKAGES].concat();
        let environment = conda_environment("mysql", &packages, progress)?;
        let work = layer.with_extension("work");
        remove_folder(&work)?;
        create_folder(&work)?;
        let script = work.join("conda-root.sh");
        let extracted = work.join("debian");
        let root = work.join("root");
        debian::extract(DEBIAN_SUITE, "libnss-myhostname,tzdata", &extracted)?;
        write(&script, SCRIPT)?;
        run(Command::new("bash")
            .args([&script, &environment, &extracted, &root])
            .args(self.removed_programs))?;
        let version = run(Command::new("chroot")
            .arg(&root)
            .args(["/usr/sbin/mysqld", "--version"]))?;
        run(Command::new("tar")
            .current_dir(&root)
            .args(["--create", "--numeric-owner", "--file"])
            .arg(layer)
            .arg("."))?;
        remove_folder(&work)?;
        Ok(version)
    }
}
