//! Builds, caches and loads container images without a registry. All names start with `localhost/`.

mod archive;
mod error;
mod injected_bugs;
mod katazuke;
mod mysql;
mod release;
mod unpacked;

pub use error::ImageError;
pub use injected_bugs::load_with_injected_bugs;
pub(crate) use katazuke::katazuke_archive;
pub use katazuke::{
    BuildProfile, binary_dir, binary_dir_for, build_katazuke, host_tuple, load_katazuke,
    load_program, load_program_as, run_build, strip,
};
pub use mysql::debian::extract as extract_debian_packages;
pub use mysql::{MysqlImage, mysql_root};
pub use release::Release;
pub(crate) use unpacked::import_archives;
pub use unpacked::{UnpackedImages, unpack_images};

/// mysqld and its client.
pub const MYSQL: &str = "localhost/katazuke/mysql:9.7";
/// MySQL 8.4, resembling the official image. `cluster up` loads it if micromamba is installed.
pub const MYSQL_8_4: &str = "localhost/katazuke/mysql:8.4";
/// The operator and agent image.
pub const KATAZUKE: &str = "localhost/katazuke/katazuke:dev";
/// PID 1 of every Pod sandbox.
pub const PAUSE: &str = "localhost/katazuke/pause:1";
