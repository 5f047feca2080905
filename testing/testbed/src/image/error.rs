//! Errors from building and loading images.

use std::path::PathBuf;

use crate::cluster::ClusterError;
use crate::host::HostError;

/// An image could not be built or loaded.
#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    /// A host operation failed.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The archive file could not be written.
    #[error("failed to write the image archive {path}")]
    Archive {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// Building a MySQL image uses chroot.
    #[error("building the image {image} needs root; run the command with sudo")]
    NotRoot {
        /// The image reference.
        image: &'static str,
    },
    /// No package source has a usable MySQL.
    #[error(
        "cannot build the MySQL image: Debian sid has no mysql-server-core 8.4 or newer; install micromamba to use conda-forge's MySQL instead"
    )]
    NoMysqlPackage,
    /// The Git history does not contain the last release.
    #[error(
        "cannot read release commit {commit}, from which the upgrade test starts; use a full Git clone, or run `git fetch --unshallow` in a shallow one"
    )]
    NoReleaseCommit {
        /// The commit ID.
        commit: &'static str,
        /// Git's error.
        source: HostError,
    },
    /// There is no binary to make an image of.
    #[error("{path} is missing; build it with `cargo build --workspace --bin katazuke`")]
    NoBinary {
        /// Where it should be.
        path: PathBuf,
    },
    /// What is to be changed for a test stands nowhere, or in several places.
    #[error("`{text}` must occur exactly once in {file}")]
    PatternNotUnique {
        /// What.
        text: String,
        /// Where.
        file: String,
    },
    /// The containerd that imports the images did not start.
    #[error("containerd did not start within {seconds} s; its log is {log}")]
    Containerd {
        /// The timeout.
        seconds: u64,
        /// Where it says why.
        log: PathBuf,
    },
    /// Loading into a node failed.
    #[error("failed to load {image} into the cluster")]
    Load {
        /// The image's name.
        image: &'static str,
        /// The underlying error.
        #[source]
        source: Box<ClusterError>,
    },
}
