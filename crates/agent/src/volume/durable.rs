//! Crash-safe file operations. Changes are fsynced before returning, and a partial file never has
//! the final name.

use std::{
    fs::{self, File},
    io::{self, Read, Write},
    path::Path,
};

/// Files are padded to a multiple of this size, so that content can grow without allocation.
const SPARE_BYTES: usize = 16 * 1024;

/// Replaces the file: temporary, fsync, rename, fsync of the directory.
pub(crate) fn write(path: &Path, content: &[u8]) -> io::Result<()> {
    write_from(path, content)
}

/// Replaces a file even on a full disk, by overwriting a spare file and swapping the two. Readers
/// must ignore trailing `padding`. Copy-on-write file systems still need free space.
pub(crate) fn replace(path: &Path, content: &[u8], padding: u8) -> io::Result<()> {
    let spare = path.with_extension("spare");
    let former = path.with_extension("former");
    recover_interrupted_replace(&spare, &former)?;
    let mut padded = content.to_vec();
    let taken = fs::metadata(&spare).map_or(0, |meta| meta.len());
    let size = (padded.len().next_multiple_of(SPARE_BYTES) as u64).max(taken);
    padded.resize(usize::try_from(size).unwrap_or(padded.len()), padding);
    let mut file = File::options()
        .create(true)
        .truncate(false)
        .write(true)
        .open(&spare)?;
    file.write_all(&padded)?;
    file.sync_all()?;
    match fs::hard_link(path, &former) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            fs::rename(&spare, path)?;
        }
        linked => {
            linked?;
            fs::rename(&spare, path)?;
            fs::rename(&former, &spare)?;
        }
    }
    sync_parent(path)
}

fn recover_interrupted_replace(spare: &Path, former: &Path) -> io::Result<()> {
    match (spare.exists(), former.exists()) {
        (_, false) => Ok(()),
        // A leftover hard link to the current file.
        (true, true) => fs::remove_file(former),
        (false, true) => fs::rename(former, spare),
    }
}

/// Like `write`, but streams the content from a reader.
pub(crate) fn write_from(path: &Path, mut content: impl Read) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let mut file = File::create(&temporary)?;
    if let Err(error) = io::copy(&mut content, &mut file) {
        // Free the space, since the disk may be full.
        fs::remove_file(&temporary)?;
        return Err(error);
    }
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    sync_parent(path)
}

/// Truncates and fsyncs a file.
pub(crate) fn truncate(path: &Path, bytes: u64) -> io::Result<()> {
    let file = File::options().write(true).open(path)?;
    file.set_len(bytes)?;
    file.sync_all()
}

/// Renames a path and fsyncs both parent directories.
pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_parent(from)?;
    sync_parent(to)
}

/// Removes a file that may not exist.
pub(crate) fn remove_file(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Ok(()) => sync_parent(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Removes a directory that may not exist, with everything in it.
pub(crate) fn remove_directory(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Ok(()) => sync_parent(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Fsyncs every file and directory below `path`.
pub(crate) fn sync_tree(path: &Path) -> io::Result<()> {
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_dir() {
            sync_tree(&entry.path())?;
        } else if kind.is_file() {
            File::open(entry.path())?.sync_all()?;
        }
    }
    File::open(path)?.sync_all()
}

fn sync_parent(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) => File::open(parent)?.sync_all(),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

    fn content(path: &Path) -> String {
        fs::read_to_string(path).unwrap().trim_end().to_owned()
    }

    #[test]
    fn replace_allocates_no_space() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("record.json");
        for number in 0..3 {
            replace(&path, number.to_string().as_bytes(), b' ').unwrap();
        }
        let files = || {
            let entries = fs::read_dir(folder.path()).unwrap().flatten();
            let mut files: Vec<(u64, u64)> = entries
                .map(|entry| entry.metadata().unwrap())
                .map(|meta| (meta.ino(), meta.len()))
                .collect();
            files.sort_unstable();
            files
        };
        let before = files();
        for number in 3..20 {
            replace(&path, number.to_string().as_bytes(), b' ').unwrap();
            assert_eq!(content(&path), number.to_string());
            assert_eq!(files(), before);
        }
        assert_eq!(before.len(), 2);
    }

    #[test]
    fn shorter_content_fully_replaces_longer() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("record.json");
        let long = "x".repeat(SPARE_BYTES + 1);
        for text in [&long, "short", "short again", "and again"] {
            replace(&path, text.as_bytes(), b' ').unwrap();
            assert_eq!(content(&path), text);
        }
    }

    #[test]
    fn replace_is_atomic_across_crashes() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("record.json");
        let [spare, former] = ["spare", "former"].map(|kind| path.with_extension(kind));
        let steps: [&dyn Fn(); 3] = [
            &|| fs::write(&spare, "half wri").unwrap(),
            &|| fs::hard_link(&path, &former).unwrap(),
            &|| fs::rename(&spare, &path).unwrap(),
        ];
        for crash_after in 0..=steps.len() {
            replace(&path, b"old", b' ').unwrap();
            replace(&path, b"older", b' ').unwrap();
            for step in steps.iter().take(crash_after) {
                step();
            }
            let seen = content(&path);
            assert!(["older", "half wri"].contains(&seen.as_str()), "{seen}");
            replace(&path, b"new", b' ').unwrap();
            assert_eq!(content(&path), "new");
            assert!(!former.exists());
        }
    }
}
