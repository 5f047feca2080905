//! Katazuke with safety rules off, for tests that have to notice. Built from a copy of
//! the tree; the tree that people work in, and what is built of it, are never touched.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::ImageError;
use super::katazuke::load_program;
use crate::cluster::Cluster;
use crate::host::{create_folder, project_root, read, run, write};
use crate::source_edit::Edit;

/// Builds it, and puts it into every running node, as the image that Pods name. The next
/// [`load_katazuke`](super::load_katazuke) puts the right one back.
///
/// # Errors
///
/// The text is not there, or not alone; it does not compile; a node does not take it.
pub fn load_planted(cluster: &Cluster, bugs: &[Edit]) -> Result<(), ImageError> {
    let folder = project_root().join("target/planted");
    let tree = folder.join("tree");
    copy_tree(&tree)?;
    for edit in bugs {
        let file = tree.join(&edit.file);
        let without = edit
            .apply(&read(&file)?)
            .map_err(|_count| ImageError::NotOnce {
                text: edit.find.clone(),
                file: edit.file.clone(),
            })?;
        write(&file, without)?;
    }
    let program = build(&tree, &folder.join("target"))?;
    load_program(cluster, &program)
}

/// Files keep their times, so that cargo builds little the next time.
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
    Ok(target.join("x86_64-unknown-linux-gnu/debug/katazuke"))
}
