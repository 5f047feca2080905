//! Commands, packages and files on the host machine.

mod cargo;
mod conda;
mod error;
mod folders;
mod go;
mod kubernetes;
mod packages;
mod prerequisites;
mod progress;
mod run;

pub use cargo::cargo_command;
pub use conda::{conda_environment, has_micromamba};
pub use error::HostError;
pub use folders::{cache_folder, made_once, project_root, this_program};
pub use go::{LocalKube, go_command, local_kube};
pub use packages::{download_package, ensure_packages, ensure_programs};
pub use prerequisites::check_prerequisites;
pub use progress::Progress;
pub use run::{
    bound, create_folder, feed, key_of, line_of, read, remove_file, remove_folder, rename, run,
    sha256, start, succeed, write,
};
