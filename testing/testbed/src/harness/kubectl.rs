//! Runs kubectl and applies manifests.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use super::{HarnessError, TestHarness};
use crate::cluster::{Cluster, TemporaryControlPlane};
use crate::host::{HostError, run};

/// A cluster that provides kubectl with admin credentials.
pub trait Kubectl {
    fn kubectl_command(&self) -> Command;

    /// Runs kubectl and returns its standard output.
    fn kubectl<S: AsRef<OsStr>>(
        &self,
        arguments: impl IntoIterator<Item = S>,
    ) -> Result<String, HostError> {
        run(self.kubectl_command().args(arguments))
    }
}

impl Kubectl for Cluster {
    fn kubectl_command(&self) -> Command {
        Self::kubectl_command(self)
    }
}

impl Kubectl for TemporaryControlPlane {
    fn kubectl_command(&self) -> Command {
        Self::kubectl_command(self)
    }
}

impl<C: Kubectl> TestHarness<C> {
    /// Applies a file or the files of a folder.
    pub fn apply(&self, path: &Path) -> Result<(), HarnessError> {
        let mut kubectl = self.cluster.kubectl_command();
        kubectl
            .args(["apply", "--server-side", "--filename"])
            .arg(path);
        run(&mut kubectl)?;
        Ok(())
    }

    /// Creates a namespace if it does not exist.
    pub fn ensure_namespace(&self, name: &str) -> Result<(), HarnessError> {
        let kind = "{\"apiVersion\":\"v1\",\"kind\":\"Namespace\"";
        let text = format!("{kind},\"metadata\":{{\"name\":\"{name}\"}}}}");
        // kubectl's default field manager would remove the labels that `deploy/` applied.
        self.apply_as("testbed", &text)
    }

    /// Applies a manifest.
    pub fn apply_text(&self, text: &str) -> Result<(), HarnessError> {
        let file = write_temp_file(text)?;
        self.apply(file.path())
    }

    /// Applies a manifest as another field manager, forcing conflicts.
    pub fn apply_as(&self, manager: &str, text: &str) -> Result<(), HarnessError> {
        let file = write_temp_file(text)?;
        let mut kubectl = self.cluster.kubectl_command();
        kubectl
            .args(["apply", "--server-side", "--force-conflicts"])
            .args(["--field-manager", manager, "--filename"])
            .arg(file.path());
        run(&mut kubectl)?;
        Ok(())
    }
}

fn write_temp_file(text: &str) -> Result<tempfile::NamedTempFile, HarnessError> {
    let file = tempfile::NamedTempFile::new().map_err(|source| {
        let path = std::env::temp_dir();
        HostError::File {
            operation: "create a file in",
            path,
            source,
        }
    })?;
    crate::host::write(file.path(), text)?;
    Ok(file)
}
