//! Errors of commands, files and packages on the host.

use std::path::PathBuf;

/// An operation on the host failed.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The program could not even be started.
    #[error("failed to start `{command}`")]
    Start {
        /// The command line.
        command: String,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The program ran and reported failure.
    #[error("`{command}` failed ({status}): {output}")]
    Failed {
        /// The command line.
        command: String,
        /// Its exit status.
        status: std::process::ExitStatus,
        /// The end of what it printed.
        output: String,
    },
    /// A file operation failed.
    #[error("failed to {operation} {path}")]
    File {
        /// A verb: "read", "write", ...
        operation: &'static str,
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// Only root can make namespaces, mounts and loop devices.
    #[error(
        "the local cluster needs root to create namespaces, mounts and loop devices; run it \
         with sudo"
    )]
    NotRoot,
    /// Programs are missing and this user cannot install them.
    #[error(
        "missing: {programs}; install with `apt-get install --no-install-recommends {packages}`"
    )]
    MissingPrograms {
        /// What is not there.
        programs: String,
        /// The Debian packages that have it.
        packages: String,
    },
    /// Something from conda-forge was requested, and micromamba is not installed.
    #[error(
        "{needed_for} needs packages from conda-forge, but micromamba is not in PATH; install micromamba or add its directory to PATH"
    )]
    NoMicromamba {
        /// What was requested.
        needed_for: &'static str,
    },
    /// `KATAZUKE_KUBERNETES` has an unknown value.
    #[error("KATAZUKE_KUBERNETES is `{value}`; set it to `prebuilt` or `source`, or unset it")]
    KubernetesSource {
        /// The value.
        value: String,
    },
    /// Go is missing or too old.
    #[error(
        "Go {required} or newer is needed to build the local Kubernetes (found: {found}); see https://go.dev/doc/install"
    )]
    Go {
        /// From go.mod.
        required: String,
        /// `go version`, or why there is none.
        found: String,
    },
}
