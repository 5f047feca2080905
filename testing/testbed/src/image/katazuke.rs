//! Builds the Katazuke image from one static binary and loads it into a running cluster.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use cargo_metadata::MetadataCommand;

use super::archive::{ImageConfig, write_archive, write_program_layer};
use super::{ImageError, KATAZUKE};
use crate::cluster::Cluster;
use crate::host::{HostError, create_folder, format_command, project_root, remove_file, run};

const BINARY_PATH: &str = "/usr/bin/katazuke";

/// The Cargo profile.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BuildProfile {
    /// Compiled in a minute: for tests and the demo.
    Debug,
    /// For benchmarks.
    Release,
}

impl BuildProfile {
    /// Where Cargo puts this machine's binaries of this profile within a target directory.
    pub(super) fn output_folder(self, target: &Path) -> PathBuf {
        self.output_folder_for(target, &host_tuple())
    }

    fn output_folder_for(self, target: &Path, tuple: &str) -> PathBuf {
        let profile = match self {
            Self::Debug => "debug",
            Self::Release => "release",
        };
        target.join(tuple).join(profile)
    }
}

/// The Rust target of this machine, which runs macOS or Linux with glibc.
pub fn host_tuple() -> String {
    let system = if cfg!(target_os = "macos") {
        "apple-darwin"
    } else {
        "unknown-linux-gnu"
    };
    format!("{}-{system}", std::env::consts::ARCH)
}

/// The folder with this checkout's binaries: in the target directory that Cargo is
/// configured to use, or in the default one if Cargo cannot be run.
pub fn binary_dir(build: BuildProfile) -> PathBuf {
    binary_dir_for(build, &host_tuple())
}

/// Like [`binary_dir`], for the Rust target `tuple`.
pub fn binary_dir_for(build: BuildProfile, tuple: &str) -> PathBuf {
    static TARGET: LazyLock<PathBuf> = LazyLock::new(|| {
        let root = project_root();
        match MetadataCommand::new().current_dir(&root).no_deps().exec() {
            Ok(metadata) => metadata.target_directory.into(),
            Err(_) => root.join("target"),
        }
    });
    build.output_folder_for(&TARGET, tuple)
}

fn binary_path(build: BuildProfile) -> PathBuf {
    binary_dir(build).join("katazuke")
}

/// Compiles the binary; cargo shows its own progress.
pub fn build_katazuke(build: BuildProfile) -> Result<(), ImageError> {
    run_build(&mut build_command(&project_root(), build))
}

pub(super) fn build_command(source: &Path, build: BuildProfile) -> Command {
    let mut cargo = crate::host::cargo_command();
    cargo
        .current_dir(source)
        .args(["build", "--workspace", "--bin", "katazuke"]);
    if build == BuildProfile::Release {
        cargo.arg("--release");
    }
    cargo
}

/// Runs Cargo without capturing its output.
pub fn run_build(cargo: &mut Command) -> Result<(), ImageError> {
    let command = format_command(cargo);
    let status = cargo.status().map_err(|source| HostError::Start {
        command: command.clone(),
        source,
    })?;
    if status.success() {
        return Ok(());
    }
    Err(HostError::Failed {
        command,
        status,
        output: "see above".to_owned(),
    }
    .into())
}

/// Loads the most recently built binary into every running node as an image.
pub fn load_katazuke(cluster: &Cluster, build: BuildProfile) -> Result<(), ImageError> {
    load_program(cluster, &binary_path(build))
}

/// Loads a `katazuke` binary into every running node as an image.
pub fn load_program(cluster: &Cluster, binary: &Path) -> Result<(), ImageError> {
    load_program_as(cluster, binary, KATAZUKE)
}

/// Like [`load_program`], under another image name.
pub fn load_program_as(
    cluster: &Cluster,
    binary: &Path,
    image: &'static str,
) -> Result<(), ImageError> {
    let archive = program_archive(binary, image, &cluster.images_folder())?;
    cluster
        .import_image(&archive)
        .map_err(|source| ImageError::Load {
            image,
            source: Box::new(source),
        })
}

/// Writes the image of the most recently built binary to an archive in `folder`.
pub(crate) fn katazuke_archive(build: BuildProfile, folder: &Path) -> Result<PathBuf, ImageError> {
    program_archive(&binary_path(build), KATAZUKE, folder)
}

fn program_archive(
    binary: &Path,
    image: &'static str,
    folder: &Path,
) -> Result<PathBuf, ImageError> {
    if !binary.exists() {
        let path = binary.to_path_buf();
        return Err(ImageError::NoBinary { path });
    }
    create_folder(folder)?;
    let stripped = folder.join("katazuke");
    strip(binary, &stripped)?;
    let layer = folder.join("katazuke.layer");
    let archive = folder.join("katazuke.tar");
    write_program_layer(&stripped, BINARY_PATH, &layer)?;
    write_archive(
        &ImageConfig {
            name: image,
            entrypoint: &[BINARY_PATH],
        },
        &layer,
        &archive,
    )?;
    remove_file(&layer)?;
    Ok(archive)
}

/// Copies a binary without its symbols.
///
/// Symbols are half of the file, and a panic reports its file and line without them.
pub fn strip(binary: &Path, output: &Path) -> Result<(), HostError> {
    let mut strip = Command::new("strip");
    run(strip.args(["--strip-all", "-o"]).arg(output).arg(binary)).map(drop)
}
