//! Builds, caches and loads container images without a registry. All names start with `localhost/`.

mod archive;
mod error;
mod golden;
mod katazuke;
mod mysql;
mod planted;
mod release;

pub use error::ImageError;
pub use golden::{Golden, golden};
pub use katazuke::{Build, build_katazuke, load_katazuke, programs};
pub use mysql::{MysqlImage, mysql_root};
pub use planted::load_planted;
pub use release::{RELEASE, load_release, release_manifests};

/// mysqld and its client.
pub const MYSQL: &str = "localhost/katazuke/mysql:9.7";
/// MySQL 8.4, resembling the official image. Nodes have it if micromamba is installed.
pub const MYSQL_8_4: &str = "localhost/katazuke/mysql:8.4";
/// The operator and agent image.
pub const KATAZUKE: &str = "localhost/katazuke/katazuke:dev";
/// PID 1 of every Pod sandbox.
pub const PAUSE: &str = "localhost/katazuke/pause:1";
