//! Errors from building and loading images.

use std::path::PathBuf;

use crate::cluster::ClusterError;
use crate::host::HostError;

/// An image could not be built or loaded.
#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("failed to write the image archive {path}")]
    Archive {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error(
        "building the image {image} needs root; {}",
        crate::host::advice_to_run_as_root()
    )]
    NotRoot { image: &'static str },
    #[error(
        "cannot build the MySQL image: Debian sid has no mysql-server-core 8.4 or newer; install micromamba ({}) to use conda-forge's MySQL instead",
        crate::host::MICROMAMBA_INSTALLATION
    )]
    NoMysqlPackage,
    #[error(
        "cannot read release commit {commit}, from which the upgrade test starts; use a full Git clone, or run `git fetch --unshallow` in a shallow one"
    )]
    NoReleaseCommit {
        commit: &'static str,
        source: HostError,
    },
    #[error("{path} is missing; build it with `cargo build --workspace --bin katazuke`")]
    NoBinary { path: PathBuf },
    #[error("`{text}` must occur exactly once in {file}")]
    PatternNotUnique { text: String, file: String },
    #[error("containerd did not start within {seconds} s; its log is {log}")]
    Containerd { seconds: u64, log: PathBuf },
    #[error("failed to load {image} into the cluster")]
    Load {
        image: &'static str,
        #[source]
        source: Box<ClusterError>,
    },
}
