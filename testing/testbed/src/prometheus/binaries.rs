//! Unpacks Prometheus and promtool from Debian's package into the cache. Installing it would start
//! a system service.

use std::path::PathBuf;

use crate::host::{HostError, Progress};
use crate::tools;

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
    let folder = tools::PROMETHEUS.install(progress)?;
    let program = |name: &str| folder.join("usr/bin").join(name);
    Ok(PrometheusBinaries {
        prometheus: program("prometheus"),
        promtool: program("promtool"),
    })
}
