//! Selects the `katazuke` binary to measure.

use std::path::PathBuf;

use testbed::host::project_root;
use testbed::image::{BuildProfile, ImageError, binary_dir, build_katazuke};

#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Program {
    /// Use this katazuke binary instead of building a release.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
}

impl Program {
    /// The absolute path.
    pub(crate) fn path(&self) -> PathBuf {
        match &self.binary {
            Some(binary) => project_root().join(binary),
            None => binary_dir(BuildProfile::Release).join("katazuke"),
        }
    }

    /// Returns the path of the finished binary.
    pub(crate) fn build(&self) -> Result<PathBuf, ImageError> {
        if self.binary.is_none() {
            build_katazuke(BuildProfile::Release)?;
        }
        let path = self.path();
        if path.exists() {
            Ok(path)
        } else {
            Err(ImageError::NoBinary { path })
        }
    }
}
