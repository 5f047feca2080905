//! The `katazuke` program that the tests run.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use testbed::image::{BuildProfile, binary_dir, build_katazuke};

/// The program of this checkout. Cargo does not build it for the tests of another package.
pub fn katazuke() -> &'static Path {
    static BUILT: LazyLock<PathBuf> = LazyLock::new(|| {
        build_katazuke(BuildProfile::Debug).unwrap();
        binary_dir(BuildProfile::Debug).join("katazuke")
    });
    &BUILT
}
