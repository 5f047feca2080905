//! Identifies the contents of a checkout, whether they are committed or not.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use host::{HostError, hash_inputs, run};

/// Keeps each command line far below the system's limit.
const FILES_PER_COMMAND: usize = 500;

/// Hashes the name, contents and executable bit of every file that Git does not ignore.
pub(super) fn source_hash(root: &Path) -> Result<String, HostError> {
    let listing = run(&mut git(
        root,
        "ls-files -z --cached --others --exclude-standard",
    ))?;
    let mut inputs = Vec::new();
    let mut files = Vec::new();
    for name in listing.split_terminator('\0').collect::<BTreeSet<_>>() {
        let path = root.join(name);
        // Git still lists a deleted file until the deletion is staged.
        if let Ok(target) = path.read_link() {
            inputs.push(format!("{name} -> {}", target.display()));
        } else if let Ok(metadata) = path.metadata()
            && metadata.is_file()
        {
            inputs.push(format!("{name} {}", metadata.permissions().mode() & 0o100));
            files.push(name);
        }
    }
    for names in files.chunks(FILES_PER_COMMAND) {
        inputs.push(run(git(root, "hash-object --no-filters --").args(names))?);
    }
    Ok(hash_inputs(&[&inputs.join("\0")]))
}

fn git(root: &Path, arguments: &str) -> Command {
    let mut git = Command::new("git");
    git.current_dir(root).args(arguments.split(' '));
    // In a Git hook, these would select the hook's repository instead of `root`.
    git.env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE");
    git
}

#[cfg(test)]
pub(super) mod tests {
    use std::fs;

    use super::*;

    pub(crate) fn checkout() -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        run(&mut git(root.path(), "init")).unwrap();
        fs::write(root.path().join(".gitignore"), "target\n").unwrap();
        root
    }

    #[test]
    fn every_change_counts_but_staging_and_ignored_files_do_not() {
        let checkout = checkout();
        let root = checkout.path();
        let mut seen = BTreeSet::new();
        let mut assert_new = |change: &str| {
            let hash = source_hash(root).unwrap();
            fs::write(root.join("target"), change).unwrap();
            run(&mut git(root, "add --all")).unwrap();
            assert_eq!(source_hash(root).unwrap(), hash, "{change}");
            assert!(seen.insert(hash), "{change}");
        };
        assert_new("start");
        fs::write(root.join("a"), "1").unwrap();
        assert_new("untracked file");
        fs::write(root.join("a"), "2").unwrap();
        assert_new("contents");
        fs::set_permissions(root.join("a"), fs::Permissions::from_mode(0o755)).unwrap();
        assert_new("mode");
        fs::rename(root.join("a"), root.join("-b c")).unwrap();
        assert_new("name");
        std::os::unix::fs::symlink("absent", root.join("link")).unwrap();
        assert_new("symbolic link");
    }
}
