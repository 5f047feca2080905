//! Commands, packages and files on the host machine.

pub mod cgroup;
pub mod cgroup_v2;
pub mod source_edit;
pub mod terminal;

mod alerts;
mod cargo;
mod conda;
mod error;
mod go;
mod go_toolchain;
mod kernel;
mod kubernetes;
mod node;
mod packages;
mod paths;
mod prerequisites;
mod progress;
mod python;
mod run;
mod sudo;

pub use alerts::alerts;
pub use cargo::cargo_command;
pub use conda::{conda_environment, conda_mysql, conda_mysql_packages, has_micromamba};
pub use error::{HostError, MICROMAMBA_INSTALLATION, format_error_chain};
pub use go::{GO_UNOPTIMIZED, LocalKube, download_go_modules, go_command, local_kube};
pub use go_toolchain::command_with_go;
pub use kernel::prepare_kernel;
pub use kubernetes::{
    DEFAULT_TIMERS_VARIABLE, KUBERNETES_VARIABLE, OLDEST_KUBERNETES, prebuilt_kubernetes,
};
pub use node::node_modules;
pub use packages::{download_package, ensure_packages, ensure_programs, unpack_package};
pub use paths::{build_if_missing, cache_folder, current_executable, project_root};
pub use prerequisites::{Needs, check_platform, check_prerequisites};
pub use progress::Progress;
pub use python::python_environment;
pub use run::{
    command_killed_with_parent, create_folder, format_command, hash_inputs, read, remove_file,
    remove_folder, rename, run, run_with_stdin, search_path, sha256, start, succeeds, write,
};
pub use sudo::advice_to_run_as_root;
