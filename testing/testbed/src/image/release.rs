//! The last release of Katazuke, from which the upgrade test starts: its image and its
//! manifests, both taken from the Git history.

use std::path::Path;
use std::process::Command;

use super::ImageError;
use super::katazuke::{BuildProfile, build_command, load_program_as, run_build, strip};
use crate::cluster::Cluster;
use crate::host::{
    HostError, build_if_missing, cache_folder, create_folder, project_root, remove_folder, run,
};

const COMMIT: &str = "791a27bf1beea584dac284592f2b08c346f903a6";
/// The image of the last release.
pub const RELEASE: &str = "localhost/katazuke/katazuke:791a27b";
/// The image name that users replace in the manifests of the release.
const PLACEHOLDER_IMAGE: &str = "localhost/katazuke/katazuke:dev";

/// The release's `deploy/*.yaml` as one YAML stream that uses the image [`RELEASE`].
pub fn release_manifests() -> Result<String, ImageError> {
    require_commit()?;
    let files = run(git().args(["ls-tree", "--name-only", COMMIT, "deploy/"]))?;
    let is_yaml = |file: &&str| Path::new(file).extension() == Some("yaml".as_ref());
    let documents = files
        .lines()
        .filter(is_yaml)
        .map(|file| run(git().args(["show", &format!("{COMMIT}:{file}")])))
        .collect::<Result<Vec<_>, _>>()?;
    Ok(documents.join("---\n").replace(PLACEHOLDER_IMAGE, RELEASE))
}

/// Loads the image [`RELEASE`] into every running node. Builds the binary unless it is cached.
pub fn load_release(cluster: &Cluster) -> Result<(), ImageError> {
    let binary = cache_folder().join(format!("release-{COMMIT}/katazuke"));
    build_if_missing(&binary, || build(&binary))?;
    load_program_as(cluster, &binary, RELEASE)
}

fn build(binary: &Path) -> Result<(), ImageError> {
    require_commit()?;
    let source = binary.with_file_name("source");
    remove_folder(&source)?;
    create_folder(&source)?;
    let archive = source.join("source.tar");
    run(git().args(["archive", COMMIT, "--output"]).arg(&archive))?;
    run(Command::new("tar")
        .arg("-xf")
        .arg(&archive)
        .arg("-C")
        .arg(&source))?;

    // Cargo detects changes by mtime, so a directory shared with the checkout would mix the
    // artifacts of both trees. These values override the environment and Cargo's configuration.
    let target = source.join("target");
    run_build(
        build_command(&source, BuildProfile::Debug)
            .arg("--locked")
            .env("CARGO_TARGET_DIR", &target)
            .env("CARGO_BUILD_BUILD_DIR", &target)
            .env("CARGO_INCREMENTAL", "0"),
    )?;

    let stripped = target.join("katazuke");
    strip(
        &BuildProfile::Debug.output_folder(&target).join("katazuke"),
        &stripped,
    )?;
    std::fs::rename(&stripped, binary).map_err(|source| HostError::File {
        operation: "create",
        path: binary.into(),
        source,
    })?;
    Ok(remove_folder(&source)?)
}

fn require_commit() -> Result<(), ImageError> {
    run(git().args(["cat-file", "-t", COMMIT]))
        .map(drop)
        .map_err(|source| ImageError::NoReleaseCommit {
            commit: COMMIT,
            source,
        })
}

fn git() -> Command {
    let mut git = Command::new("git");
    git.current_dir(project_root());
    git
}
