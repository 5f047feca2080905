//! The check that runs before any long build for the local cluster.

use super::HostError;
use super::go::check_go;
use super::kubernetes::KubernetesSource;
use super::packages::check_packages;

/// Checks for root, Go, and that missing packages can be installed. Builds and
/// installs nothing.
pub fn check_prerequisites() -> Result<(), HostError> {
    if !nix::unistd::geteuid().is_root() {
        return Err(HostError::NotRoot);
    }
    KubernetesSource::detect()?;
    check_packages()?;
    check_go()
}
