//! The MySQL test images, as archives for containerd and as root file systems.

mod conda;
pub(super) mod debian;
mod source;

use std::path::{Path, PathBuf};

use super::archive::{ImageConfig, unpack_layer, write_archive};
use super::{ImageError, MYSQL, MYSQL_8_4};
use crate::host::{
    HostError, Progress, build_if_missing, cache_folder, ensure_packages, has_micromamba,
    hash_inputs, read, remove_file, remove_folder, rename, write,
};
use source::Source;

/// A MySQL test image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum MysqlImage {
    /// MySQL 9.7 from Debian.
    #[default]
    #[value(name = "9.7")]
    V9_7,
    /// MySQL 8.4 with the glibc and NSS configuration of the official image. Needs micromamba.
    #[value(name = "8.4")]
    V8_4,
}

impl MysqlImage {
    /// The environment variable that selects the series for end-to-end tests.
    pub const ENV_VAR: &str = "KATAZUKE_MYSQL";

    /// The image that [`Self::ENV_VAR`] selects, or the default if it is unset.
    pub fn from_env() -> Result<Self, String> {
        match std::env::var(Self::ENV_VAR) {
            Ok(series) => clap::ValueEnum::from_str(&series, false),
            Err(_) => Ok(Self::default()),
        }
    }

    /// The image reference for `spec.image`.
    pub const fn reference(self) -> &'static str {
        match self {
            Self::V9_7 => MYSQL,
            Self::V8_4 => MYSQL_8_4,
        }
    }

    /// Fails if this machine cannot build the image, so the nodes will not have it. Builds nothing.
    pub fn check_available(self) -> Result<(), ImageError> {
        if self == Self::V8_4 && !has_micromamba() {
            return Err(HostError::NoMicromamba {
                needed_for: "the MySQL 8.4 image",
            }
            .into());
        }
        Ok(())
    }

    /// The images that this machine can build.
    pub fn available(progress: &Progress) -> Vec<Self> {
        let mut images = vec![Self::V9_7];
        match Self::V8_4.check_available() {
            Ok(()) => images.push(Self::V8_4),
            Err(reason) => progress.step(&format!("skipping an optional image: {reason}")),
        }
        images
    }

    /// Builds the image archive, or finds it in the cache.
    pub fn archive(self, progress: &Progress) -> Result<PathBuf, ImageError> {
        self.check_available()?;
        let series = self.series();
        let key = match self {
            Self::V9_7 => hash_inputs(&[&debian::cache_key(), &conda::MYSQL_9.cache_key()]),
            Self::V8_4 => conda::MYSQL_8_4.cache_key(),
        };
        let archive = cache_folder().join(format!("mysql-{series}-{key}.tar"));
        build_if_missing(&archive, || self.build(&archive, progress))?;
        let version = read(&archive.with_extension("version"))?;
        if let Some(warning) = self.version_warning(&version) {
            eprintln!("{warning}");
        }
        Ok(archive)
    }

    /// The release series, such as `8.4`.
    pub fn series(self) -> &'static str {
        match self {
            Self::V9_7 => "9.7",
            Self::V8_4 => "8.4",
        }
    }

    fn build(self, archive: &Path, progress: &Progress) -> Result<(), ImageError> {
        if !nix::unistd::geteuid().is_root() {
            return Err(ImageError::NotRoot {
                image: self.reference(),
            });
        }
        ensure_packages(progress)?;
        progress.step(&format!("building {} (about a minute)", self.reference()));
        let layer = archive.with_extension("layer");
        let output = match self {
            Self::V8_4 => conda::MYSQL_8_4.write_layer(&layer, progress)?,
            Self::V9_7 => match source::select(&debian::server_packages()?, has_micromamba())? {
                Source::Debian { server_package } => debian::write_layer(&server_package, &layer)?,
                Source::CondaForge => conda::MYSQL_9.write_layer(&layer, progress)?,
            },
        };
        let version = version_in(&output);
        write(&archive.with_extension("version"), version)?;
        let recipe = ImageConfig {
            name: self.reference(),
            entrypoint: &[],
        };
        write_archive(&recipe, &layer, archive)?;
        remove_file(&layer)?;
        progress.step(&format!("built {} with MySQL {version}", self.reference()));
        Ok(())
    }

    fn version_warning(self, version: &str) -> Option<String> {
        let series = self.series();
        let reference = self.reference();
        (!version.starts_with(&format!("{series}."))).then(|| {
            format!(
                "warning: {reference} contains MySQL {version}, because no MySQL {series} package \
                 was available. Tests of behavior specific to {series} may fail."
            )
        })
    }
}

/// The unpacked root file system of `image`, cached. MySQL's files are at Debian's
/// paths in both images.
pub fn mysql_root(image: MysqlImage, progress: &Progress) -> Result<PathBuf, ImageError> {
    let archive = image.archive(progress)?;
    let root = archive.with_extension("root");
    build_if_missing(&root, || -> Result<(), ImageError> {
        let unfinished = archive.with_extension("root.unfinished");
        remove_folder(&unfinished)?;
        unpack_layer(&archive, &unfinished)?;
        Ok(rename(&unfinished, &root)?)
    })?;
    Ok(root)
}

/// The version number in the output of `mysqld --version`, or else the whole output.
fn version_in(output: &str) -> &str {
    let mut words = output.split_whitespace().skip_while(|word| *word != "Ver");
    words.nth(1).unwrap_or(output.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warns_only_about_another_series() {
        let warning = |version: &str| {
            let output =
                format!("/usr/sbin/mysqld  Ver {version} for Linux on x86_64 ((Debian))\n");
            MysqlImage::V9_7.version_warning(version_in(&output))
        };
        assert_eq!(warning("9.7.4-2"), None);
        for other in ["9.6.0", "9.70.1", "26.7.0-1"] {
            assert!(
                warning(other)
                    .unwrap()
                    .contains(&format!("contains MySQL {other},"))
            );
        }
    }
}
