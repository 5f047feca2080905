//! Commands, packages and files on the host machine.

pub mod cgroup;
pub mod cgroup_v2;

mod cargo;
mod conda;
mod error;
mod go;
mod kernel;
mod kubernetes;
mod node;
mod packages;
mod paths;
mod prerequisites;
mod progress;
mod python;
mod run;

pub use cargo::cargo_command;
pub use conda::{conda_environment, has_micromamba};
pub use error::{HostError, format_error_chain};
pub use go::{GO_UNOPTIMIZED, LocalKube, go_command, local_kube};
pub use kernel::prepare_kernel;
pub use kubernetes::{KUBERNETES_VARIABLE, OLDEST_KUBERNETES};
pub use node::node_modules;
pub use packages::{download_package, ensure_packages, ensure_programs, unpack_package};
pub use paths::{build_if_missing, cache_folder, current_executable, project_root};
pub use prerequisites::{Needs, check_platform, check_prerequisites};
pub use progress::Progress;
pub use python::python_environment;
pub use run::{
    command_killed_with_parent, create_folder, format_command, hash_inputs, read, remove_file,
    remove_folder, rename, run, run_with_stdin, sha256, start, succeeds, write,
};
