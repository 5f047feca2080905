//! Errors of commands, files and packages on the host.

use std::path::PathBuf;

/// An operation on the host failed.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    #[error("failed to start `{command}`")]
    Start {
        command: String,
        source: std::io::Error,
    },
    #[error("`{command}` failed ({status}): {output}")]
    Failed {
        command: String,
        status: std::process::ExitStatus,
        output: String,
    },
    #[error("failed to {operation} {path}")]
    File {
        operation: &'static str,
        path: PathBuf,
        source: std::io::Error,
    },
    #[error(
        "the local cluster needs root to create namespaces, mounts and loop devices; run it \
         with sudo"
    )]
    NotRoot,
    #[error(
        "missing: {programs}; install with `apt-get install --no-install-recommends {packages}`"
    )]
    MissingPrograms { programs: String, packages: String },
    /// Something from conda-forge was requested, and micromamba is not installed.
    #[error(
        "{needed_for} needs packages from conda-forge, but micromamba is not in PATH; install micromamba or add its directory to PATH"
    )]
    NoMicromamba { needed_for: &'static str },
    /// `KATAZUKE_KUBERNETES` has an unknown value.
    #[error("KATAZUKE_KUBERNETES is `{value}`; set it to `prebuilt` or `source`, or unset it")]
    KubernetesSource { value: String },
    #[error(
        "Go {required} or newer is needed to build the local Kubernetes (found: {found}); see https://go.dev/doc/install"
    )]
    Go {
        required: String,
        /// `go version`, or why there is none.
        found: String,
    },
}
