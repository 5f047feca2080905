//! Builds Katazuke with injected bugs that tests must detect, from a copy of the source tree.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::ImageError;
use super::katazuke::{BuildProfile, load_program};
use crate::cluster::Cluster;
use crate::host::{create_folder, project_root, read, run, write};
use crate::source_edit::SourceEdit;

/// Builds the modified binary and replaces the Katazuke image on every running node.
/// [`load_katazuke`](super::load_katazuke) restores the normal image.
///
/// # Errors
///
/// Fails if an edit does not match exactly once, or if the build or import fails.
pub fn load_with_injected_bugs(cluster: &Cluster, bugs: &[SourceEdit]) -> Result<(), ImageError> {
    let folder = project_root().join("target/planted");
    let tree = folder.join("tree");
    copy_tree(&tree)?;
    for edit in bugs {
        let file = tree.join(&edit.file);
        let without = edit
            .apply(&read(&file)?)
            .map_err(|_count| ImageError::PatternNotUnique {
                text: edit.find.clone(),
                file: edit.file.clone(),
            })?;
        write(&file, without)?;
    }
    let program = build(&tree, &folder.join("target"))?;
    load_program(cluster, &program)
}

/// Copies the sources, preserving timestamps for incremental builds.
fn copy_tree(tree: &Path) -> Result<(), ImageError> {
    create_folder(tree)?;
    let copy = "git ls-files -z --cached --others --exclude-standard \
                | xargs -0 cp --parents --preserve=timestamps --target-directory \"$1\"";
    let mut shell = Command::new("sh");
    shell.current_dir(project_root());
    run(shell.args(["-c", copy, "sh"]).arg(tree))?;
    Ok(())
}

fn build(tree: &Path, target: &Path) -> Result<PathBuf, ImageError> {
    let mut cargo = crate::host::cargo_command();
    cargo
        .current_dir(tree)
        .env("CARGO_TARGET_DIR", target)
        .env("CARGO_BUILD_BUILD_DIR", target)
        .args(["build", "--quiet", "--workspace", "--bin", "katazuke"]);
    run(&mut cargo)?;
    Ok(BuildProfile::Debug.output_folder(target).join("katazuke"))
}
