//! Loads the repository's text files, except those that Git ignores.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A text file of the tree.
#[derive(Debug, Clone)]
pub(crate) struct File {
    /// The path relative to the repository root.
    pub(crate) path: PathBuf,
    /// The file content.
    pub(crate) text: String,
}

impl File {
    /// Lines with their numbers, from 1.
    pub(crate) fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        self.text
            .lines()
            .enumerate()
            .map(|(index, line)| (index + 1, line))
    }

    /// Whether it is Rust.
    pub(crate) fn is_rust(&self) -> bool {
        self.has_extension("rs")
    }

    /// Whether it is Markdown.
    pub(crate) fn is_markdown(&self) -> bool {
        self.has_extension("md")
    }

    fn has_extension(&self, wanted: &str) -> bool {
        self.path.extension().is_some_and(|is| is == wanted)
    }
}

/// The source tree could not be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TreeError {
    #[error("`git ls-files` failed in {root}: {said}")]
    Git { root: PathBuf, said: String },
    #[error("{path} is missing")]
    Missing { path: PathBuf },
    #[error("failed to read {path}")]
    Read {
        path: PathBuf,
        source: std::io::Error,
    },
}

/// All text files, by path.
#[derive(Debug, Clone, Default)]
pub(crate) struct SourceTree {
    files: BTreeMap<PathBuf, File>,
    others: Vec<PathBuf>,
}

impl SourceTree {
    /// Reads tracked files and untracked files that are not ignored.
    pub(crate) fn read(root: &Path) -> Result<Self, TreeError> {
        let mut tree = Self::default();
        for path in list(root)? {
            let full = root.join(&path);
            if !full.is_file() {
                // Deleted and not yet committed.
                continue;
            }
            let bytes = std::fs::read(&full).map_err(|source| TreeError::Read {
                path: path.clone(),
                source,
            })?;
            match String::from_utf8(bytes) {
                Ok(text) => tree.add(path, text),
                Err(_) => tree.others.push(path),
            }
        }
        Ok(tree)
    }

    /// Adds a text file.
    pub(crate) fn add(&mut self, path: impl Into<PathBuf>, text: impl Into<String>) {
        let path = path.into();
        self.files.insert(
            path.clone(),
            File {
                path,
                text: text.into(),
            },
        );
    }

    /// Every text file, in order.
    pub(crate) fn text_files(&self) -> impl Iterator<Item = &File> {
        self.files.values()
    }

    /// One file's text.
    pub(crate) fn text(&self, path: &Path) -> Result<&str, TreeError> {
        match self.files.get(path) {
            Some(file) => Ok(&file.text),
            None => Err(TreeError::Missing {
                path: path.to_path_buf(),
            }),
        }
    }

    /// Whether a file or a folder of this name is in the tree.
    pub(crate) fn contains(&self, path: &Path) -> bool {
        let below = |file: &PathBuf| file.starts_with(path);
        path == Path::new("") || self.files.keys().any(below) || self.others.iter().any(below)
    }
}

fn list(root: &Path) -> Result<Vec<PathBuf>, TreeError> {
    let failed = |said: String| TreeError::Git {
        root: root.to_path_buf(),
        said,
    };
    let mut git = Command::new("git");
    // A source archive has no repository. An empty one lets Git apply .gitignore to its files.
    let empty = tempfile::tempdir().map_err(|error| failed(error.to_string()))?;
    if !root.join(".git").exists() {
        host::run(Command::new("git").arg("init").arg(empty.path()))
            .map_err(|error| failed(error.to_string()))?;
        git.env("GIT_DIR", empty.path().join(".git"))
            .env("GIT_WORK_TREE", root);
    }
    let output = git
        .current_dir(root)
        .args([
            "ls-files",
            "-z",
            "--cached",
            "--others",
            "--exclude-standard",
        ])
        .output()
        .map_err(|error| failed(error.to_string()))?;
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).into_owned()));
    }
    let names = String::from_utf8_lossy(&output.stdout);
    Ok(names
        .split('\0')
        .filter(|name| !name.is_empty())
        .map(PathBuf::from)
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_a_source_archive_without_its_ignored_files() {
        let root = tempfile::tempdir().unwrap();
        for name in [".gitignore", "a.rs", "target"] {
            std::fs::write(root.path().join(name), "target\n").unwrap();
        }
        assert_eq!(
            list(root.path()).unwrap(),
            [".gitignore", "a.rs"].map(PathBuf::from)
        );
    }
}
